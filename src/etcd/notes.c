#include "etcd/notes.h"

#include "base/memory.h"
#include "base/protobuf.h"
#include "etcd/rights.h"
#include "etcd/state/calls.h"
#include "server/connections/activity.h"
#include "server/connections/front.h"

#include <stdlib.h>

/* Its request keeps the connection alive, also if the client leaves before the outcome is known. */
struct etcd_audited {
    struct client_connection *connection;
    struct request request;
    const char *command;
};

static bool note_use(void *connection, const struct etcd_use *use)
{
    if (use->key.size <= KEY_SIZE_MAX) {
        activity_note_etcd_key(connection, slice_of_string("etcd"), use->key, use->writes);
    }
    return true;
}

void etcd_note_keys(const struct etcd_call *call, enum etcd_kind kind, struct slice request)
{
    if (call->front->activity != NULL && !call->is_over) {
        (void)etcd_request_visit(kind, request, note_use, call->connection);
    }
}

static bool expect_use(void *context, const struct etcd_use *use)
{
    struct etcd_audited *audited = context;
    if (use->writes) {
        audit_expect_range(audited->connection, &audited->request, audited->command, use->key,
                           use->range_end);
    }
    return true;
}

/* The connection has the client's name while records are made: its calls may be of several users.
 */
static struct etcd_audited *begin(const struct etcd_call *call, const struct etcd_client *client)
{
    if (call->front->options->audit == NULL || call->is_over) {
        return NULL;
    }
    struct etcd_audited *audited = memory_new(1, sizeof *audited);
    audited->connection = call->connection;
    audited->request.caller = &call->connection->caller;
    audited->request.id = (uintptr_t)audited;
    audited->command = call->method->path;
    connection_accept(audited->connection, &audited->request);
    audited->connection->user = client->room;
    return audited;
}

struct etcd_audited *etcd_audit_begin(const struct etcd_call *call,
                                      const struct etcd_client *client, enum etcd_kind kind,
                                      struct slice request)
{
    struct etcd_audited *audited = begin(call, client);
    if (audited != NULL) {
        (void)etcd_request_visit(kind, request, expect_use, audited);
        audited->connection->user = NULL;
    }
    return audited;
}

struct etcd_audited *etcd_audit_begin_auth(const struct etcd_call *call,
                                           const struct etcd_client *client, struct slice change)
{
    struct etcd_audited *audited = begin(call, client);
    if (audited != NULL) {
        audit_expect_user(audited->connection, &audited->request, audited->command,
                          protobuf_bytes(change, AUTH_CHANGE_NAME));
        audited->connection->user = NULL;
    }
    return audited;
}

void etcd_audit_end(struct etcd_audited *audited, const struct result *result)
{
    if (audited == NULL) {
        return;
    }
    struct result outcome = {.reply.status = result->reply.status};
    if (outcome.reply.status == 0) {
        const struct etcd_reply reply = etcd_reply_decode(result->reply.data);
        outcome.reply.status =
            reply.error == ETCD_OK ? 0 : KV_ERR_CONDITION; /* It had no effect. */
        outcome.reply.revision = (uint64_t)reply.revision;
    }
    audit_ended(audited->connection, &audited->request, &outcome);
    connection_finish(audited->connection, &audited->request);
    free(audited);
}
