#include "native/status.h"

#include "base/version.h"
#include "server/connections/front.h"
#include "wire/native_frames/native.h"

static void reply_status(struct client_connection *connection, uint64_t request_id)
{
    const struct front *front = connection->front;
    const struct log_counts stats = view_stats(front->node).log;
    const struct status_response status = {
        .request_id = request_id,
        .cluster_id = view_of(front->node).cluster_id,
        .id = front->config->id,
        .address = slice_of_string(front->config->address),
        .role = view_of(front->node).role_code,
        .term = view_of(front->node).term,
        .leader = view_leader(front->node),
        .commit_index = view_of(front->node).commit_index,
        .applied_index = kv_applied_index(view_keys(front->node)),
        .last_index = view_of(front->node).last_index,
        .digest = front->config->is_witness ? 0 : kv_digest(view_keys(front->node)),
        .key_count = kv_key_count(view_keys(front->node)),
        .uptime_ms = view_of(front->node).uptime_ms,
        .log_writes = stats.writes,
        .log_syncs = stats.syncs,
        .log_entries = stats.entries,
        .log_bytes = stats.bytes,
        .io_backend = slice_of_string(front->config->is_witness ? STATUS_WITNESS
                                                                : io_backend_name(front->io)),
        .version = slice_of_string(KVAPP_VERSION),
    };
    status_response_encode(&status, send_buffer_begin(&connection->out));
    connection_reply_end(connection);
}

int status_request_take(struct client_connection *connection, struct slice payload)
{
    uint64_t request_id = 0;
    int err = status_request_decode(payload, &request_id);
    if (err == 0) {
        reply_status(connection, request_id);
    }
    return err;
}
