/*
 * Drops an index with its documents, as FT.DROPINDEX DD does.
 *
 *     CHECKING ──► DELETING ──► DROPPING ──► the reply
 *        └► MISSING: shard 0 gets the client's command, and decides whether that is an error
 *
 * CHECKING runs FT.INFO, so that the command fails without any effect if a shard is down. DELETING
 * is a query whose parts are writes: each shard deletes its own documents. DROPPING is an ordinary
 * change at shard 0. It comes last, so that the client can repeat the command after any failure.
 *
 * A deletion names the version of the users and indexes that the client's request has seen, and a
 * shard with another version rejects it. DROPPING changes that version. So a delayed deletion has
 * no effect once the client has its OK, or once the user has lost the permission.
 */
#include "search/fan_out/fan_out.h"

#include "base/memory.h"
#include "base/number.h"
#include "search/state/merge/search_parts.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct drop {
    struct list at; /* in shard_searches.drops */
    uint64_t number;
    enum { DROP_CHECKING, DROP_DELETING, DROP_DROPPING, DROP_MISSING } phase;
    bool is_waiting; /* The request of its phase was submitted. */
    struct request request;
    struct buf command; /* the client's */
    char *user;         /* empty: the default user */
    uint64_t version;
};

static void finish(struct drop *drop, const struct result *result)
{
    list_remove(&drop->at);
    request_finish(&drop->request, result);
    buf_done(&drop->command);
    free(drop->user);
    free(drop);
}

/* Returns 0 while this server has no state. */
static uint64_t own_version(const struct shard_server *server)
{
    const struct map *map = view_map(server->host.node);
    return map == NULL ? 0 : shard_users_version(map).complete;
}

/* ---- results ---- */

static struct slice error_of(const struct result *result)
{
    struct reader reader = reader_of(result->reply.data);
    struct reply_value value;
    if (result->reply.status == 0 && reply_value_next(&reader, &value)) {
        return value.bytes;
    }
    return slice_of_string(result->sentence != NULL ? result->sentence
                                                    : kvapp_err_sentence(result->reply.status));
}

static void fail_midway(struct drop *drop, struct slice reason)
{
    char sentence[SHARD_SENTENCE_SIZE];
    (void)snprintf(sentence, sizeof sentence,
                   "the index may still exist, with only some of its documents: repeat the command "
                   "(%.*s)",
                   SLICE_ARGS(reason));
    finish(drop, &(struct result){.reply.status = KV_ERR_OUTCOME_UNKNOWN, .sentence = sentence});
}

static void take_check(const struct shard_server *server, struct drop *drop,
                       const struct result *result)
{
    if (result->reply.status != 0) {
        finish(drop, result);
    } else if (own_version(server) != drop->version) {
        /* The front checks the user's permissions again. */
        finish(drop, &(struct result){.reply.status = KV_ERR_BUSY,
                                      .sentence = "the users or indexes have just changed"});
    } else if (!reply_is_error(&result->reply)) {
        drop->phase = DROP_DELETING;
    } else if (slice_has_prefix(error_of(result), slice_of_string("Unknown index"))) {
        drop->phase = DROP_MISSING;
    } else {
        finish(drop, result);
    }
}

static void take_deletion(struct drop *drop, const struct result *result)
{
    if (result->reply.status == 0 && !reply_is_error(&result->reply)) {
        drop->phase = DROP_DROPPING;
    } else if (slice_has_prefix(error_of(result), slice_of_string("NOPERM"))) {
        finish(drop, result); /* All shards have checked the same rules. */
    } else {
        fail_midway(drop, error_of(result));
    }
}

static void take_drop(struct drop *drop, const struct result *result)
{
    const int status = result->reply.status;
    if (status == 0 || status == KV_ERR_OUTCOME_UNKNOWN || drop->phase == DROP_MISSING) {
        finish(drop, result);
    } else {
        fail_midway(drop, error_of(result));
    }
}

static void on_result(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct shard_server *server = CONTAINER_OF(caller, struct shard_searches, drop_caller)->server;
    struct list *at = server->searches->drops.next;
    while (CONTAINER_OF(at, struct drop, at)->number != request->id) {
        at = at->next;
    }
    struct drop *drop = CONTAINER_OF(at, struct drop, at);
    drop->is_waiting = false;
    drop->request.index = request->index;
    if (drop->phase == DROP_CHECKING) {
        take_check(server, drop, result);
    } else if (drop->phase == DROP_DELETING) {
        take_deletion(drop, result);
    } else {
        take_drop(drop, result);
    }
    node_wake(server->host.node);
}

/* ---- requests ---- */

static void encode_phase(const struct drop *drop, struct buf *out)
{
    struct command client;
    struct buf arguments = {0};
    command_decode_checked(buf_slice(&drop->command), &client);
    struct reader words = reader_of(client.arguments);
    buf_put_sized(&arguments, reader_sized(&words));

    struct command command = client; /* Only the drop itself belongs to a client's session. */
    if (drop->phase == DROP_CHECKING) {
        command = command_call(command_row_named(slice_of_string("ft.info")), 0, client.arguments);
    } else if (drop->phase == DROP_DELETING) {
        char version[INTEGER_TEXT_SIZE_MAX];
        (void)snprintf(version, sizeof version, "%" PRIu64, drop->version);
        command = command_call(call_row(client.number), 0, client.arguments);
        command.number = client.number;
        buf_put_sized(&arguments, slice_of_string("DD"));
        buf_put_sized(&arguments, slice_of_string(version));
        buf_put_sized(&arguments, slice_of_string(drop->user));
    } else {
        buf_put_sized(&arguments, slice_of_string("KEEPDOCS"));
    }
    command.pattern = client.pattern;
    command.arguments = buf_slice(&arguments);
    command_encode(&command, out);
    buf_done(&arguments);
}

/* May free the drop. */
static void submit_phase(struct shard_server *server, struct drop *drop)
{
    struct buf command = {0};
    if (drop->phase == DROP_MISSING) {
        buf_append_slice(&command, buf_slice(&drop->command));
    } else {
        encode_phase(drop, &command);
    }
    const struct request request = {
        .caller = &server->searches->drop_caller,
        .id = drop->number,
        .user = drop->request.user,
        .started_us = io_now_us(server->host.io),
        .size = (uint32_t)command.size,
        .has_large_reply = true,
    };
    drop->is_waiting = true;
    request_accept(&request);
    if (drop->phase == DROP_DROPPING || drop->phase == DROP_MISSING) {
        changes_submit(server, &request, buf_slice(&command), drop->user);
    } else {
        queries_submit(&server->shared, &request, buf_slice(&command));
    }
    buf_done(&command);
}

bool drops_take(struct shard_server *server, const struct request *request, struct slice bytes,
                const char *user)
{
    struct command command;
    if (command_decode(bytes, &command) != 0 || !command_drops_documents(&command)) {
        return false;
    }
    struct drop *drop = memory_new(1, sizeof *drop);
    drop->number = ++server->searches->drop_count;
    drop->request = *request;
    drop->user = memory_copy_string(user == NULL ? "" : user);
    drop->version = own_version(server);
    buf_append_slice(&drop->command, bytes);
    list_push_new(&server->searches->drops, &drop->at);
    node_wake(server->host.node);
    return true;
}

void drops_step(struct shard_server *server)
{
    LIST_EACH_SAFE (struct drop, drop, &server->searches->drops, at) {
        if (!drop->is_waiting) {
            submit_phase(server, drop);
        }
    }
}

/* The changes and queries have stopped before, which has ended every drop that waited for one. */
void drops_stop(struct shard_server *server)
{
    LIST_DRAIN (struct drop, drop, &server->searches->drops, at) {
        CHECK(!drop->is_waiting);
        if (drop->phase == DROP_DROPPING) {
            fail_midway(drop, slice_of_string("the server is stopping"));
        } else {
            finish(drop, &(struct result){.reply.status = KV_ERR_STOPPED});
        }
    }
}

void drops_init(struct shard_server *server)
{
    list_init(&server->searches->drops);
    caller_init(&server->searches->drop_caller, server->host.node, on_result);
    server->searches->drop_caller.has_many_clients = true;
}
