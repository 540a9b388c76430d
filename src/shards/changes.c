/*
 * Changes of the users, settings and search indexes. Shard 0 executes them, and the client's server
 * then waits until every shard reports the new version.
 *
 *     at shard 0       EXECUTING ──► APPLYING ──► SPREADING ──► the reply
 *     at another one   RELAYED ─────────────────►─┘
 *                         └► at shard 0: EXECUTING ──► APPLYING ──► the result goes back
 *
 * The other shards copy a change whether or not anybody waits for it. So a change that ends with
 * UNKNOWN because a shard is down is in force everywhere else, and reaches that shard later.
 */
#include "shards/internal.h"

#include "base/feature_level.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "shards/proxy/proxy.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/shard_assembly.h"
#include "store/records/settings.h"
#include "store/slots/scope.h"

#include <stdio.h>
#include <stdlib.h>

enum phase { EXECUTING, RELAYED, APPLYING, SPREADING };

enum { RELAY_SILENCES = 12, SPREAD_SILENCES = 4 };

struct change {
    struct list at; /* in shard_server.changes */
    uint64_t number;
    enum phase phase;
    uint64_t deadline_ms;
    struct request request; /* without a caller if another shard has relayed the change */
    bool needs_all;         /* The request waits for all shards, not only for this one. */
    uint64_t link;          /* on which the change was relayed, in either direction */
    uint64_t tag;           /* the number of the change at the shard that has relayed it */
    uint64_t version;       /* of the users, with the change */
    struct result result;
    struct buf data;
    char sentence[SHARD_SENTENCE_SIZE];
};

static struct change *change_new(struct shard_server *server)
{
    struct change *change = memory_new(1, sizeof *change);
    change->number = ++server->change_count;
    list_init(&change->at);
    list_push(&server->changes, &change->at);
    return change;
}

static struct change *change_find(const struct shard_server *server, uint64_t number,
                                  enum phase phase)
{
    for (struct list *at = server->changes.next; at != &server->changes; at = at->next) {
        struct change *change = CONTAINER_OF(at, struct change, at);
        if (change->number == number && change->phase == phase) {
            return change;
        }
    }
    return NULL;
}

static void set_phase(struct shard_server *server, struct change *change, enum phase phase)
{
    change->phase = phase;
    change->deadline_ms =
        shard_now_ms(server) +
        shard_silence_ms(server) * (phase == RELAYED ? RELAY_SILENCES : SPREAD_SILENCES);
}

/* ---- results ---- */

static void keep_result(struct change *change, const struct reply *reply, struct slice sentence)
{
    change->result.reply = *reply;
    buf_clear(&change->data);
    buf_append_slice(&change->data, reply->data);
    change->result.reply.data = buf_slice(&change->data);
    text_copy(change->sentence, sizeof change->sentence, sentence);
    change->result.sentence = sentence.size > 0 ? change->sentence : NULL;
}

static void send_result(const struct change *change, struct link *link)
{
    struct buf reply = {0};
    reply_encode(&change->result.reply, &reply);
    const struct shard_relay_result result = {change->tag, change->version,
                                              slice_of_string(change->sentence), buf_slice(&reply)};
    shard_relay_result_encode(&result, link_begin_message(link));
    link_end_message(link);
    buf_done(&reply);
}

static void finish(struct shard_server *server, struct change *change)
{
    struct link *link = links_find(server, change->link);
    list_remove(&change->at);
    if (change->request.caller != NULL) {
        request_finish(&change->request, &change->result);
    } else if (link != NULL) {
        send_result(change, link);
    }
    buf_done(&change->data);
    free(change);
}

static void fail_change(struct shard_server *server, struct change *change, int status,
                        const char *sentence)
{
    keep_result(change, &(struct reply){.status = status}, slice_of_string(sentence));
    finish(server, change);
}

/* ---- shard 0 ---- */

static void on_executed(struct caller *caller, const struct request *request,
                        const struct result *result)
{
    struct shard_server *server = CONTAINER_OF(caller, struct shard_server, changes_caller);
    struct change *change = change_find(server, request->id, EXECUTING);
    if (change == NULL) {
        return; /* The server is stopping. */
    }
    keep_result(change, &result->reply,
                slice_of_string(result->sentence == NULL ? "" : result->sentence));
    change->result.is_out_of_memory = result->is_out_of_memory;
    change->request.index = request->index;
    set_phase(server, change, APPLYING);
    shard_server_wake(server);
}

static void submit_shared(struct request request, struct command command)
{
    command.options |= OPTION_SHARED;
    submit_own(request, &command);
}

/* A shard of release 0.8 could copy neither a new setting or pin, nor any later change of the
 * users. */
static bool is_too_new(const struct shard_server *server, const struct command *command)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one; server->shared.has_old_server && command_next(&commands, &one);) {
        if (one.operation == OPERATION_CALL &&
            (one.number == PIN_NUMBER ||
             sets_newest_settings(call_row(one.number), reader_of(one.arguments)))) {
            return true;
        }
    }
    return false;
}

static void execute(struct shard_server *server, struct change *change, struct slice bytes,
                    uint64_t user)
{
    const struct request request = {
        .caller = &server->changes_caller,
        .id = change->number,
        .user = user,
        .waits_for_outcome = true,
        .waits_until_applied = true,
    };
    struct command command;
    CHECK(command_decode(bytes, &command) == 0);
    if (is_too_new(server, &command)) {
        fail_change(server, change, KV_ERR_REFUSED,
                    "another shard has a server of kvapp 0.8, which does not know this setting: "
                    "upgrade all shards, and run `kvapp client upgrade finish` first");
        return;
    }
    change->phase = EXECUTING;
    submit_shared(request, command);
}

int changes_take_relay(struct link *link, struct slice payload)
{
    struct shard_server *server = link->server;
    struct shard_relay relay;
    struct command command;
    if (shard_relay_decode(payload, &relay) != 0 || command_decode(relay.command, &command) != 0 ||
        command_check(&command) != 0 || !command_changes_shared_items(&command) ||
        server->shared.number != 0) {
        return KV_ERR_MALFORMED;
    }
    struct change *change = change_new(server);
    change->link = link->number;
    change->tag = relay.tag;
    if (server->shared.obstacle != NULL || !view_is_serving(server->host.node)) {
        fail_change(server, change, KV_ERR_BUSY,
                    "shard 0 is not ready to change users, settings or indexes");
    } else if (relay.users_version != server->users.complete) {
        /* The user may have lost the permission. The leader checks this server in turn. */
        fail_change(server, change, KV_ERR_BUSY,
                    "an earlier change of the users is still spreading");
    } else {
        execute(server, change, relay.command,
                relay.user.size == 0 ? 0 : submit_user(server->host.node, relay.user));
    }
    return 0;
}

/* ---- the other shards ---- */

static void relay(struct shard_server *server, struct change *change, struct slice command,
                  const char *user)
{
    struct link *link = server->dialers[0].link;
    if (link == NULL || !link->has_status || link->status.leader == 0) {
        fail_change(server, change, KV_ERR_BUSY,
                    "users, settings and indexes change at shard 0, which is unreachable or has no "
                    "leader");
        return;
    }
    const struct shard_relay message = {change->number, server->users.complete,
                                        slice_of_string(user == NULL ? "" : user), command};
    shard_relay_encode(&message, link_begin_message(link));
    link_end_message(link);
    change->link = link->number;
    set_phase(server, change, RELAYED);
}

int changes_take_result(struct link *link, struct slice payload)
{
    struct shard_server *server = link->server;
    struct shard_relay_result result;
    struct reply reply;
    if (shard_relay_result_decode(payload, &result) != 0 ||
        reply_decode(result.reply, &reply) != 0 || reply.is_loan || reply.has_loans ||
        reply.is_continued) {
        return KV_ERR_MALFORMED;
    }
    struct change *change = change_find(server, result.tag, RELAYED);
    if (change != NULL && change->link == link->number) {
        /* The revisions and the leader of shard 0 mean nothing to the clients of this shard. */
        reply.revision = kv_revision(view_keys(server->host.node));
        reply.status = retry_is_safe(reply.status) ? KV_ERR_BUSY : reply.status;
        keep_result(change, &reply, result.sentence);
        change->version = result.users_version;
        set_phase(server, change, SPREADING);
        shard_server_wake(server);
    }
    return 0;
}

/* ---- waiting ---- */

/* Writes the numbers of the shards that lack the change. Returns how many there are. */
static size_t list_missing(const struct shard_server *server, const struct change *change,
                           struct buf *out)
{
    size_t count = 0;
    for (unsigned shard = 0; shard < server->shared.directory->count; shard++) {
        /* Shard 0 has executed it. */
        const bool is_needed = shard == server->shared.number || (change->needs_all && shard != 0);
        if (is_needed && status_users_version(server, shard) < change->version) {
            buf_print(out, "%s%u", count++ == 0 ? "" : ", ", shard);
        }
    }
    return count;
}

static void await_shards(struct shard_server *server, struct change *change, bool is_late)
{
    if (server->shared.directory == NULL) { /* The first split was cancelled. */
        finish(server, change);
        return;
    }
    struct buf numbers = {0};
    const size_t count = list_missing(server, change, &numbers);
    if (change->version < users_version_of_epoch(server->shared.directory->rows[0].epoch)) {
        /* The versions of its successor are all higher, whether or not they have the change. */
        fail_change(server, change, KV_ERR_OUTCOME_UNKNOWN,
                    "shard 0 was restored or replaced before all shards had the change");
    } else if (shard_is_replaced(server)) {
        fail_change(server, change, KV_ERR_OUTCOME_UNKNOWN,
                    "another cluster has replaced this shard, and may not have the change yet");
    } else if (count == 0 || MUTATION(ack_users_early)) {
        finish(server, change);
    } else if (is_late) {
        char sentence[SHARD_SENTENCE_SIZE];
        (void)snprintf(sentence, sizeof sentence,
                       "the change is not in force at shard%s %.*s yet; a shard that is down gets "
                       "it when it returns",
                       count == 1 ? "" : "s", (int)numbers.size, (const char *)numbers.data);
        fail_change(server, change, KV_ERR_OUTCOME_UNKNOWN, sentence);
    }
    buf_done(&numbers);
}

static void await_own_state(struct shard_server *server, struct change *change, bool is_late)
{
    const struct map *map = view_map(server->host.node);
    if (map != NULL && map->revision >= change->result.reply.revision) {
        change->version = shard_users_version(map).complete;
        if (change->request.caller == NULL) {
            finish(server, change);
        } else {
            set_phase(server, change, SPREADING);
            await_shards(server, change, false);
        }
    } else if (is_late) {
        fail_change(server, change, KV_ERR_OUTCOME_UNKNOWN,
                    "shard 0 has the change, but this server is too far behind to confirm it");
    }
}

static void advance(struct shard_server *server, struct change *change)
{
    const bool is_late = shard_now_ms(server) >= change->deadline_ms;
    if (change->phase == EXECUTING) {
        return;
    }
    if (change->phase == RELAYED) {
        if (is_late || links_find(server, change->link) == NULL) {
            fail_change(server, change, KV_ERR_OUTCOME_UNKNOWN,
                        "shard 0 has received the change, but did not reply");
        }
    } else if (change->result.reply.status != 0) {
        finish(server, change);
    } else if (change->phase == APPLYING) {
        await_own_state(server, change, is_late);
    } else {
        await_shards(server, change, is_late);
    }
}

void changes_step(struct shard_server *server)
{
    for (struct list *at = server->changes.next; at != &server->changes;) {
        struct change *change = CONTAINER_OF(at, struct change, at);
        at = at->next;
        advance(server, change);
    }
}

/* ---- requests ---- */

static void submit(struct shard_server *server, const struct request *request, struct slice command,
                   const char *user, bool needs_all)
{
    struct change *change = change_new(server);
    change->request = *request;
    change->needs_all = needs_all;
    if (server->shared.number == 0) {
        execute(server, change, command, request->user);
    } else {
        relay(server, change, command, user);
    }
}

void changes_submit(struct shard_server *server, const struct request *request,
                    struct slice command, const char *user)
{
    submit(server, request, command, user, true);
}

void shards_submit_change(struct shards *shards, const struct request *request,
                          struct slice command, const char *user)
{
    struct shard_server *server = server_of(shards);
    if (shards->obstacle != NULL) {
        directory_refuse(shards, request);
    } else if (server->search_hooks == NULL ||
               !server->search_hooks->take_change(server, request, command, user)) {
        changes_submit(server, request, command, user);
    }
}

void shards_submit_own(struct shards *shards, struct request request, const struct command *command)
{
    struct shard_server *server = server_of(shards);
    /* A new shard has its own users until it is assembled, so that the operator can log in. */
    if (server->records_digest == 0 || !command_changes_shared_items(command)) {
        submit_own(request, command);
        return;
    }
    if (shards->number == 0) {
        submit_shared(request, *command);
        return;
    }
    struct buf bytes = {0};
    command_encode(command, &bytes);
    request.started_us = io_now_us(server->host.io);
    request.size = (uint32_t)bytes.size;
    request_accept(&request);
    submit(server, &request, buf_slice(&bytes), NULL, false);
    buf_done(&bytes);
}

bool shards_are_drained(const struct kvapp_node *node)
{
    const struct shard_server *server = shard_server_of(node);
    return list_empty(&server->changes) &&
           (!server->shared.is_sharded || proxy_is_drained(server)) &&
           (server->search_hooks == NULL || server->search_hooks->is_drained(server->searches));
}

void shards_stop(struct kvapp_node *node)
{
    struct shard_server *server = shard_server_of(node);
    for (struct list *at; (at = list_pop(&server->changes)) != NULL;) {
        fail_change(server, CONTAINER_OF(at, struct change, at), KV_ERR_OUTCOME_UNKNOWN,
                    "the server stopped before all shards had the change");
    }
    if (server->search_hooks != NULL) {
        server->search_hooks->stop(server);
    }
    proxy_stop(server);
}

void changes_init(struct shard_server *server)
{
    list_init(&server->changes);
    caller_init(&server->changes_caller, server->host.node, on_executed);
    server->changes_caller.has_many_clients = true;
}
