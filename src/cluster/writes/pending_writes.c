#include "cluster/writes/pending_writes.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/node.h"
#include "log/entry.h"

#include <stdlib.h>

/* How long a deposed leader may still apply committed writes and answer them. It may have lost
 * leadership because it applies nothing. */
enum { LAST_REPLIES_MS = 500 };

enum { FIRST_SIZE = 64 }; /* slots of a new ring */

void pending_writes_init(struct pending_writes *writes, uint64_t capacity)
{
    CHECK((capacity & (capacity - 1)) == 0);
    const uint64_t size = capacity < FIRST_SIZE ? capacity : FIRST_SIZE;
    *writes = (struct pending_writes){.capacity = capacity, .size = size};
    writes->ring = memory_new(size, sizeof *writes->ring);
}

void pending_writes_done(struct pending_writes *writes)
{
    free(writes->ring);
    *writes = (struct pending_writes){0};
}

static struct request *slot_of(const struct pending_writes *writes, uint64_t index)
{
    return &writes->ring[index & (writes->size - 1)];
}

static bool slot_used(const struct request *slot)
{
    return slot->caller != NULL;
}

/* Moves `oldest` past the slots that have been emptied. */
static void advance(struct pending_writes *writes)
{
    while (writes->oldest < writes->end && !slot_used(slot_of(writes, writes->oldest))) {
        writes->oldest++;
    }
}

uint64_t pending_writes_room(const struct pending_writes *writes, uint64_t next_index)
{
    if (pending_writes_empty(writes)) {
        return writes->capacity;
    }
    uint64_t span = next_index - writes->oldest;
    return span >= writes->capacity ? 0 : writes->capacity - span;
}

static void grow(struct pending_writes *writes)
{
    struct pending_writes larger = *writes;
    larger.size = 2 * writes->size;
    larger.ring = memory_new(larger.size, sizeof *larger.ring);
    for (uint64_t i = writes->oldest; i < writes->end; i++) {
        *slot_of(&larger, i) = *slot_of(writes, i);
    }
    free(writes->ring);
    *writes = larger;
}

void pending_writes_add(struct pending_writes *writes, uint64_t index,
                        const struct request *request)
{
    CHECK(slot_used(request));
    if (pending_writes_empty(writes)) {
        writes->oldest = index;
        writes->end = index;
    }
    CHECK(index >= writes->end);
    CHECK(index - writes->oldest < writes->capacity);
    while (index - writes->oldest >= writes->size) {
        grow(writes);
    }
    struct request *slot = slot_of(writes, index);
    CHECK(!slot_used(slot));
    *slot = *request;
    writes->end = index + 1;
}

bool pending_writes_take(struct pending_writes *writes, uint64_t index, struct request *ret_request)
{
    if (index < writes->oldest || index >= writes->end) {
        return false;
    }
    struct request *slot = slot_of(writes, index);
    if (!slot_used(slot)) {
        return false;
    }
    *ret_request = *slot;
    *slot = (struct request){0};
    advance(writes);
    return true;
}

/* Lowers every later deadline to `deadline_ms`. */
static void pending_writes_cap_deadlines(struct pending_writes *writes, uint64_t deadline_ms)
{
    for (uint64_t i = writes->oldest; i < writes->end; i++) {
        struct request *slot = slot_of(writes, i);
        slot->deadline_ms = slot->deadline_ms < deadline_ms ? slot->deadline_ms : deadline_ms;
    }
}

/* Makes `first` the next index that can be added. No request may wait for it or a later one. */
static void pending_writes_truncate(struct pending_writes *writes, uint64_t first)
{
    const uint64_t end = first > writes->oldest ? first : writes->oldest;
    writes->end = end < writes->end ? end : writes->end;
}

bool pending_writes_take_overdue(struct pending_writes *writes, uint64_t now_ms,
                                 struct request *ret_request)
{
    if (pending_writes_empty(writes) || slot_of(writes, writes->oldest)->deadline_ms > now_ms) {
        return false;
    }
    return pending_writes_take(writes, writes->oldest, ret_request);
}

bool pending_writes_empty(const struct pending_writes *writes)
{
    return writes->oldest == writes->end;
}

/* ---- the end of a wait ---- */

const char leadership_lost_sentence[] =
    "leadership was lost, outcome unknown: the write may or may not have taken effect";

void pending_writes_lose_leadership(struct kvapp_node *node, uint64_t first)
{
    struct pending_writes *writes = node->pending_writes;
    const uint64_t end = writes->end;
    for (uint64_t i = writes->oldest; i < end; i++) {
        struct request request = *slot_of(writes, i);
        if (!slot_used(&request) || (i < first && !request.waits_for_outcome)) {
            continue;
        }
        (void)pending_writes_take(writes, i, &request);
        if (!request.waits_for_outcome) {
            request_fail(&request, KV_ERR_OUTCOME_UNKNOWN, leadership_lost_sentence);
        } else if (MUTATION(repeat_orphans)) {
            request_fail(&request, KV_ERR_NOT_LEADER, NULL);
        } else {
            orphaned_writes_add(node, i, &request);
        }
    }
    pending_writes_truncate(writes, first);
    pending_writes_cap_deadlines(writes,
                                 state_machine_request_ms(&node->machine) + LAST_REPLIES_MS);
    /* Later reads need not see entries that may be truncated. */
    for (struct list *at = node->callers.next; at != &node->callers; at = at->next) {
        CONTAINER_OF(at, struct caller, link)->write_index = 0;
    }
}

void pending_writes_expire(struct kvapp_node *node)
{
    struct request request;
    orphaned_writes_expire(node->orphaned_writes, state_machine_request_ms(&node->machine));
    while (pending_writes_take_overdue(node->pending_writes,
                                       state_machine_request_ms(&node->machine), &request)) {
        request_fail(&request, KV_ERR_OUTCOME_UNKNOWN,
                     node->core.role != RAFT_LEADER
                         ? leadership_lost_sentence
                         : "no majority stored the write within 30 s, outcome unknown: it may or "
                           "may not have taken effect");
    }
}

/* ---- orphaned writes ---- */

struct orphaned_write {
    uint64_t index; /* of its entry */
    struct request request;
};

void orphaned_writes_add(struct kvapp_node *node, uint64_t index, const struct request *request)
{
    struct orphaned_write write = {.index = index, .request = *request};
    write.request.deadline_ms = leader_deadline_ms(node, shared_now_ms(&node->shared)) -
                                state_machine_busy_ms(&node->machine);
    if (orphaned_writes_none(node->orphaned_writes)) {
        node->orphaned_writes->skips = node->core.skip_count;
    }
    buf_append(&node->orphaned_writes->writes, &write, sizeof write);
}

static struct orphaned_write first_of(const struct orphaned_writes *orphans)
{
    struct orphaned_write first;
    memcpy(&first, orphans->writes.data + orphans->ended, sizeof first);
    return first;
}

static void remove_first(struct orphaned_writes *orphans)
{
    orphans->ended += sizeof(struct orphaned_write);
    if (orphans->ended == orphans->writes.size) {
        buf_done(&orphans->writes);
        orphans->ended = 0;
    }
}

static void end_unknown(struct orphaned_writes *orphans)
{
    const struct orphaned_write first = first_of(orphans);
    remove_first(orphans);
    request_fail(&first.request, KV_ERR_OUTCOME_UNKNOWN, leadership_lost_sentence);
}

void orphaned_writes_applied(struct kvapp_node *node, const struct entry *entry,
                             const struct reply *reply)
{
    struct orphaned_writes *orphans = node->orphaned_writes;
    while (!orphaned_writes_none(orphans)) {
        const struct orphaned_write first = first_of(orphans);
        if (orphans->skips != node->core.skip_count) {
            /* A snapshot may have replaced the write's entry. */
            end_unknown(orphans);
        } else if (first.request.term == entry->term && first.index == entry->index) {
            const struct result result = {.reply = *reply};
            remove_first(orphans);
            request_finish(&first.request, &result);
            return;
        } else if (first.request.term < entry->term) {
            remove_first(orphans);
            request_fail(&first.request, KV_ERR_NOT_LEADER, NULL);
        } else {
            return;
        }
    }
}

void orphaned_writes_expire(struct orphaned_writes *orphans, uint64_t now_ms)
{
    while (!orphaned_writes_none(orphans) && first_of(orphans).request.deadline_ms <= now_ms) {
        end_unknown(orphans);
    }
}
