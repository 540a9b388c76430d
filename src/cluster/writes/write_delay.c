/*
 * Reasons for the design that write_delay.h describes:
 *
 * Two alternating half-size batches are no faster, because the cost of a batch does not shrink with
 * its size. Nor is sending a batch only to as many followers as a quorum needs, because two racing
 * followers reply sooner. Delaying the leader's own disk write would make each commit wait for the
 * slower follower.
 */
#include "cluster/writes/write_delay.h"

#include "base/amounts.h"

enum {
    RETURN_US =
        24, /* between two clients that return, since they get their replies one after the other */
    MISSES_MAX = 7, /* the highest value of `misses`: then 64 batches do not wait */
};

static uint64_t scaled(const struct write_delay *delay, uint64_t us)
{
    return us << delay->doublings;
}

size_t write_delay_missing_clients(const struct write_delay *delay)
{
    size_t missing = delay->last + delay->earlier;
    size_t room = delay->next < ENOUGH ? ENOUGH - delay->next : 0;
    return missing < room ? missing : room;
}

void write_delay_add_client(struct write_delay *delay, uint64_t *client_batch)
{
    if (*client_batch > delay->batch) {
        return; /* The client was already counted for the next batch. */
    }
    if (*client_batch != 0 && *client_batch >= delay->last_from) {
        delay->last--;
    } else if (*client_batch != 0 && *client_batch >= delay->earlier_from) {
        delay->earlier--;
    }
    *client_batch = delay->batch + 1;
    delay->next++;
}

void write_delay_batch_begun(struct write_delay *delay, uint64_t now_us)
{
    if (delay->waited && write_delay_missing_clients(delay) == 0) {
        delay->misses -= delay->misses > 0 ? 1 : 0;
    } else if (delay->waited && now_us >= delay->due_us) {
        delay->skip = 1U << delay->misses;
        delay->misses += delay->misses + 1 < MISSES_MAX ? 1 : 0;
    }
    delay->waited = false;
    delay->expects_clients = false;
    delay->until_us = 0;
    delay->batch++;
    if (!delay->under_way) {
        delay->earlier_from = delay->last_from;
        delay->last_from = delay->batch;
        delay->earlier = delay->last;
        delay->last = 0;
    }
    delay->last += delay->next;
    delay->next = 0;
    delay->under_way = true;
    delay->begun_us = now_us;
}

void write_delay_batch_done(struct write_delay *delay, uint64_t now_us)
{
    if (!delay->under_way) {
        return;
    }
    delay->under_way = false;
    if (delay->skip > 0) {
        delay->skip--;
        return;
    }
    const uint64_t wait_us = least(now_us - delay->begun_us, scaled(delay, BATCH_WAIT_US)) +
                             scaled(delay, RETURN_US) * write_delay_missing_clients(delay);
    delay->expects_clients = true;
    delay->due_us = now_us + least(wait_us, scaled(delay, RETURN_WAIT_US));
}

bool write_delay_is_active(struct write_delay *delay, uint64_t now_us)
{
    uint64_t until_us = 0;
    if (delay->under_way) {
        until_us = delay->begun_us + scaled(delay, BATCH_WAIT_US);
    } else if (delay->expects_clients && write_delay_missing_clients(delay) > 0) {
        until_us = delay->due_us;
    }
    delay->until_us = now_us < until_us ? until_us : 0;
    if (delay->until_us != 0 && !delay->under_way) {
        delay->waited = true;
    }
    return delay->until_us != 0;
}
