/*
 * The fast path for plain commands: a GET or PUT with nothing but a short key and a value within
 * the limits. Most commands are plain. Their encoding is the usual one (command.h):
 *
 *     header u32 │ size u32, key │ only PUT: size u32, value
 */
#ifndef STORE_ENCODING_PLAIN_COMMAND_H
#define STORE_ENCODING_PLAIN_COMMAND_H

#include "base/limits.h"
#include "store/encoding/command.h"

enum {
    PLAIN_KEY_OFFSET = COMMAND_HEADER_SIZE + sizeof(uint32_t),
    PLAIN_GET = OPERATION_GET | COMMAND_KEY << 8,
    PLAIN_PUT = OPERATION_PUT | (COMMAND_KEY | COMMAND_VALUE) << 8,
};

/* Whether the key is valid at every feature level. All other keys need LEVEL_LONG_KEYS. */
static inline bool key_is_short(struct slice key)
{
    return key.size > 0 && key.size <= SHORT_KEY_SIZE_MAX;
}

static inline bool is_plain(struct slice key, struct slice value)
{
    return key_is_short(key) && value.size <= VALUE_SIZE_MAX;
}

/* As command_encode_into_batch. Returns false, and appends nothing, if the command is not plain. */
static inline bool command_encode_plain(enum operation operation, uint8_t database,
                                        struct slice key, struct slice value, struct buf *commands)
{
    const bool is_put = operation == OPERATION_PUT;
    if ((!is_put && operation != OPERATION_GET) || !is_plain(key, value) ||
        (is_put && value.size == 0)) {
        return false;
    }
    const size_t key_end = PLAIN_KEY_OFFSET + key.size;
    const size_t value_offset = key_end + sizeof(uint32_t);
    const size_t size = is_put ? value_offset + value.size : key_end;
    uint8_t *sized = buf_extend(commands, sizeof(uint32_t) + size);
    uint8_t *at = sized + sizeof(uint32_t);
    put_u32(sized, (uint32_t)size);
    put_u32(at, (is_put ? PLAIN_PUT : PLAIN_GET) | (uint32_t)database << 8 * DATABASE_OFFSET);
    put_u32(at + COMMAND_HEADER_SIZE, (uint32_t)key.size);
    memcpy(at + PLAIN_KEY_OFFSET, key.data, key.size);
    if (is_put) {
        put_u32(at + key_end, (uint32_t)value.size);
        memcpy(at + value_offset, value.data, value.size);
    }
    return true;
}

/* Returns true if the bytes are a plain command, which needs no other check. */
static inline bool command_decode_plain(struct slice bytes, struct slice *ret_key,
                                        struct slice *ret_value)
{
    if (bytes.size < PLAIN_KEY_OFFSET || bytes.data[DATABASE_OFFSET] >= DATABASES) {
        return false;
    }
    const uint32_t kind = get_u32(bytes.data) & ((1U << 8 * DATABASE_OFFSET) - 1);
    const uint64_t key_size = get_u32(bytes.data + COMMAND_HEADER_SIZE);
    const uint64_t key_end = PLAIN_KEY_OFFSET + key_size;
    const uint64_t value_offset = key_end + sizeof(uint32_t);
    if (kind == PLAIN_GET && key_end == bytes.size) {
        *ret_value = slice_of(NULL, 0);
    } else if (kind == PLAIN_PUT && value_offset <= bytes.size &&
               get_u32(bytes.data + key_end) == bytes.size - value_offset) {
        *ret_value = slice_after(bytes, value_offset);
    } else {
        return false;
    }
    *ret_key = slice_of(bytes.data + PLAIN_KEY_OFFSET, key_size);
    return is_plain(*ret_key, *ret_value);
}

#endif
