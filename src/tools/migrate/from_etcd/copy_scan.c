#include "tools/migrate/from_etcd/copy_scan.h"

#include "base/protobuf.h"
#include "etcd/state/import.h"

static bool read_page(struct copy_scan *scan, struct etcd_follower *follower)
{
    struct channel *channel = &follower->migration->target.channel;
    struct response reply;
    scan->has_begun = true;
    request_put_key(&channel->out, WORDS("KV.ETCDSCAN", decimal((uint64_t)scan->revision).text),
                    scan->cursor);
    if (!channel_read(channel, &reply)) {
        return etcd_follower_lose_target(follower);
    }
    if (reply.type != '*') {
        return etcd_follower_fail(
            follower, error_is_transient(&reply) ? SETBACK_TEMPORARY : SETBACK_FINAL,
            "the cluster cannot list its keys%s: %.*s",
            response_is_error(&reply, "ERR") ? ", perhaps because its copy is not complete yet"
                                             : "",
            SHOWN(reply.text));
    }
    buf_clear(&scan->page);
    buf_append_slice(&scan->page, reply.text);
    scan->rest = reply;
    scan->rest.text = buf_slice(&scan->page);
    scan->cursor = response_next(&scan->rest).text;
    return true;
}

bool copy_scan_next(struct copy_scan *scan, struct etcd_follower *follower)
{
    while (scan->rest.text.size == 0 && (scan->cursor.size > 0 || !scan->has_begun)) {
        if (!read_page(scan, follower)) {
            return false;
        }
    }
    scan->key = response_next(&scan->rest).text;
    scan->digest = response_next(&scan->rest).number;
    return true;
}

int copy_scan_order(const struct copy_scan *scan, struct slice key_value)
{
    return key_value.size == 0   ? 1
           : scan->key.size == 0 ? -1
                                 : slice_compare(protobuf_bytes(key_value, KV_KEY), scan->key);
}

void copy_scan_done(struct copy_scan *scan)
{
    buf_done(&scan->page);
}
