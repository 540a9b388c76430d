#include "base/slots.h"

/* CRC-16/XMODEM has the polynomial x^16 + x^12 + x^5 + 1, and the initial value 0. */
#define FOLDED(byte) ((byte) ^ (byte) >> 4)
#define REMAINDER(byte) (uint16_t)(FOLDED(byte) << 12 ^ FOLDED(byte) << 5 ^ FOLDED(byte))
#define REMAINDERS_4(n) REMAINDER(n), REMAINDER((n) + 1), REMAINDER((n) + 2), REMAINDER((n) + 3)
#define REMAINDERS_16(n)                                                                           \
    REMAINDERS_4(n), REMAINDERS_4((n) + 4), REMAINDERS_4((n) + 8), REMAINDERS_4((n) + 12)
#define REMAINDERS_64(n)                                                                           \
    REMAINDERS_16(n), REMAINDERS_16((n) + 16), REMAINDERS_16((n) + 32), REMAINDERS_16((n) + 48)

static const uint16_t remainders[256] = {REMAINDERS_64(0), REMAINDERS_64(64), REMAINDERS_64(128),
                                         REMAINDERS_64(192)};

struct slice key_hash_tag(struct slice key)
{
    const uint8_t *open = key.size > 0 ? memchr(key.data, '{', key.size) : NULL;
    const size_t rest = open == NULL ? 0 : key.size - (size_t)(open + 1 - key.data);
    const uint8_t *close = rest > 0 ? memchr(open + 1, '}', rest) : NULL;
    return close == NULL ? slice_of(NULL, 0) : slice_of(open + 1, (size_t)(close - open - 1));
}

unsigned key_slot(struct slice key)
{
    const struct slice tag = key_hash_tag(key);
    const struct slice hashed = tag.size > 0 ? tag : key;
    unsigned crc = 0;
    for (size_t i = 0; i < hashed.size; i++) {
        crc = crc << 8 ^ remainders[(uint8_t)(crc >> 8 ^ hashed.data[i])];
    }
    return crc % SLOTS;
}
