#include "client/requests.h"

#include "base/memory.h"
#include "store/encoding/command_row.h"

#include <stdlib.h>

enum { CHUNK_COUNT = 64 };

struct requests_chunk {
    struct requests_chunk *next;
    struct pending_request at[CHUNK_COUNT];
};

STATIC_CHECK(IN_FLIGHT_MAX <= UINT16_MAX, "a slot's number fits the stack of free slots");

void requests_init(struct requests *requests)
{
    *requests = (struct requests){.free_slot_count = IN_FLIGHT_MAX};
    list_init(&requests->free);
    list_init(&requests->all);
    for (size_t route = 0; route < ROUTES; route++) {
        list_init(&requests->unsent[route]);
        list_init(&requests->to_retry[route]);
    }
    requests->slots = memory_new(IN_FLIGHT_MAX, sizeof *requests->slots);
    requests->free_slots = memory_new(IN_FLIGHT_MAX, sizeof *requests->free_slots);
    for (size_t i = 0; i < IN_FLIGHT_MAX; i++) {
        requests->free_slots[i] = (uint16_t)(IN_FLIGHT_MAX - 1 - i); /* low slots first */
    }
}

void requests_done(struct requests *requests)
{
    CHECK(list_empty(&requests->all));
    while (requests->chunks != NULL) {
        struct requests_chunk *chunk = requests->chunks;
        requests->chunks = chunk->next;
        free(chunk);
    }
    free(requests->slots);
    free(requests->free_slots);
}

static void grow(struct requests *requests)
{
    struct requests_chunk *chunk = memory_new(1, sizeof *chunk);
    chunk->next = requests->chunks;
    requests->chunks = chunk;
    for (size_t i = 0; i < CHUNK_COUNT; i++) {
        list_init(&chunk->at[i].all_link);
        list_init(&chunk->at[i].queue_link);
        list_push(&requests->free, &chunk->at[i].queue_link);
    }
}

struct pending_request *requests_add(struct requests *requests, const struct command *command,
                                     enum kvapp_reads reads, request_done_fn done, void *context)
{
    if (list_empty(&requests->free)) {
        grow(requests);
    }
    struct pending_request *pending =
        CONTAINER_OF(list_pop(&requests->free), struct pending_request, queue_link);
    requests->last_number++;
    *pending = (struct pending_request){
        .number = requests->last_number,
        .route = reads == KVAPP_READS_LINEARIZABLE || reads == KVAPP_READS_STALE ? ROUTE_ANY
                                                                                 : ROUTE_LEADER,
        .reads = reads,
        .command = *command,
        .done = done,
        .context = context,
    };
    list_init(&pending->all_link);
    list_init(&pending->queue_link);
    session_write_init(&pending->write);
    list_push(&requests->all, &pending->all_link);
    list_push(&requests->unsent[pending->route], &pending->queue_link);
    return pending;
}

static void leave_slot(struct requests *requests, struct pending_request *pending)
{
    if (pending->request_id == 0) {
        return;
    }
    uint16_t slot = (uint16_t)(pending->request_id % IN_FLIGHT_MAX);
    CHECK(requests->slots[slot] == pending);
    CHECK(requests->free_slot_count < IN_FLIGHT_MAX);
    requests->slots[slot] = NULL;
    requests->free_slots[requests->free_slot_count] = slot;
    requests->free_slot_count++;
    pending->request_id = 0;
    pending->sent_to = NULL;
}

void requests_remove(struct requests *requests, struct pending_request *pending)
{
    leave_slot(requests, pending);
    session_release(&pending->write);
    list_remove(&pending->all_link);
    list_remove(&pending->queue_link);
    list_push(requests->free.next,
              &pending->queue_link); /* in front, because its memory is still in the cache */
}

struct pending_request *requests_next(const struct requests *requests, enum route_kind route)
{
    const struct list *queue = list_empty(&requests->to_retry[route]) ? &requests->unsent[route]
                                                                      : &requests->to_retry[route];
    return list_empty(queue) ? NULL : CONTAINER_OF(queue->next, struct pending_request, queue_link);
}

struct pending_request *requests_oldest(const struct requests *requests)
{
    return list_empty(&requests->all)
               ? NULL
               : CONTAINER_OF(requests->all.next, struct pending_request, all_link);
}

void requests_mark_sent(struct requests *requests, struct pending_request *pending,
                        struct endpoint *to, struct list *sent)
{
    CHECK(requests_has_slot(requests));
    CHECK(pending->request_id == 0);
    requests->free_slot_count--;
    uint16_t slot = requests->free_slots[requests->free_slot_count];
    CHECK(requests->slots[slot] == NULL);
    requests->slots[slot] = pending;
    requests->send_count++;
    pending->request_id = requests->send_count * IN_FLIGHT_MAX + slot;
    pending->sent_to = to;
    list_remove(&pending->queue_link);
    list_push(sent, &pending->queue_link);
}

void requests_sort_into(struct list *list, struct pending_request *pending)
{
    list_remove(&pending->queue_link);
    /* Requests mostly return in order, so the search from the end is short. */
    struct list *before = list->prev;
    while (before != list &&
           CONTAINER_OF(before, struct pending_request, queue_link)->number > pending->number) {
        before = before->prev;
    }
    list_push(before->next, &pending->queue_link); /* inserts the request right behind `before` */
}

void requests_requeue(struct requests *requests, struct pending_request *pending)
{
    CHECK(pending->request_id != 0);
    leave_slot(requests, pending);
    requests_sort_into(&requests->to_retry[pending->route], pending);
}

struct pending_request *requests_find(const struct requests *requests, uint64_t request_id)
{
    struct pending_request *pending = requests->slots[request_id % IN_FLIGHT_MAX];
    return pending != NULL && pending->request_id == request_id ? pending : NULL;
}

bool request_is_write(const struct pending_request *pending)
{
    if (pending->admin != NULL) {
        const enum admin_verb verb = pending->admin->verb;
        return verb == ADMIN_TRANSFER || (verb == ADMIN_CHANGE && !pending->admin->dry_run);
    }
    if (pending->config != NULL) {
        return pending->config->verb != CONFIG_LIST_ALL;
    }
    if (pending->command.session != 0) {
        return false;
    }
    /* A part of an upload names its offset, so it can be applied twice. */
    const unsigned operation = pending->command.operation;
    return operation < OPERATIONS && (operation_parts[operation].optional & COMMAND_SESSION) != 0 &&
           (operation_row(operation)->traits & CHANGES_UPLOAD) == 0;
}
