/* Receives the parts of this server's queries. The memory for a whole part is reserved when its
 * first chunk arrives. */
#include "search/fan_out/query.h"

#include "base/number.h"
#include "store/encoding/reply_value.h"

#include <stdio.h>

bool queries_have_memory(const struct shard_server *server, size_t held_size, size_t size)
{
    return held_size + size <= HELD_SIZE_FREE ||
           (held_size + size <= HELD_SIZE_MAX && size <= view_reply_room(server->host.node));
}

static void fail_too_large(struct shard_server *server, struct query *query)
{
    char each[SIZE_TEXT];
    char all[SIZE_TEXT];
    query_fail(server, query,
               "ERR the results of the shards are too large to merge (at most %s each, and %s "
               "together): narrow the query, lower its LIMIT or COUNT, or load fewer fields",
               number_describe_size(LOCAL_REPLY_SIZE_MAX, each),
               number_describe_size(HELD_SIZE_MAX, all));
}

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
        query_retry_shard(server, query, shard, reason);
    } else if (result->status == KV_ERR_REPLY_TOO_LARGE) {
        fail_too_large(server, query);
    } else {
        char sentence[SHARD_SENTENCE_SIZE];
        (void)snprintf(sentence, sizeof sentence, "shard %zu: %.*s", shard, SLICE_ARGS(reason));
        query_finish(server, query,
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
        query_retry_all(server, query, "this server has no memory for the results of the shards");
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
        query_finish(server, query, &whole);
    } else if (search_part_decode(whole.reply.data, &query->parts.at[shard])) {
        query->parts.at[shard].member = reply->held.member;
        reply->held.id = query->parts.at[shard].cursor;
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
            query_retry_shard(server, query, shard, slice_of_string("its result is malformed"));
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
