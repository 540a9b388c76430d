/*
 * Coordinates the searches of this server's clients: search/state/merge/search_parts.h.
 *
 *     COLLECTING ── all parts have hits ──► MERGING ──► ENDED
 *       │     ▲                                │
 *       └─────┴──────── a follow-up ───────────┘
 *       with the statistics of all shards, or again from the beginning
 *
 * A shard that cannot reply is asked again. If the parts do not cover each slot once, or are from
 * different definitions, all shards are asked again. Either event is a setback, and the retries end
 * a few seconds after the first one. A shard that is executing its part needs no deadline here: its
 * own limits apply, and its link closes if it falls silent.
 *
 * Queries that have found no memory for a part (query_replies.c) take turns.
 *
 * The parts of a deletion (drops.c) have no hits, so that query ends without a merge.
 *
 * FT.CURSOR begins with a merge without parts, whose follow-up asks for the values of the next
 * rows. The queries of one cursor run one after the other.
 *
 * Callbacks only change a query. queries_step alone frees it.
 */
#include "search/fan_out/query.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "store/commands/check.h"
#include "store/encoding/reply_value.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    PATIENCE_SILENCES = 5, /* enough to notice a dead link, and then for an election */
    RETRY_MS_MIN = 5,
    RETRY_DOUBLINGS_MAX = 6,
    MERGES_MAX = 8,
};

/* ---- the end of a query ---- */

static void forget_reply(struct shard_server *server, struct shard_reply *reply)
{
    struct link *link = reply->state == REPLY_AWAITED ? links_find(server, reply->link) : NULL;
    if (link != NULL) {
        shard_query_encode(&(struct shard_query){.tag = reply->tag}, link_begin_message(link));
        link_end_message(link);
    }
    held_cursors_release(server, reply->held);
    server->searches->collected_size -= reply->size;
    buf_done(&reply->bytes);
    *reply = (struct shard_reply){0};
}

static void forget_replies(struct shard_server *server, struct query *query)
{
    for (size_t shard = 0; shard < query->parts.count; shard++) {
        forget_reply(server, &query->replies[shard]);
    }
}

void query_finish(struct shard_server *server, struct query *query, const struct result *result)
{
    query->phase = QUERY_ENDED;
    if (query->opens_cursor && (result->reply.status != 0 || reply_is_error(&result->reply))) {
        held_cursors_abandon(server, query->cursor);
    }
    request_finish(&query->request, result);
    forget_replies(server, query);
    node_wake(server->host.node);
}

void query_fail(struct shard_server *server, struct query *query, const char *format, ...)
{
    char text[SHARD_SENTENCE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct buf error = {0};
    reply_put_error(&error, text);
    query_finish(server, query, &(struct result){.reply.data = buf_slice(&error)});
    buf_done(&error);
}

/* ---- setbacks ---- */

/* Returns false if the query has run out of time. */
static bool note_setback(struct shard_server *server, struct query *query)
{
    const uint64_t now_ms = shard_now_ms(server);
    if (query->deadline_ms == 0) {
        query->deadline_ms = now_ms + PATIENCE_SILENCES * shard_silence_ms(server);
    }
    if (now_ms >= query->due_ms) {
        query->due_ms =
            now_ms + ((uint64_t)RETRY_MS_MIN << least(query->setbacks++, RETRY_DOUBLINGS_MAX));
    }
    return now_ms < query->deadline_ms;
}

void query_retry_shard(struct shard_server *server, struct query *query, size_t shard,
                       struct slice reason)
{
    forget_reply(server, &query->replies[shard]);
    if (!note_setback(server, query)) {
        query_fail(server, query,
                   "CLUSTERDOWN a search needs all shards, but shard %zu cannot reply: %.*s", shard,
                   SLICE_ARGS(reason));
    }
}

/* Sets the command for a shard. An empty choice gives a step that version 0.8 knows. */
static void set_step(struct query *query, struct slice choice)
{
    struct command command;
    command_decode_checked(buf_slice(&query->original), &command);
    search_step_encode(command, &(struct step_arguments){buf_slice(&query->statistics), choice},
                       &query->command);
}

/* Returns the error with which another server would refuse the current command, or 0. */
static int check_command(const struct query *query)
{
    struct command command;
    command_decode_checked(buf_slice(&query->command), &command);
    return query->command.size > COMMAND_SIZE_MAX ? KV_ERR_VALUE_TOO_LARGE
                                                  : command_check(&command);
}

static void begin_attempt(struct shard_server *server, struct query *query)
{
    forget_replies(server, query);
    query->phase = QUERY_COLLECTING;
    query->parts.count = server->shared.directory == NULL ? 1 : server->shared.directory->count;
    query->parts.count = query->cursor != 0 ? 0 : query->parts.count;
    query->parts.follow_up_count = 0;
    query->follow_up = (struct follow_up){0};
    buf_clear(&query->statistics);
}

void query_retry_all(struct shard_server *server, struct query *query, const char *reason)
{
    if (note_setback(server, query)) {
        begin_attempt(server, query);
    } else {
        query_fail(server, query, "TRYAGAIN the search has no complete result yet: %s", reason);
    }
}

/* ---- asking ---- */

static bool may_serve(const struct link *link)
{
    return link != NULL && link->has_status && link->status.leader != 0 && link->status.is_serving;
}

/* Prefers the link that this server has dialed, because different servers dial different members.
 */
static struct link *choose_link(const struct shard_server *server, size_t shard)
{
    if (may_serve(server->dialers[shard].link)) {
        return server->dialers[shard].link;
    }
    EACH_LINK (server, link) {
        if (link->shard == shard && may_serve(link)) {
            return link;
        }
    }
    return NULL;
}

/* `link` is NULL for this server's own shard. */
static void set_step_for(const struct shard_server *server, struct query *query, size_t shard,
                         const struct link *link)
{
    static const uint8_t guess = CHOICE_GUESS_OR_HOLD;
    const struct slice choice = query->follow_up.at[shard].choice;
    const bool knows_choices = view_level(server->host.node) >= LEVEL_SEARCH_STUBS &&
                               (link == NULL || link->level >= LEVEL_SEARCH_STUBS);
    if (query->cursor != 0) {
        set_step(query, choice);
        return;
    }
    if (knows_choices && query->takes_choice) {
        set_step(query, choice.size > 0 ? choice : slice_of(&guess, 1));
        if (check_command(query) == 0) {
            return;
        }
    }
    set_step(query, slice_of(NULL, 0));
}

static void ask(struct shard_server *server, struct query *query, size_t shard)
{
    const bool is_own = shard == server->shared.number;
    const uint64_t holder = query->follow_up.at[shard].member;
    struct link *link = is_own        ? NULL
                        : holder != 0 ? held_cursors_link(server, shard, holder)
                                      : choose_link(server, shard);
    if (!view_is_serving(server->host.node)) {
        query_finish(server, query, &(struct result){.reply.status = KV_ERR_STOPPED});
        return;
    }
    if (server->shared.directory == NULL) { /* The first split was cancelled. */
        query_finish(server, query, &(struct result){.reply.status = KV_ERR_BUSY});
        return;
    }
    if (!is_own && (link == NULL || send_buffer_size(&link->out) >= 2 * SEARCH_WINDOW_SIZE)) {
        query_retry_shard(
            server, query, shard,
            slice_of_string(link != NULL ? "the connection to it is too slow"
                            : holder != 0
                                ? "the server that holds its part of the cursor is unreachable"
                                : "it is unreachable, or has no leader"));
        return;
    }
    set_step_for(server, query, shard, link);
    if (query->cursor != 0 && check_command(query) != 0) { /* with the user's key rules */
        query_fail(server, query, "ERR with shards, this cursor needs a lower COUNT");
        return;
    }
    const struct shard_query message = {++server->searches->tag_count, buf_slice(&query->command)};
    query->replies[shard] =
        (struct shard_reply){.state = REPLY_AWAITED,
                             .tag = message.tag,
                             .link = is_own ? 0 : link->number,
                             .held = {.shard = shard, .member = is_own ? 0 : link->status.from}};
    if (is_own) {
        query_parts_begin_own(server, &message);
    } else {
        shard_query_encode(&message, link_begin_message(link));
        link_end_message(link);
    }
}

/* Whether the query waits for an earlier one that has also lacked memory. */
static bool is_in_line(struct shard_server *server, const struct query *query)
{
    if (!query->has_lacked_memory || shard_now_ms(server) >= query->deadline_ms) {
        return false;
    }
    LIST_EACH (struct query, first, &server->searches->queries, at) {
        if (first->has_lacked_memory && first->phase != QUERY_ENDED) {
            return first != query;
        }
    }
    return false;
}

/* Returns whether all parts have arrived. */
static bool collect(struct shard_server *server, struct query *query)
{
    const bool is_due = shard_now_ms(server) >= query->due_ms && !is_in_line(server, query);
    bool is_complete = true;
    for (size_t shard = 0; shard < query->parts.count && query->phase == QUERY_COLLECTING;
         shard++) {
        const struct shard_reply *reply = &query->replies[shard];
        is_complete = is_complete && reply->state == REPLY_COMPLETE;
        if (reply->state == REPLY_UNASKED && is_due) {
            ask(server, query, shard);
        } else if (reply->state == REPLY_AWAITED && reply->link != 0 &&
                   links_find(server, reply->link) == NULL) {
            query_retry_shard(server, query, shard, slice_of_string("the connection was lost"));
        }
    }
    return is_complete && query->phase == QUERY_COLLECTING;
}

static void ask_with_statistics(struct shard_server *server, struct query *query)
{
    enum { OVERHEAD = 16 }; /* for the size of the argument, and for `last` */
    const size_t size_max =
        least(minus(COMMAND_SIZE_MAX, query->original.size + OVERHEAD), VALUE_SIZE_MAX);
    const bool fits = search_parts_add_statistics(&query->parts, size_max, &query->statistics);
    forget_replies(server, query);
    set_step(query, slice_of(NULL, 0));
    if (fits && check_command(query) == 0) {
        (void)collect(server, query);
    } else {
        query_fail(server, query,
                   "ERR with shards, this query can be scored for at most %zu terms: make its "
                   "patterns more specific, or use SORTBY or SCORER DISMAX",
                   minus(size_max, STATISTICS_HEADER_SIZE) / STATISTICS_TERM_SIZE);
    }
}

/* ---- merging ---- */

/* The merge has opened a cursor, which now owns those that the shards hold. */
static void continue_as_cursor(struct shard_server *server, struct query *query)
{
    struct command aggregate;
    struct buf arguments = {0};
    for (size_t shard = 0; shard < query->parts.count; shard++) {
        query->replies[shard].held.id = 0;
    }
    query->cursor = query->follow_up.cursor;
    query->opens_cursor = true;
    command_decode_checked(buf_slice(&query->original), &aggregate);
    const struct command read = command_read_cursor(aggregate, query->cursor, &arguments);
    buf_clear(&query->command);
    command_encode(&read, &query->command);
    buf_move(&query->original, &query->command);
    buf_done(&arguments);
    begin_attempt(server, query);
}

static void take_follow_up(struct shard_server *server, struct query *query, struct slice bytes)
{
    const struct follow_up *follow_up = &query->follow_up;
    buf_clear(&query->follow_up_bytes);
    buf_append_slice(&query->follow_up_bytes, bytes);
    CHECK(follow_up_decode(buf_slice(&query->follow_up_bytes), &query->follow_up));
    if (follow_up->cursor != query->cursor) {
        continue_as_cursor(server, query);
        return;
    }
    query->phase = QUERY_COLLECTING;
    query->parts.count = follow_up->count;
    query->parts.follow_up_count++;
    for (size_t shard = 0; shard < follow_up->count; shard++) {
        if (follow_up->at[shard].choice.size > 0) {
            forget_reply(server, &query->replies[shard]);
        } else {
            query->replies[shard].state = REPLY_COMPLETE;
        }
    }
}

static void on_merged(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct shard_server *server = CONTAINER_OF(caller, struct shard_searches, merge_caller)->server;
    struct query *query = CONTAINER_OF(request->search_parts, struct query, parts);
    const int status = result->reply.status;
    struct remote_values *remote = held_cursors_find(server, query->cursor);
    struct follow_up follow_up;
    server->searches->merge_count--;
    if (remote != NULL && (status == 0 || status == KV_ERR_REPLY_TOO_LARGE)) {
        remote_values_forget_fetched(remote); /* After other errors, the command may still run. */
    }
    if (status == 0 && follow_up_decode(result->reply.data, &follow_up)) {
        take_follow_up(server, query, result->reply.data);
        node_wake(server->host.node);
    } else if (status == KV_ERR_CONDITION || retry_is_safe(status)) {
        query_retry_all(server, query, "this server is catching up with its shard");
        node_wake(server->host.node);
    } else {
        query_finish(server, query, result);
    }
}

static bool waits_for_cursor(struct shard_server *server, const struct query *query)
{
    LIST_EACH (struct query, first, &server->searches->queries, at) {
        if (first->cursor == query->cursor && first->phase != QUERY_ENDED) {
            return first != query;
        }
    }
    return false;
}

/* FT.CURSOR runs in the state machine, where it may outlive its request. So the cursor takes the
 * parts. Their memory stays reserved until the query ends. */
static void give_parts_to_cursor(struct shard_server *server, struct query *query)
{
    struct remote_values *remote = held_cursors_find(server, query->cursor);
    if (remote != NULL && !remote->is_fetched && query->parts.count > 0) {
        for (size_t shard = 0; shard < query->parts.count; shard++) {
            buf_move(&remote->fetched[shard], &query->replies[shard].bytes);
        }
        remote->is_fetched = true;
    }
}

/* A stale read will do, because a merge compares its definition with that of the parts. */
static void merge(struct shard_server *server, struct query *query)
{
    const struct caller *client = query->request.caller;
    if (server->searches->merge_count == MERGES_MAX ||
        (query->cursor != 0 && waits_for_cursor(server, query))) {
        return;
    }
    if (client->takes_replies != NULL && !client->takes_replies(client)) {
        if (!note_setback(server, query)) {
            query_fail(server, query, "ERR the client does not read its earlier replies");
        }
        return;
    }
    struct command command;
    command_decode_checked(buf_slice(&query->original), &command);
    search_step_encode(command, NULL, &query->command);
    give_parts_to_cursor(server, query);
    const struct request request = {
        .caller = &server->searches->merge_caller,
        .started_us = io_now_us(server->host.io),
        .search_parts = &query->parts,
        .size = (uint32_t)query->command.size,
        .reads = KVAPP_READS_STALE,
        .is_read = true,
        .has_large_reply = query->request.has_large_reply,
    };
    query->phase = QUERY_MERGING;
    server->searches->merge_count++;
    request_accept(&request);
    submit_anywhere(request, buf_slice(&query->command));
}

/* ---- the turn ---- */

static void advance(struct shard_server *server, struct query *query)
{
    if (query->phase != QUERY_COLLECTING || !collect(server, query)) {
        return;
    }
    if (query->cursor != 0) {
        merge(server, query);
        return;
    }
    const bool has_statistics = query->parts.at[0].has_statistics;
    if (!search_parts_cover_slots(&query->parts) && !MUTATION(search_any_slots)) {
        query_retry_all(server, query, "some slots are moving to another shard");
    } else if (!search_parts_agree(&query->parts) ||
               (has_statistics && (query->statistics.size > 0 || query->follow_up.count > 0))) {
        query_retry_all(server, query, "a change of the index is still spreading to all shards");
    } else if (query->is_deletion) {
        query_finish(server, query, &(struct result){0});
    } else if (has_statistics) {
        ask_with_statistics(server, query);
    } else {
        merge(server, query);
    }
}

static void free_query(struct query *query)
{
    list_remove(&query->at);
    buf_done(&query->original);
    buf_done(&query->command);
    buf_done(&query->statistics);
    buf_done(&query->follow_up_bytes);
    free(query);
}

void queries_step(struct shard_server *server)
{
    struct list *queries = &server->searches->queries;
    if (server->searches->collected_size + server->searches->unsent_size > HELD_SIZE_FREE) {
        view_note_large_request(server->host.node);
    }
    for (struct list *at = queries->next; at != queries;) {
        struct query *query = CONTAINER_OF(at, struct query, at);
        advance(server, query);
        at = at->next;
        if (query->phase == QUERY_ENDED) {
            free_query(query);
        } else if (query->due_ms > shard_now_ms(server)) {
            server->look_ms = least(server->look_ms, query->due_ms);
        }
    }
}

void queries_submit(struct shards *shards, const struct request *request, struct slice command)
{
    struct shard_server *server = server_of(shards);
    if (shards->obstacle != NULL) {
        directory_refuse(shards, request);
        return;
    }
    struct command decoded;
    command_decode_checked(command, &decoded);
    struct query *query = memory_new(1, sizeof *query);
    query->request = *request;
    query->is_deletion = decoded.operation == OPERATION_CALL;
    query->takes_choice = command_takes_choice(&decoded);
    query->cursor = command_cursor_id(&decoded);
    buf_append_slice(&query->original, command);
    list_push_new(&server->searches->queries, &query->at);
    begin_attempt(server, query);
    set_step(query, slice_of(NULL, 0));
    const int err = check_command(query);
    if (err != 0) {
        query_finish(server, query, &(struct result){.reply.status = err});
    } else {
        advance(server, query);
    }
    node_wake(server->host.node);
}

/* The node has stopped its reads before, which has ended all merges. */
void queries_stop(struct shard_server *server)
{
    CHECK(server->searches->merge_count == 0);
    LIST_DRAIN (struct query, query, &server->searches->queries, at) {
        if (query->phase != QUERY_ENDED) {
            query_finish(server, query, &(struct result){.reply.status = KV_ERR_STOPPED});
        }
        free_query(query);
    }
}

void queries_init(struct shard_server *server)
{
    list_init(&server->searches->queries);
    caller_init(&server->searches->merge_caller, server->host.node, on_merged);
    server->searches->merge_caller.has_many_clients = true;
    server->searches->merge_caller.needs_no_login = true;
}
