#include "native/shard_check.h"

#include "store/commands/call.h"
#include "store/slots/records.h"

bool shard_check_admits(const struct request *request, const struct command *command,
                        unsigned addressed)
{
    struct shard_refusal refusal;
    refusal.result = (struct result){0};
    refusal.directory = (struct buf){0};
    if (route_admit(front_of(request->caller->node)->shards, command, addressed, &refusal)) {
        return true;
    }
    request_finish(request, &refusal.result);
    buf_done(&refusal.directory);
    return false;
}

void shard_check_replace(struct client_connection *connection, struct request *request)
{
    const struct command read = command_call(call_row(SHARDS_NUMBER), 0, slice_of(NULL, 0));
    struct buf bytes = {0};
    command_encode(&read, &bytes);
    request->reads = KVAPP_READS_LINEARIZABLE;
    request->is_read = true;
    request->user = 0;
    request->context = SHARD_CHECK_REPLACED;
    request->size = (uint32_t)bytes.size;
    connection_accept(connection, request);
    submit_here(request, buf_slice(&bytes));
    buf_done(&bytes);
}

const struct result *shard_check_result(struct front *front)
{
    static const struct result caught_up = {
        .reply.status = KV_ERR_BUSY,
        .sentence = "this server has only just learned of the shards: try again",
    };
    static const struct result no_shards = {
        .reply.status = KV_ERR_REFUSED,
        .sentence = "this cluster has no shards: omit --shard",
    };
    route_refresh(front->shards);
    return front->shards->is_sharded ? &caught_up : &no_shards;
}
