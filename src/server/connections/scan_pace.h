/*
 * The pace of a scan over many keys, which runs in short steps. It gets a small share of a busy
 * server, and all of an idle one.
 */
#ifndef SERVER_CONNECTIONS_SCAN_PACE_H
#define SERVER_CONNECTIONS_SCAN_PACE_H

#include "server/connections/front.h"

enum { SCAN_PAUSE_US = 1000 };

/* Initialize it with zeros. */
struct scan_pace {
    uint64_t client_bytes; /* that the client port had received at the last step */
};

/* Call it once for each step. Returns how long to wait before the next one. */
static inline uint64_t scan_pace_pause_us(struct scan_pace *pace, const struct front *front)
{
    const bool is_idle = pace->client_bytes == front->clients->counts.received_bytes;
    pace->client_bytes = front->clients->counts.received_bytes;
    return is_idle ? 0 : SCAN_PAUSE_US;
}

#endif
