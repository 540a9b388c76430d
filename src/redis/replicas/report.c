/* Shows replicas and the stream in INFO, ROLE and the web page. */
#include "redis/replicas/replica.h"

#include "base/amounts.h"
#include "base/json.h"
#include "redis/execute.h"

#include <inttypes.h>

static const char no_id[] = "0000000000000000000000000000000000000000";

/* Returns the replica after `last` that gets the stream, or NULL. Begin with NULL. */
static const struct replica *next_replica(const struct front *front, const struct replica *last)
{
    const struct list *all = &front->redis->replication->replicas;
    for (struct list *at = last == NULL ? all->next : last->link.next; at != all; at = at->next) {
        if (!REPLICA_OF(at)->options.is_rdb_only) {
            return REPLICA_OF(at);
        }
    }
    return NULL;
}

size_t replication_count(const struct front *front)
{
    size_t count = 0;
    for (const struct replica *at = NULL; (at = next_replica(front, at)) != NULL;) {
        count++;
    }
    return count;
}

uint64_t replication_offset_of(const struct front *front, uint64_t index)
{
    const struct replication_stream *stream = &front->redis->replication->stream;
    if (stream->state != STREAM_IN_STEP) {
        return index;
    }
    const uint64_t commit_index = view_of(front->node).commit_index;
    return minus(stream->backlog.end + index, commit_index);
}

size_t replication_put_replicas(const struct front *front, size_t number, struct buf *out)
{
    for (const struct replica *at = NULL; (at = next_replica(front, at)) != NULL;) {
        const char *state = at->state == REPLICA_JOINING  ? "wait_bgsave"
                            : at->state == REPLICA_ONLINE ? "online"
                                                          : "send_bulk";
        buf_print(out, "slave%zu:ip=%s,port=%u,state=%s,offset=%" PRIu64 ",lag=%" PRIu64 "\r\n",
                  number++, at->host, at->port, state, at->acked_offset,
                  (front_now_ms(front) - at->acked_ms) / 1000);
    }
    return number;
}

void replication_put_role(const struct front *front, const struct resp_writer *writer)
{
    for (const struct replica *at = NULL; (at = next_replica(front, at)) != NULL;) {
        resp_array(writer, 3);
        resp_bulk_string(writer, at->host);
        put_number_string(writer, at->port);
        put_number_string(writer, at->acked_offset);
    }
}

void replication_put_stream(const struct front *front, struct buf *out)
{
    const struct replication_stream *stream = &front->redis->replication->stream;
    const struct source *source = &stream->source;
    const struct backlog *backlog = &stream->backlog;
    if (stream->state != STREAM_IN_STEP) {
        buf_print(out,
                  "master_replid:%016" PRIx64 "%024x\r\nmaster_repl_offset:%" PRIu64
                  "\r\nrepl_backlog_active:0\r\nrepl_backlog_size:%" PRIu64 "\r\n",
                  view_of(front->node).cluster_id, 0u, view_of(front->node).commit_index,
                  backlog_size(front));
        return;
    }
    const bool has_previous = source->previous_id[0] != '\0';
    buf_print(out,
              "master_replid:%s\r\nmaster_replid2:%s\r\nmaster_repl_offset:%" PRIu64
              "\r\nsecond_repl_offset:%" PRId64 "\r\n",
              source->id, has_previous ? source->previous_id : no_id, backlog->end,
              has_previous ? (int64_t)(source->first_offset + 1) : -1);
    buf_print(out,
              "repl_backlog_active:1\r\nrepl_backlog_size:%" PRIu64
              "\r\nrepl_backlog_first_byte_offset:%" PRIu64 "\r\nrepl_backlog_histlen:%" PRIu64
              "\r\n",
              backlog_size(front), backlog->begin + 1, backlog->end - backlog->begin);
}

uint64_t replication_lag(const struct front *front)
{
    const struct backlog *backlog = &front->redis->replication->stream.backlog;
    uint64_t slowest = backlog->end;
    for (const struct replica *at = NULL; (at = next_replica(front, at)) != NULL;) {
        if (at->state != REPLICA_JOINING) {
            const bool acknowledges = at->is_psync && at->state == REPLICA_ONLINE;
            slowest = least(slowest, acknowledges ? at->acked_offset : at->offset);
        }
    }
    return backlog->end - slowest;
}

void replication_put_panel(const struct front *front, struct buf *out)
{
    uint64_t online = 0;
    for (const struct replica *at = NULL; (at = next_replica(front, at)) != NULL;) {
        online += at->state == REPLICA_ONLINE;
    }
    if (replication_count(front) == 0) {
        json_put_null(out, "replicas");
        return;
    }
    json_begin_object(out, "replicas");
    json_put_number(out, "count", replication_count(front));
    json_put_number(out, "online", online);
    json_put_number(out, "lag_bytes", replication_lag(front));
    json_put_number(out, "full_syncs", front->redis->replication->full_syncs);
    json_put_number(out, "dropped", front->redis->replication->dropped);
    buf_put_u8(out, '}');
}
