#include "raft/durable.h"

#include "base/amounts.h"
#include "base/assert.h"

void durable_init(struct durable *durable, uint64_t last_index)
{
    *durable = (struct durable){.index = last_index};
}

const struct durable_waiting *durable_waiting(const struct durable *durable, size_t i)
{
    CHECK(i < durable->count);
    return &durable->ring[(durable->head + i) % DURABLE_WAITING_MAX];
}

uint64_t durable_new_ticket(struct durable *durable, uint64_t last_index, bool vote,
                            uint64_t now_ms)
{
    CHECK(durable->index <= last_index);
    durable->ticket_newest++;
    if (vote) {
        durable->ticket_vote = durable->ticket_newest;
    }
    if (durable->count < DURABLE_WAITING_MAX) {
        durable->count++;
    }
    size_t newest = (durable->head + durable->count - 1) % DURABLE_WAITING_MAX;
    durable->ring[newest] = (struct durable_waiting){
        .ticket = durable->ticket_newest, .last_index = last_index, .requested_ms = now_ms};
    return durable->ticket_newest;
}

void durable_stored(struct durable *durable, uint64_t ticket)
{
    CHECK(ticket <= durable->ticket_newest);
    if (ticket <= durable->ticket_stored) {
        return;
    }
    durable->ticket_stored = ticket;
    while (durable->count > 0 && durable->ring[durable->head].ticket <= ticket) {
        CHECK(durable->index <= durable->ring[durable->head].last_index);
        durable->index = durable->ring[durable->head].last_index;
        durable->head = (durable->head + 1) % DURABLE_WAITING_MAX;
        durable->count--;
    }
}

void durable_truncate(struct durable *durable, uint64_t from)
{
    CHECK(from > 0);
    durable->index = least(durable->index, from - 1);
    for (size_t i = 0; i < durable->count; i++) {
        struct durable_waiting *waiting = &durable->ring[(durable->head + i) % DURABLE_WAITING_MAX];
        waiting->last_index = least(waiting->last_index, from - 1);
    }
}

void durable_raise(struct durable *durable, uint64_t index)
{
    durable->index = larger(durable->index, index);
    for (size_t i = 0; i < durable->count; i++) {
        struct durable_waiting *waiting = &durable->ring[(durable->head + i) % DURABLE_WAITING_MAX];
        waiting->last_index = larger(waiting->last_index, index);
    }
}
