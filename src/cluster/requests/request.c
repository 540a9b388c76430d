#include "cluster/requests/request.h"

#include "base/assert.h"
#include "cluster/memory/entry_budget.h"
#include "cluster/memory/key_uses.h"
#include "cluster/node.h"
#include "store/executor/executor.h"

#include <stdio.h>
#include <stdlib.h>

void caller_init(struct caller *caller, struct kvapp_node *node, request_done *on_done)
{
    *caller = (struct caller){.node = node, .on_done = on_done};
    list_init(&caller->link);
    list_push(&node->callers, &caller->link);
}

void caller_done(struct caller *caller)
{
    CHECK(caller->held.size == 0);
    list_remove(&caller->link);
    buf_done(&caller->held);
    buf_done(&caller->missed_keys);
}

void caller_count(struct caller *caller, size_t size)
{
    CHECK(caller->node->shared.waiting_bytes >= caller->counted_size);
    caller->node->shared.waiting_bytes += size - caller->counted_size;
    caller->counted_size = size;
}

void request_accept(const struct request *request)
{
    request->caller->node->shared.waiting_bytes += request_cost(request);
}

void request_release(const struct request *request)
{
    size_t *waiting_bytes = &request->caller->node->shared.waiting_bytes;
    CHECK(*waiting_bytes >= request_cost(request));
    *waiting_bytes -= request_cost(request);
}

struct request request_park(const struct request *request)
{
    struct request parked = *request;
    request_release(request);
    parked.is_parked = true;
    caller_count(request->caller, 0);
    request->caller->is_parked = true;
    return parked;
}

void request_finish(const struct request *request, const struct result *result)
{
    char sentence[ENTRY_BUDGET_SENTENCE_SIZE];
    struct result explained;
    if (result->reply.status != 0 && reply_lacks_memory(&result->reply)) {
        explained = entry_budget_exceeded(request->caller->node, &result->reply, sentence);
        result = &explained;
    }
    request_release(request);
    if (request->caller->missed_keys.size > 0) {
        key_uses_note_missed(request->caller, request->is_read && result->reply.status == 0);
    }
    struct buf *prepared = request->prepared;
    const size_t size = prepared != NULL ? prepared->size : result->reply.data.size;
    if (!request->is_read && size > LARGE_REPLY_SIZE) {
        memory_note_large_reply(&request->caller->node->memory, size);
    }
    if (prepared == NULL) {
        request->caller->on_done(request->caller, request, result);
        return;
    }
    struct result full = *result;
    full.reply.data = result->reply.status == 0 ? buf_slice(prepared) : slice_of(NULL, 0);
    request->caller->on_done(request->caller, request, &full);
    buf_done(prepared);
    free(prepared);
}

const char *result_sentence(const struct result *result, char ret_text[OUT_OF_MEMORY_SIZE])
{
    if (!result->is_out_of_memory) {
        return result->sentence;
    }
    (void)snprintf(ret_text, OUT_OF_MEMORY_SIZE,
                   "command not allowed when used memory > 'maxmemory'. %s", result->sentence);
    return ret_text;
}

void request_fail(const struct request *request, int err, const char *sentence)
{
    const struct result result = {
        .reply.status = err,
        .sentence = sentence == NULL ? kvapp_err_sentence(err) : sentence,
    };
    request_finish(request, &result);
}

void request_note(const struct request *request, enum step_kind kind, uint64_t server)
{
    if (request->timeline != NULL) {
        timeline_add(request->timeline, kind, server, io_now_us(request->caller->node->io));
    }
}

void request_append(struct buf *records, const struct request *request, struct slice command)
{
    CHECK(request->size == command.size);
    buf_append(records, request, sizeof *request);
    buf_append_slice(records, command);
}

bool request_next(struct reader *records, struct request *ret_request, struct slice *ret_command)
{
    if (records->left == 0) {
        return false;
    }
    const struct slice request = reader_bytes(records, sizeof *ret_request);
    CHECK(!records->failed);
    memcpy(ret_request, request.data, sizeof *ret_request);
    *ret_command = reader_bytes(records, ret_request->size);
    CHECK(!records->failed);
    return true;
}

void request_fail_all(const struct buf *records, int err)
{
    struct reader reader = reader_of(buf_slice(records));
    struct request request;
    struct slice command;
    while (request_next(&reader, &request, &command)) {
        request_fail(&request, err, NULL);
    }
}

/* ---- queues ---- */

struct record {
    struct request request;
    const uint8_t *kept; /* the bytes of the command, which the caller keeps; NULL: they follow */
};

static struct record first_record(const struct request_queue *queue)
{
    struct record record;
    memcpy(&record, queue->records.data + queue->first, sizeof record);
    return record;
}

void request_queue_put(struct request_queue *queue, const struct request *request,
                       struct slice command, bool is_kept)
{
    const struct record record = {.request = *request, .kept = is_kept ? command.data : NULL};
    CHECK(request->size == command.size);
    buf_append(&queue->records, &record, sizeof record);
    if (!is_kept) {
        buf_append_slice(&queue->records, command);
    }
    queue->size += sizeof record + command.size;
}

bool request_queue_peek(const struct request_queue *queue, struct request *ret_request,
                        struct slice *ret_command)
{
    if (queue->size == 0) {
        return false;
    }
    const struct record record = first_record(queue);
    const uint8_t *behind = queue->records.data + queue->first + sizeof record;
    *ret_request = record.request;
    *ret_command = slice_of(record.kept != NULL ? record.kept : behind, record.request.size);
    return true;
}

void request_queue_take(struct request_queue *queue)
{
    const struct record record = first_record(queue);
    queue->first += sizeof record + (record.kept != NULL ? 0 : record.request.size);
    queue->size -= sizeof record + record.request.size;
}

void request_queue_tidy(struct request_queue *queue)
{
    if (queue->first == queue->records.size) {
        buf_clear(&queue->records);
        queue->first = 0;
        buf_shrink(&queue->records, 1024 * 1024);
    } else if (queue->first > queue->records.size / 2) {
        buf_consume(&queue->records, queue->first);
        queue->first = 0;
    }
}
