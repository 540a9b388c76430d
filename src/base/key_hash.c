#include "base/key_hash.h"

#include "base/assert.h"
#include "base/number.h"

#include <stdio.h>

bool key_hash_parse(struct slice text, struct key_hash *ret_key)
{
    if (text.size != 2 * KEY_HASH_SIZE) {
        return false;
    }
    for (size_t i = 0; i < KEY_HASH_SIZE; i++) {
        const int high = number_hex_digit(text.data[2 * i]);
        const int low = number_hex_digit(text.data[2 * i + 1]);
        if (high < 0 || low < 0) {
            return false;
        }
        ret_key->bytes[i] = (uint8_t)(16 * high + low);
    }
    return true;
}

struct key_hash_text key_hash_text(struct slice key)
{
    struct key_hash_text hex;
    CHECK(key.size == KEY_HASH_SIZE);
    for (size_t i = 0; i < KEY_HASH_SIZE; i++) {
        (void)snprintf(hex.text + 2 * i, 3, "%02x", key.data[i]);
    }
    return hex;
}

/* Returns the offset of the first key that is not smaller. */
static size_t find_place(struct slice set, const uint8_t *key)
{
    size_t low = 0;
    for (size_t high = set.size / KEY_HASH_SIZE; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (memcmp(set.data + middle * KEY_HASH_SIZE, key, KEY_HASH_SIZE) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low * KEY_HASH_SIZE;
}

bool key_set_has(struct slice set, struct slice key)
{
    CHECK(key.size == KEY_HASH_SIZE);
    const size_t at = find_place(set, key.data);
    return at < set.size && memcmp(set.data + at, key.data, KEY_HASH_SIZE) == 0;
}

bool key_set_add(struct buf *set, struct slice keys)
{
    const size_t old_size = set->size;
    for (size_t from = 0;
         from + KEY_HASH_SIZE <= keys.size && set->size < (size_t)REVOKED_KEYS_MAX * KEY_HASH_SIZE;
         from += KEY_HASH_SIZE) {
        const struct slice key = slice_of(keys.data + from, KEY_HASH_SIZE);
        if (!key_set_has(buf_slice(set), key)) {
            const size_t at = find_place(buf_slice(set), key.data);
            (void)buf_extend(set, KEY_HASH_SIZE);
            memmove(set->data + at + KEY_HASH_SIZE, set->data + at, set->size - KEY_HASH_SIZE - at);
            memcpy(set->data + at, key.data, KEY_HASH_SIZE);
        }
    }
    return set->size > old_size;
}
