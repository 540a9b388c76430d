/*
 * Coordinates the searches of this server's clients: search/state/merge/search_parts.h.
 *
 *     COLLECTING ── all parts have hits ──► MERGING ──► ENDED
 *       │     ▲
 *       └─────┘ with the statistics of all shards, or again from the beginning
 *
 * A shard that cannot reply is asked again. If the parts do not cover each slot once, or are from
 * different definitions, all shards are asked again. Either event is a setback, and the retries end
 * a few seconds after the first one. A shard that is executing its part needs no deadline here: its
 * own limits apply, and its link closes if it falls silent.
 *
 * A query that finds no memory for a part gives up the others. Such queries then take turns.
 *
 * The parts of a deletion (drops.c) have no hits, so that query ends without a merge.
 *
 * Callbacks only change a query. queries_step alone frees it.
 */
#include "search/fan_out/fan_out.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "base/number.h"
#include "search/state/merge/search_parts.h"
#include "store/commands/check.h"
#include "store/encoding/reply_value.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    PATIENCE_SILENCES = 5, /* enough to notice a dead link, and then for an election */
    RETRY_MS_MIN = 5,
    RETRY_DOUBLINGS_MAX = 6,
    MERGES_MAX = 8,
    HELD_SIZE_MAX = 4 * LOCAL_REPLY_SIZE_MAX,
    /* This much is always available, so that small searches work on a full server. */
    HELD_SIZE_FREE = LIMIT(256 * 1024, 16 * 1024),
};

/* One shard's reply to the current step of a query. */
struct shard_reply {
    enum { REPLY_UNASKED, REPLY_AWAITED, REPLY_COMPLETE } state;
    uint64_t tag;
    uint64_t link; /* 0: the shard is this one */
    size_t size;   /* of the whole reply; 0 before its first chunk */
    struct buf bytes;
};

struct query {
    struct list at; /* in shard_searches.queries */
    enum { QUERY_COLLECTING, QUERY_MERGING, QUERY_ENDED } phase;
    struct request request;
    struct buf original; /* the client's command */
    struct buf command;  /* that of the current step */
    enum search_step step;
    bool is_deletion;
    bool has_lacked_memory;
    struct shard_reply replies[SHARDS_MAX];
    struct search_parts parts; /* `count` is the number of shards in this attempt. */
    unsigned setbacks;
    uint64_t due_ms;      /* No shard is asked earlier. */
    uint64_t deadline_ms; /* 0: there was no setback */
};

bool queries_have_memory(const struct shard_server *server, size_t held_size, size_t size)
{
    return held_size + size <= HELD_SIZE_FREE ||
           (held_size + size <= HELD_SIZE_MAX && size <= view_reply_room(server->host.node));
}

/* ---- the end of a query ---- */

static void forget_reply(struct shard_server *server, struct shard_reply *reply)
{
    struct link *link = reply->state == REPLY_AWAITED ? links_find(server, reply->link) : NULL;
    if (link != NULL) {
        shard_query_encode(&(struct shard_query){.tag = reply->tag}, link_begin_message(link));
        link_end_message(link);
    }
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

static void finish(struct shard_server *server, struct query *query, const struct result *result)
{
    query->phase = QUERY_ENDED;
    request_finish(&query->request, result);
    forget_replies(server, query);
    node_wake(server->host.node);
}

/* Ends the query with an error of the command, which the fronts do not retry. */
__attribute__((format(printf, 3, 4))) static void
fail_query(struct shard_server *server, struct query *query, const char *format, ...)
{
    char text[SHARD_SENTENCE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct buf error = {0};
    reply_put_error(&error, text);
    finish(server, query, &(struct result){.reply.data = buf_slice(&error)});
    buf_done(&error);
}

static void fail_too_large(struct shard_server *server, struct query *query)
{
    char each[SIZE_TEXT];
    char all[SIZE_TEXT];
    fail_query(server, query,
               "ERR the results of the shards are too large to merge (at most %s each, and %s "
               "together): narrow the query, lower its LIMIT, or load fewer fields",
               number_describe_size(LOCAL_REPLY_SIZE_MAX, each),
               number_describe_size(HELD_SIZE_MAX, all));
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

static void retry_shard(struct shard_server *server, struct query *query, size_t shard,
                        struct slice reason)
{
    forget_reply(server, &query->replies[shard]);
    if (!note_setback(server, query)) {
        fail_query(server, query,
                   "CLUSTERDOWN a search needs all shards, but shard %zu cannot reply: %.*s", shard,
                   SLICE_ARGS(reason));
    }
}

/* `statistics` is an additional argument, unless it is empty. */
static void set_step(struct query *query, enum search_step step, struct slice statistics)
{
    struct command command;
    struct buf arguments = {0};
    command_decode_checked(buf_slice(&query->original), &command);
    command.database = 0; /* Indexes cover only this database, and most shards have no other. */
    command.last = (command.last & SEARCH_PROTOCOL_MASK) | (int64_t)step << SEARCH_STEP_SHIFT;
    if (statistics.size > 0) {
        buf_append_slice(&arguments, command.arguments);
        buf_put_sized(&arguments, statistics);
        command.arguments = buf_slice(&arguments);
    }
    buf_clear(&query->command);
    command_encode(&command, &query->command);
    buf_done(&arguments);
    query->step = step;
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
    set_step(query, SEARCH_FIRST, slice_of(NULL, 0));
}

static void retry_all(struct shard_server *server, struct query *query, const char *reason)
{
    if (note_setback(server, query)) {
        begin_attempt(server, query);
    } else {
        fail_query(server, query, "TRYAGAIN the search has no complete result yet: %s", reason);
    }
}

/* ---- replies of shards ---- */

static bool is_temporary(int status)
{
    return retry_is_safe(status) || status == KV_ERR_STOPPED || status == KV_ERR_CONNECTION ||
           status == KV_ERR_OUTCOME_UNKNOWN;
}

static void take_failure(struct shard_server *server, struct query *query, size_t shard,
                         const struct shard_query_result *result)
{
    const struct slice reason = result->sentence.size > 0
                                    ? result->sentence
                                    : slice_of_string(kvapp_err_sentence(result->status));
    query->replies[shard].state = REPLY_COMPLETE; /* It needs no cancellation. */
    if (is_temporary(result->status)) {
        retry_shard(server, query, shard, reason);
    } else if (result->status == KV_ERR_REPLY_TOO_LARGE) {
        fail_too_large(server, query);
    } else {
        char sentence[SHARD_SENTENCE_SIZE];
        (void)snprintf(sentence, sizeof sentence, "shard %zu: %.*s", shard, SLICE_ARGS(reason));
        finish(server, query,
               &(struct result){.reply.status = result->status,
                                .sentence = sentence,
                                .is_out_of_memory = result->status == KV_ERR_FULL});
    }
}

/* Large queries must leave each other the memory for their merges. */
static bool leaves_room(const struct shard_server *server, size_t own_size, size_t size)
{
    const size_t of_others = server->searches->collected_size + size - own_size;
    return own_size <= HELD_SIZE_FREE || of_others <= HELD_SIZE_FREE ||
           of_others + own_size <= view_reply_room(server->host.node);
}

/* Reserves the memory for a whole part. A query that finds none gives up its other parts, so that
 * no query holds memory while it waits for more. */
static bool reserve(struct shard_server *server, struct query *query, struct shard_reply *reply,
                    size_t size)
{
    size_t own_size = size;
    for (size_t shard = 0; shard < query->parts.count; shard++) {
        own_size += query->replies[shard].size;
    }
    if (own_size > HELD_SIZE_MAX) {
        fail_too_large(server, query);
        return false;
    }
    if (!queries_have_memory(server, server->searches->collected_size, size) ||
        !leaves_room(server, own_size, size)) {
        query->has_lacked_memory = true;
        retry_all(server, query, "this server has no memory for the results of the shards");
        return false;
    }
    server->searches->collected_size += size;
    reply->size = size;
    (void)buf_reserve(&reply->bytes, size);
    return true;
}

/* Returns false if the result is malformed. */
static bool take_chunk(struct shard_server *server, struct query *query, size_t shard,
                       const struct shard_query_result *result)
{
    struct shard_reply *reply = &query->replies[shard];
    if (reply->size == 0 && !reserve(server, query, reply, result->size)) {
        return true;
    }
    if (result->chunk.size > reply->size - reply->bytes.size) {
        return false;
    }
    buf_append_slice(&reply->bytes, result->chunk);
    if (reply->bytes.size < reply->size) {
        return true;
    }
    const struct result whole = {.reply.data = buf_slice(&reply->bytes)};
    struct reader reader = reader_of(whole.reply.data);
    struct reply_value value;
    if (reply_is_error(&whole.reply) && reply_value_next(&reader, &value)) {
        reply->state = REPLY_COMPLETE;
        finish(server, query, &whole);
    } else if (search_part_decode(whole.reply.data, &query->parts.at[shard])) {
        reply->state = REPLY_COMPLETE;
    } else {
        return false;
    }
    return true;
}

static void take_result(struct shard_server *server, size_t shard, uint64_t link,
                        const struct shard_query_result *result)
{
    LIST_EACH (struct query, query, &server->searches->queries, at) {
        const struct shard_reply *reply = &query->replies[shard];
        if (reply->state != REPLY_AWAITED || reply->tag != result->tag || reply->link != link) {
            continue;
        }
        if (result->status != 0) {
            take_failure(server, query, shard, result);
        } else if (!take_chunk(server, query, shard, result)) {
            retry_shard(server, query, shard, slice_of_string("its result is malformed"));
        }
        node_wake(server->host.node);
        return;
    }
}

int queries_take_result(struct link *link, struct slice payload)
{
    struct shard_query_result result;
    if (shard_query_result_decode(payload, &result) != 0) {
        return KV_ERR_MALFORMED;
    }
    take_result(link->server, link->shard, link->number, &result);
    return 0;
}

void queries_take_own(struct shard_server *server, const struct shard_query_result *result)
{
    take_result(server, server->shared.number, 0, result);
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

static void ask(struct shard_server *server, struct query *query, size_t shard)
{
    const bool is_own = shard == server->shared.number;
    struct link *link = is_own ? NULL : choose_link(server, shard);
    if (!view_is_serving(server->host.node)) {
        finish(server, query, &(struct result){.reply.status = KV_ERR_STOPPED});
        return;
    }
    if (server->shared.directory == NULL) { /* The first split was cancelled. */
        finish(server, query, &(struct result){.reply.status = KV_ERR_BUSY});
        return;
    }
    if (!is_own && (link == NULL || send_buffer_size(&link->out) >= 2 * SEARCH_WINDOW_SIZE)) {
        retry_shard(server, query, shard,
                    slice_of_string(link == NULL ? "it is unreachable, or has no leader"
                                                 : "the connection to it is too slow"));
        return;
    }
    const struct shard_query message = {++server->searches->tag_count, buf_slice(&query->command)};
    query->replies[shard] = (struct shard_reply){
        .state = REPLY_AWAITED, .tag = message.tag, .link = is_own ? 0 : link->number};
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
            retry_shard(server, query, shard, slice_of_string("the connection was lost"));
        }
    }
    return is_complete && query->phase == QUERY_COLLECTING;
}

static void ask_with_statistics(struct shard_server *server, struct query *query)
{
    enum { OVERHEAD = 16 }; /* for the size of the argument, and for `last` */
    const size_t size_max =
        least(minus(COMMAND_SIZE_MAX, query->original.size + OVERHEAD), VALUE_SIZE_MAX);
    struct buf statistics = {0};
    const bool fits = search_parts_add_statistics(&query->parts, size_max, &statistics);
    forget_replies(server, query);
    set_step(query, SEARCH_SCORED, buf_slice(&statistics));
    if (fits && check_command(query) == 0) {
        (void)collect(server, query);
    } else {
        fail_query(server, query,
                   "ERR with shards, this query can be scored for at most %zu terms: make its "
                   "patterns more specific, or use SORTBY or SCORER DISMAX",
                   minus(size_max, STATISTICS_HEADER_SIZE) / STATISTICS_TERM_SIZE);
    }
    buf_done(&statistics);
}

/* ---- merging ---- */

static void on_merged(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct shard_server *server = CONTAINER_OF(caller, struct shard_searches, merge_caller)->server;
    struct query *query = CONTAINER_OF(request->search_parts, struct query, parts);
    const int status = result->reply.status;
    server->searches->merge_count--;
    if (status == KV_ERR_CONDITION || retry_is_safe(status)) {
        retry_all(server, query, "this server is catching up with its shard");
        node_wake(server->host.node);
    } else {
        finish(server, query, result);
    }
}

/* A stale read will do, because a merge compares its definition with that of the parts. */
static void merge(struct shard_server *server, struct query *query)
{
    const struct caller *client = query->request.caller;
    if (server->searches->merge_count == MERGES_MAX) {
        return;
    }
    if (client->takes_replies != NULL && !client->takes_replies(client)) {
        if (!note_setback(server, query)) {
            fail_query(server, query, "ERR the client does not read its earlier replies");
        }
        return;
    }
    set_step(query, SEARCH_MERGE, slice_of(NULL, 0));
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
    const bool has_statistics = query->parts.at[0].has_statistics;
    if (!search_parts_cover_slots(&query->parts) && !MUTATION(search_any_slots)) {
        retry_all(server, query, "some slots are moving to another shard");
    } else if (!search_parts_agree(&query->parts) ||
               (has_statistics && query->step != SEARCH_FIRST)) {
        retry_all(server, query, "a change of the index is still spreading to all shards");
    } else if (query->is_deletion) {
        finish(server, query, &(struct result){0});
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
    buf_append_slice(&query->original, command);
    list_push_new(&server->searches->queries, &query->at);
    begin_attempt(server, query);
    const int err = check_command(query);
    if (err != 0) {
        finish(server, query, &(struct result){.reply.status = err});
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
            finish(server, query, &(struct result){.reply.status = KV_ERR_STOPPED});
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
