/*
 * Wrong passwords, counted for each address that they came from. The first ones may be mistakes.
 * After them, each answer from there takes twice as long as the one before, up to a limit. Answers
 * to other addresses do not wait.
 */
#ifndef STATE_ACCESS_LOGIN_THROTTLE_H
#define STATE_ACCESS_LOGIN_THROTTLE_H

#include "base/bytes.h"

enum {
    GUESSES_FREE = 3, /* wrong passwords that delay nothing */
    GUESSES_DELAY_MS = 50,
    GUESSES_DELAY_MS_MAX = 500,    /* short, since the right password has to wait, too */
    GUESSES_FORGET_MS = 60 * 1000, /* without another one, they are forgotten */
    GUESSES_ADDRESSES_MAX = 256,   /* another one takes the place of the oldest */
    GUESSES_ADDRESS_SIZE = 64,
};

/* Zero-initialised, there are none. */
struct guesses {
    struct guesser {
        char address[GUESSES_ADDRESS_SIZE]; /* without the port */
        uint64_t newest_ms;
        unsigned count; /* 0: the place is free */
    } addresses[GUESSES_ADDRESSES_MAX];
};

/* `peer` is an address with its port. Returns how many wrong passwords came from there lately. */
unsigned guesses_add(struct guesses *guesses, const char *peer, uint64_t now_ms);

/* Returns for how long the next answer to this address has to wait. */
uint64_t guesses_delay_ms(const struct guesses *guesses, const char *peer, uint64_t now_ms);

#endif
