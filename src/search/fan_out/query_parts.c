/*
 * Executes this shard's part of a search as a linearizable read, and sends it to the coordinator.
 *
 *     QUEUED ──► EXECUTING ──► SENDING
 *        ▲───────────┘ The leader must execute it, because this server lags or builds its indexes.
 *
 * Any other failure goes to the coordinator, which decides whether to ask again. The parts on a
 * link take turns, a chunk each, so a large one does not delay the others.
 *
 * The values of a held cursor are frozen, so reading them needs no leader.
 *
 * The part of a deletion (drops.c) is a write instead, which is safe to repeat.
 */
#include "search/fan_out/fan_out.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/reads/reads.h"
#include "search/state/merge/search_parts.h"
#include "store/commands/check.h"

#include <stdlib.h>

enum { CHUNK_SIZE = SEARCH_WINDOW_SIZE / 4 };

struct query_part {
    struct list at; /* in shard_searches.parts */
    uint64_t number;
    enum { PART_QUEUED, PART_EXECUTING, PART_SENDING } phase;
    uint64_t link; /* 0: the query is this server's */
    uint64_t tag;
    struct retry retry;
    struct buf bytes; /* the command, and later the result */
    size_t sent_size;
};

static void free_part(struct shard_server *server, struct query_part *part)
{
    server->searches->unsent_size -= part->phase == PART_SENDING ? part->bytes.size : 0;
    list_remove(&part->at);
    buf_done(&part->bytes);
    free(part);
}

/* Delivers a result that is small or this server's own, and frees the part. */
static void finish(struct shard_server *server, struct query_part *part,
                   struct shard_query_result result)
{
    struct link *link = links_find(server, part->link);
    result.tag = part->tag;
    if (part->link == 0) {
        queries_take_own(server, &result);
    } else if (link != NULL) {
        shard_query_result_encode(&result, link_begin_message(link));
        link_end_message(link);
    }
    free_part(server, part);
}

static void fail_part(struct shard_server *server, struct query_part *part, int status,
                      const char *sentence)
{
    finish(server, part,
           (struct shard_query_result){
               .status = status, .sentence = slice_of_string(sentence == NULL ? "" : sentence)});
}

/* ---- executing ---- */

static struct query_part *find_executing(const struct shard_server *server, uint64_t number)
{
    LIST_EACH (struct query_part, part, &server->searches->parts, at) {
        if (part->number == number) {
            return part;
        }
    }
    return NULL;
}

static void keep_result(struct shard_server *server, struct query_part *part, struct slice data)
{
    struct shard_searches *searches = server->searches;
    if (!queries_have_memory(server, searches->unsent_size, data.size)) {
        fail_part(server, part, KV_ERR_BUSY, "it has no memory for the result");
        return;
    }
    buf_done(&part->bytes);
    buf_append_slice(&part->bytes, data);
    searches->unsent_size += data.size;
    part->phase = PART_SENDING;
}

static void on_executed(struct caller *caller, const struct request *request,
                        const struct result *result)
{
    struct shard_server *server = CONTAINER_OF(caller, struct shard_searches, part_caller)->server;
    struct query_part *part = find_executing(server, request->id);
    const struct reply *reply = &result->reply;
    if (part == NULL) {
        return; /* It was cancelled. */
    }
    if (reply->status == 0 && part->link == 0) {
        finish(
            server, part,
            (struct shard_query_result){.size = (uint32_t)reply->data.size, .chunk = reply->data});
    } else if (reply->status == 0) {
        keep_result(server, part, reply->data);
    } else if (reply->status == KV_ERR_CONDITION) {
        fail_part(server, part, KV_ERR_BUSY, "its users or indexes have another version");
    } else if (request->is_read && request->reads != KVAPP_READS_STALE &&
               retry_after(&part->retry, request, reply->status) == RETRY_AGAIN &&
               part->retry.read_place != request->read_place) {
        part->phase = PART_QUEUED;
    } else {
        fail_part(server, part, reply->status, result->sentence);
    }
    node_wake(server->host.node);
}

/* The leader cannot hold a cursor, which the coordinator would look for here. During an upgrade, it
 * may not know choices at all. */
static void adapt_to_leader(const struct shard_server *server, struct query_part *part)
{
    static const uint8_t guess = CHOICE_GUESS;
    struct command command;
    command_decode_checked(buf_slice(&part->bytes), &command);
    if (!command_takes_choice(&command) ||
        search_step_of((uint64_t)command.last) != SEARCH_CHOSEN) {
        return;
    }
    struct reader arguments = reader_of(command.arguments);
    struct step_arguments added = search_step_take_arguments(SEARCH_CHOSEN, &arguments);
    command.arguments.size = arguments.left;
    if (view_level(server->host.node) < LEVEL_SEARCH_STUBS) {
        added.choice.size = 0;
    } else if (choice_kind_of(added.choice) == CHOICE_GUESS_OR_HOLD) {
        added.choice = slice_of(&guess, 1);
    }
    struct buf adapted = {0};
    search_step_encode(command, &added, &adapted);
    buf_move(&part->bytes, &adapted);
}

/* May free the part. */
static void execute(struct shard_server *server, struct query_part *part)
{
    if (part->retry.read_place == READ_AT_LEADER ||
        (part->retry.read_place == READ_ANYWHERE && reads_need_leader(server->host.node))) {
        adapt_to_leader(server, part);
    }
    struct command command;
    command_decode_checked(buf_slice(&part->bytes), &command);
    const bool deletes = command_is_deletion_step(&command);
    const bool fetches = command_uses_cursor(&command);
    const struct slice user = deletes ? deletion_of(command.arguments).user : slice_of(NULL, 0);
    const struct request request = {
        .caller = &server->searches->part_caller,
        .id = part->number,
        .user = user.size == 0 ? 0 : submit_user(server->host.node, user),
        .started_us = io_now_us(server->host.io),
        .size = (uint32_t)part->bytes.size,
        .reads =
            fetches || MUTATION(search_stale_parts) ? KVAPP_READS_STALE : KVAPP_READS_LINEARIZABLE,
        .read_place = deletes || fetches ? READ_HERE : part->retry.read_place,
        .is_read = !deletes,
        .fails_without_leader = true,
        .has_large_reply = true,
    };
    if (server->shared.obstacle != NULL || !view_is_serving(server->host.node)) {
        fail_part(server, part, KV_ERR_BUSY, server->shared.obstacle);
    } else if (part->link != 0 && node_is_overloaded(server->host.node)) {
        fail_part(server, part, KV_ERR_BUSY, "it has too many requests");
    } else {
        part->phase = PART_EXECUTING;
        request_accept(&request);
        submit_anywhere(request, buf_slice(&part->bytes));
    }
}

static void begin(struct shard_server *server, uint64_t link, const struct shard_query *query)
{
    struct query_part *part = memory_new(1, sizeof *part);
    part->number = ++server->searches->part_count;
    part->link = link;
    part->tag = query->tag;
    retry_begin(&part->retry, server->host.node);
    buf_append_slice(&part->bytes, query->command);
    list_push_new(&server->searches->parts, &part->at);
    execute(server, part);
}

void query_parts_begin_own(struct shard_server *server, const struct shard_query *query)
{
    begin(server, 0, query);
}

static void cancel(struct shard_server *server, uint64_t link, uint64_t tag)
{
    LIST_EACH (struct query_part, part, &server->searches->parts, at) {
        if (part->link == link && part->tag == tag) {
            free_part(server, part);
            return;
        }
    }
}

int query_parts_take_query(struct link *link, struct slice payload)
{
    struct shard_query query;
    struct command command;
    if (shard_query_decode(payload, &query) != 0) {
        return KV_ERR_MALFORMED;
    }
    if (query.command.size == 0 && (query.tag & HELD_CURSOR_TAG) != 0) {
        held_cursors_abandon(link->server, query.tag & ~HELD_CURSOR_TAG);
        return 0;
    }
    if (query.command.size == 0) {
        cancel(link->server, link->number, query.tag);
        return 0;
    }
    if (command_decode(query.command, &command) != 0 || command_check(&command) != 0 ||
        !(command_searches_all_shards(&command) || command_is_deletion_step(&command) ||
          command_uses_cursor(&command))) {
        return KV_ERR_MALFORMED;
    }
    begin(link->server, link->number, &query);
    return 0;
}

/* ---- sending ---- */

/* Returns whether it has sent a chunk. Frees the part after the last one, or without its link. */
static bool send_chunk(struct shard_server *server, struct query_part *part, struct list *served)
{
    struct link *link = links_find(server, part->link);
    if (link == NULL) {
        free_part(server, part);
        return false;
    }
    if (send_buffer_size(&link->out) >= SEARCH_WINDOW_SIZE) {
        return false;
    }
    const struct shard_query_result result = {
        .tag = part->tag,
        .size = (uint32_t)part->bytes.size,
        .chunk = slice_of(part->bytes.data + part->sent_size,
                          least(part->bytes.size - part->sent_size, CHUNK_SIZE)),
    };
    shard_query_result_encode(&result, link_begin_message(link));
    link_end_message(link);
    part->sent_size += result.chunk.size;
    if (part->sent_size == part->bytes.size) {
        free_part(server, part);
    } else {
        list_move_node(served, &part->at);
    }
    return true;
}

void query_parts_step(struct shard_server *server)
{
    struct list *parts = &server->searches->parts;
    LIST_EACH_SAFE (struct query_part, part, parts, at) {
        if (part->phase == PART_QUEUED) {
            execute(server, part);
        }
    }
    for (bool has_sent = true; has_sent && server->searches->unsent_size > 0;) {
        struct list served;
        list_init(&served);
        has_sent = false;
        for (struct list *at = parts->next; at != parts;) {
            struct query_part *part = CONTAINER_OF(at, struct query_part, at);
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed part has left the list. */
            at = at->next;
            has_sent |= part->phase == PART_SENDING && send_chunk(server, part, &served);
        }
        list_move(parts, &served);
    }
}

void query_parts_stop(struct shard_server *server)
{
    LIST_DRAIN (struct query_part, part, &server->searches->parts, at) {
        fail_part(server, part, KV_ERR_STOPPED, NULL);
    }
}

void query_parts_init(struct shard_server *server)
{
    list_init(&server->searches->parts);
    caller_init(&server->searches->part_caller, server->host.node, on_executed);
    server->searches->part_caller.has_many_clients = true;
    server->searches->part_caller.needs_no_login = true; /* The command has the user's key rules. */
}
