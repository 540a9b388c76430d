#include "store/users/login_throttle.h"
#include "base/fixed_text.h"

/* Copies the address without its port. */
static void copy_address(const char *peer, char ret_address[GUESSES_ADDRESS_SIZE])
{
    const char *colon = strrchr(peer, ':');
    const size_t size = colon == NULL ? strlen(peer) : (size_t)(colon - peer);
    text_copy(ret_address, GUESSES_ADDRESS_SIZE, slice_of(peer, size));
}

/* Returns the place of the address, or -1. */
static int find(const struct guesses *guesses, const char *address, uint64_t now_ms)
{
    for (int i = 0; i < GUESSES_ADDRESSES_MAX; i++) {
        const struct guesser *guesser = &guesses->addresses[i];
        if (guesser->count > 0 && now_ms - guesser->newest_ms < GUESSES_FORGET_MS &&
            strcmp(guesser->address, address) == 0) {
            return i;
        }
    }
    return -1;
}

/* Returns the place whose last wrong password is the oldest. */
static int find_oldest(const struct guesses *guesses)
{
    int oldest = 0;
    for (int i = 1; i < GUESSES_ADDRESSES_MAX; i++) {
        if (guesses->addresses[i].newest_ms < guesses->addresses[oldest].newest_ms) {
            oldest = i;
        }
    }
    return oldest;
}

unsigned guesses_add(struct guesses *guesses, const char *peer, uint64_t now_ms)
{
    char address[GUESSES_ADDRESS_SIZE];
    copy_address(peer, address);
    int place = find(guesses, address, now_ms);
    if (place < 0) {
        place = find_oldest(guesses);
        guesses->addresses[place] = (struct guesser){.count = 0};
        memcpy(guesses->addresses[place].address, address, sizeof address);
    }
    guesses->addresses[place].newest_ms = now_ms;
    return ++guesses->addresses[place].count;
}

uint64_t guesses_delay_ms(const struct guesses *guesses, const char *peer, uint64_t now_ms)
{
    char address[GUESSES_ADDRESS_SIZE];
    copy_address(peer, address);
    const int place = find(guesses, address, now_ms);
    const unsigned count = place < 0 ? 0 : guesses->addresses[place].count;
    uint64_t delay_ms = count <= GUESSES_FREE ? 0 : GUESSES_DELAY_MS;
    for (unsigned i = GUESSES_FREE + 1; i < count && delay_ms < GUESSES_DELAY_MS_MAX; i++) {
        delay_ms *= 2;
    }
    return delay_ms < GUESSES_DELAY_MS_MAX ? delay_ms : GUESSES_DELAY_MS_MAX;
}
