#include "redis/blocking_batch.h"

#include "redis/state/resp/resp_client.h"
#include "store/commands/rendering.h"
#include "store/encoding/reply_value.h"

static uint64_t shared_max(const struct redis_connection *redis)
{
    /* A request that is sent again after a failover must become the same command. */
    const bool is_relayed = redis->guest != NULL || (redis->batch.traits & TRAIT_RELAYED) != 0;
    return is_relayed ? 0 : redis->sent.found_count / 2;
}

bool blocking_batch_takes(const struct redis_connection *redis, struct slice bytes)
{
    const struct pipeline_batch *batch = &redis->batch;
    const struct redis_request *first = pipeline_batch_requests(batch);
    return batch->store_count < shared_max(redis) &&
           slice_has_prefix(bytes, slice_of(batch->bytes.data + first->at, first->text_size));
}

bool blocking_batch_is_shared(const struct redis_connection *redis)
{
    return redis->batch.store_count <= shared_max(redis) && !redis->connection->ended;
}

uint64_t blocking_batch_count_found(struct redis_connection *redis, const struct reply *reply)
{
    const bool is_list = redis->sent.command.is_list;
    struct store_replies replies = {.reader = reader_of(reply->data),
                                    .alone = is_list ? NULL : reply};
    for (uint64_t found = 0; found < (is_list ? reply->count : 1); found++) {
        const struct reply one = store_replies_next(&replies);
        if (reply_is_null(&one)) {
            redis->sent.found_count = 0;
            return found;
        }
        redis->sent.found_count++;
    }
    return is_list ? reply->count : 1;
}

struct slice blocking_batch_set_ids(struct pipeline_batch *batch, struct slice ids)
{
    struct redis_request *record = &pipeline_batch_requests(batch)[batch->answered];
    struct resp_decoder decoder = {0};
    struct buf text = {0};
    const struct resp_request xread = pipeline_batch_arguments(batch, record, &decoder);
    struct reader rest = reader_of(ids);
    const size_t ids_at = minus(xread.count, reader_count_sized(rest));
    request_begin(&text, xread.count);
    for (size_t i = 0; i < xread.count; i++) {
        request_add(&text, i < ids_at ? xread.arguments[i] : reader_sized(&rest));
    }
    const size_t text_size = text.size;
    buf_append(&text, batch->bytes.data + record->at + record->text_size, record->reply_size);
    record->at = (uint32_t)batch->bytes.size;
    record->text_size = (uint32_t)text_size;
    buf_append_slice(&batch->bytes, buf_slice(&text));
    resp_decoder_done(&decoder);
    buf_done(&text);
    return slice_of(batch->bytes.data + record->at, text_size);
}
