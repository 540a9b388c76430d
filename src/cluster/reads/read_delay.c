#include "cluster/reads/read_delay.h"

#include "base/amounts.h"

enum {
    WINDOW_US = 1000,
    UNDER_WAY_US = 1000, /* the longest wait for the end of a round */
    AFTER_US = 333,      /* the longest wait for more clients after a round */
    FEW_CLIENTS = 4,     /* So few clients are not delayed, since that slows them by 25%. */
};

static uint64_t scaled(const struct read_delay *delay, uint64_t us)
{
    return us << delay->doublings;
}

static void window_move(struct read_delay *delay, uint64_t now_us)
{
    if (now_us >= delay->window_us + scaled(delay, WINDOW_US)) {
        bool recent = now_us < delay->window_us + 2 * scaled(delay, WINDOW_US);
        delay->seen = recent ? delay->seen_now : 0;
        delay->seen_now = 0;
        delay->window_us = now_us;
        delay->window++;
    }
}

void read_delay_add_client(struct read_delay *delay, uint64_t now_us,
                           struct read_delay_client *client)
{
    window_move(delay, now_us);
    if (client->window < delay->window) {
        client->window = delay->window;
        delay->seen_now++;
    }
    if (client->round <= delay->round) {
        client->round = delay->round + 1;
        delay->ready++;
    }
}

void read_delay_batch_begun(struct read_delay *delay, uint64_t now_us)
{
    delay->under_way = true;
    delay->begun_us = now_us;
    delay->round++;
    delay->ready = 0;
    delay->until_us = 0;
}

void read_delay_batch_done(struct read_delay *delay, uint64_t now_us)
{
    if (delay->under_way) {
        delay->under_way = false;
        delay->done_us = now_us;
    }
}

size_t read_delay_missing_clients(const struct read_delay *delay)
{
    return minus(minus(delay->seen, FEW_CLIENTS) / 2, delay->ready);
}

bool read_delay_is_active(struct read_delay *delay, uint64_t now_us)
{
    window_move(delay, now_us); /* If only followers ask for the read index, no client of this
                                   server has moved the window. */
    uint64_t until_us = 0;
    if (delay->under_way) {
        until_us = delay->begun_us + scaled(delay, UNDER_WAY_US);
    } else if (read_delay_missing_clients(delay) > 0) {
        until_us = delay->done_us + scaled(delay, AFTER_US);
    }
    delay->until_us = now_us < until_us ? until_us : 0;
    return delay->until_us != 0;
}
