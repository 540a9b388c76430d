/*
 * Throttles failed logins per client address. The first few failures may be typos and cause no
 * delay. Each further failure doubles the delay of replies to that address, up to a limit. Other
 * addresses are not affected.
 */
#ifndef STORE_USERS_LOGIN_THROTTLE_H
#define STORE_USERS_LOGIN_THROTTLE_H

#include "base/bytes.h"

enum {
    GUESSES_FREE = 3, /* failures that cause no delay */
    GUESSES_DELAY_MS = 50,
    GUESSES_DELAY_MS_MAX = 500,    /* short, since valid logins are delayed too */
    GUESSES_FORGET_MS = 60 * 1000, /* failures expire this long after the last one */
    GUESSES_ADDRESSES_MAX = 256,   /* a new address replaces the oldest */
    GUESSES_ADDRESS_SIZE = 64,
};

/* A zeroed struct has no failures recorded. */
struct guesses {
    struct guesser {
        char address[GUESSES_ADDRESS_SIZE]; /* without the port */
        uint64_t newest_ms;
        unsigned count; /* 0: the slot is free */
    } addresses[GUESSES_ADDRESSES_MAX];
};

/* Records a failed login from `peer` (address and port). Returns that address's recent failures. */
unsigned guesses_add(struct guesses *guesses, const char *peer, uint64_t now_ms);

/* Returns how long the next reply to this address must be delayed. */
uint64_t guesses_delay_ms(const struct guesses *guesses, const char *peer, uint64_t now_ms);

#endif
