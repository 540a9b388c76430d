/* Identifies the key of a certificate: the SHA-256 of its public key. */
#ifndef BASE_KEY_HASH_H
#define BASE_KEY_HASH_H

#include "base/bytes.h"
#include "base/limits.h"

struct key_hash {
    uint8_t bytes[KEY_HASH_SIZE];
};

struct key_hash_text {
    char text[2 * KEY_HASH_SIZE + 1];
};

static inline struct slice key_hash_slice(const struct key_hash *key)
{
    return slice_of(key->bytes, sizeof key->bytes);
}

/* Parses 64 hexadecimal digits, in either case. */
bool key_hash_parse(struct slice text, struct key_hash *ret_key);
struct key_hash_text key_hash_text(struct slice key);

/* A set of keys is a buffer with the keys in ascending order. */

bool key_set_has(struct slice set, struct slice key);
/* Adds the keys, which may be in any order, up to REVOKED_KEYS_MAX. Returns whether one was new. */
bool key_set_add(struct buf *set, struct slice keys);

#endif
