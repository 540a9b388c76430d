#include "cluster/waits/served_waits.h"

#include "base/memory.h"

#include <stdlib.h>

enum { RING_SIZE = 16384 };

void served_waits_add(struct served_waits *served, uint64_t id, uint64_t index)
{
    if (served->ring == NULL) {
        served->ring = memory_new(RING_SIZE, sizeof *served->ring);
    }
    struct served_wait *place = &served->ring[served->next];
    if (served->count == RING_SIZE) {
        served->from = place->index;
    } else {
        served->count++;
    }
    *place = (struct served_wait){.id = id, .index = index};
    served->next = (served->next + 1) % RING_SIZE;
}

bool served_waits_has(const struct served_waits *served, uint64_t id, uint64_t applied)
{
    /* The newest ones come first. */
    for (size_t i = 1; i <= served->count; i++) {
        const struct served_wait *wait = &served->ring[(served->next + RING_SIZE - i) % RING_SIZE];
        if (wait->index <= applied) {
            return false;
        }
        if (wait->id == id) {
            return true;
        }
    }
    return false;
}

void served_waits_reset(struct served_waits *served, uint64_t from)
{
    served->count = 0;
    served->from = from;
}

void served_waits_done(struct served_waits *served)
{
    free(served->ring);
}
