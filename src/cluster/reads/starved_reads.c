#include "cluster/reads/starved_reads.h"

#include "base/amounts.h"
#include "base/number.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "store/commands/internal_call.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    WAIT_US_MAX = 10 * 1000 * 1000,
    LARGE_REQUEST_SIZE = 64 * 1024,
    LARGE_WAIT_US_MAX = 250 * 1000,
    RETRY_US = 250 * 1000,
};

static bool is_cut_off(const struct reply *reply, size_t room)
{
    /* A scan returns what fits, which must be at least one element. */
    return reply->status == KV_ERR_REPLY_TOO_LARGE ||
           (reply->more && reply->count == 0 && room < REPLY_ROOM_MIN);
}

bool starved_reads_lacked_room(const struct command *command, const struct reply *reply,
                               size_t room)
{
    if (reply->status == 0 && command_is_internal(command)) {
        return kv_internal_reply_is_cut_off(reply);
    }
    if (reply->status != 0 || !operation_is_batch(command->operation)) {
        return is_cut_off(reply, room);
    }
    /* Such a batch ends before a command that does not fit, and its caller sends the rest. */
    if ((command->options & OPTION_PARTLY) != 0 && reply->count > 1 && room >= REPLY_ROOM_MIN) {
        return false;
    }
    for (struct reader replies = reader_of(reply->data); replies.left > 0;) {
        struct reply one;
        CHECK(reply_decode(reader_sized(&replies), &one) == 0);
        if (is_cut_off(&one, room)) {
            return true;
        }
    }
    return false;
}

/* Another attempt is worth its work with this much room. */
static uint64_t next_room(uint64_t failed_room)
{
    return failed_room + failed_room / 4;
}

struct result starved_reads_error(struct kvapp_node *node, size_t room, char *sentence, size_t size)
{
    char fits[SIZE_TEXT];
    char held[SIZE_TEXT];
    node->reads->starved.refused++;
    (void)snprintf(sentence, size,
                   "node %" PRIu64 " has %s of memory left for a reply, and its clients use %s: "
                   "read less at a time, or add memory",
                   node->config.id, number_describe_size(room, fits),
                   number_describe_size(memory_of_clients(&node->memory), held));
    TRACE(&node->trace, TRACE_WARN, "a read was refused: %s", sentence);
    return (struct result){
        .reply.status = KV_ERR_FULL, .sentence = sentence, .is_out_of_memory = true};
}

void starved_reads_add(struct kvapp_node *node, const struct request *request, struct slice command,
                       size_t room)
{
    struct starved_reads *starved = &node->reads->starved;
    const uint64_t now_us = io_now_us(node->io);
    /* A large request may itself hold the memory for which it waits. */
    const bool may_block = command.size > LARGE_REQUEST_SIZE && room <= REPLY_ROOM_MIN;
    const uint64_t wait_us = may_block ? LARGE_WAIT_US_MAX : WAIT_US_MAX;
    if ((room >= REPLY_ROOM_MIN && next_room(room) > memory_reply_room_max(&node->memory)) ||
        now_us - request->started_us >= wait_us) {
        char sentence[160];
        const struct result result = starved_reads_error(node, room, sentence, sizeof sentence);
        starved->retry_us = 0;
        memory_end_wait(&node->memory, DEMAND_OF_READ);
        request_finish(request, &result);
        return;
    }
    const struct request parked = request_park(request);
    request_queue_put(&starved->queue, &parked, command, false);
    starved->failed_room = room;
    starved->retry_us = now_us + RETRY_US;
    node->shared.has_starved_reads = true;
    memory_read_soon(&node->memory);
    memory_demand_reply_room(&node->memory, room);
}

bool starved_reads_resume(struct reads *reads)
{
    struct request request;
    struct slice command;
    if (!request_queue_peek(&reads->starved.queue, &request, &command)) {
        return false;
    }
    request_append(&reads->resumed, &request, command);
    request_queue_take(&reads->starved.queue);
    request_queue_tidy(&reads->starved.queue);
    return true;
}

void starved_reads_step(struct kvapp_node *node)
{
    const struct starved_reads *starved = &node->reads->starved;
    if (starved->queue.size > 0 && node->reads->resumed.size == 0 &&
        (memory_reply_room(&node->memory) >= next_room(starved->failed_room) ||
         io_now_us(node->io) >= starved->retry_us)) {
        node->shared.more_work = starved_reads_resume(node->reads);
        node->shared.has_starved_reads = starved->queue.size > 0;
    }
}
