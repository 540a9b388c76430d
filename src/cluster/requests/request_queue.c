#include "cluster/requests/request_queue.h"

#include "base/assert.h"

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
