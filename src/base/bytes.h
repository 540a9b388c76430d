/*
 * Bytes: a borrowed slice, a growable buffer, and the little-endian writer and reader for all
 * formats of kvapp. Structs are always encoded field by field.
 */
#ifndef BASE_BYTES_H
#define BASE_BYTES_H

#include "base/assert.h"

#include <endian.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Borrowed bytes. A slice of size 0 may have any pointer. */
struct slice {
    const uint8_t *data;
    size_t size;
};

/* The two arguments that "%.*s" takes. Evaluates the slice twice. */
#define SLICE_ARGS(slice) (int)(slice).size, (const char *)(slice).data

static inline struct slice slice_of(const void *data, size_t size)
{
    return (struct slice){.data = data, .size = size};
}

static inline struct slice slice_of_string(const char *string)
{
    return slice_of(string, strlen(string));
}

/* Returns a pointer past the last byte. An empty slice may have a NULL pointer, to which C does not
 * allow adding even 0. */
static inline const uint8_t *slice_end(struct slice bytes)
{
    return bytes.size == 0 ? bytes.data : bytes.data + bytes.size;
}

/* Returns what follows the first `size` bytes, which must exist. */
static inline struct slice slice_after(struct slice bytes, size_t size)
{
    return slice_of(bytes.data + size, bytes.size - size);
}

/* Like memcpy, but also for an empty slice whose data is NULL. */
static inline void slice_copy(void *to, struct slice bytes)
{
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
}

bool slice_equal(struct slice a, struct slice b);

static inline bool slice_equal_string(struct slice bytes, const char *string)
{
    return slice_equal(bytes, slice_of_string(string));
}

/* Compares unsigned bytes lexicographically. A prefix comes before the longer slice. Returns <0, 0
 * or >0. */
int slice_compare(struct slice a, struct slice b);

/* Returns the length of the longest common prefix. */
size_t common_prefix_size(struct slice a, struct slice b);

/* Whether the bytes equal `word`, ignoring case. `word` must be in lower case. */
bool slice_is_word(struct slice bytes, const char *word);

/* Whether the bytes begin with `word`, compared as in slice_is_word. */
bool slice_starts_with_word(struct slice bytes, const char *word);

static inline bool byte_is_one_of(uint8_t byte, const char *bytes)
{
    return byte != '\0' && strchr(bytes, byte) != NULL;
}

bool slice_has_prefix(struct slice bytes, struct slice prefix);
bool slice_contains(struct slice bytes, const char *part);

/* Takes the next word from a space-separated list. Returns false at the end. */
bool slice_next_word(const char **text, struct slice *ret_word);

/* The same for a list in a slice, which keeps the rest. At the end, the word is empty. */
bool slice_take_word(struct slice *text, struct slice *ret_word);

/* Returns the index of the word that the bytes equal, ignoring case, or else `count`. */
size_t slice_find_word(struct slice bytes, const char *const words[], size_t count);

/* Whether the bytes equal a word in the space-separated list `words`, ignoring case. */
bool slice_is_one_of(struct slice bytes, const char *words);

/* The position of the first byte that is not zero; bytes.size when all are. */
size_t slice_first_nonzero(struct slice bytes);

static inline void put_u16(uint8_t *at, uint16_t value)
{
    value = htole16(value);
    memcpy(at, &value, sizeof value);
}

static inline void put_u32(uint8_t *at, uint32_t value)
{
    value = htole32(value);
    memcpy(at, &value, sizeof value);
}

static inline void put_u64(uint8_t *at, uint64_t value)
{
    value = htole64(value);
    memcpy(at, &value, sizeof value);
}

static inline uint16_t get_u16(const uint8_t *at)
{
    uint16_t value;
    memcpy(&value, at, sizeof value);
    return le16toh(value);
}

static inline uint32_t get_u32(const uint8_t *at)
{
    uint32_t value;
    memcpy(&value, at, sizeof value);
    return le32toh(value);
}

static inline uint64_t get_u64(const uint8_t *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof value);
    return le64toh(value);
}

/* A growable buffer. A zeroed struct is an empty buffer that owns no memory. The capacity doubles
 * when it is exhausted. Running out of memory aborts the process. Owners bound the size of their
 * buffers, so this indicates a bug or a machine that is out of memory. */
struct buf {
    uint8_t *data;
    size_t size;
    size_t capacity;
};

void buf_done(struct buf *buf);

static inline void buf_clear(struct buf *buf)
{
    buf->size = 0;
}

/* Replaces `to` with `from`, which becomes empty. Copies no bytes. */
static inline void buf_move(struct buf *to, struct buf *from)
{
    buf_done(to);
    *to = *from;
    *from = (struct buf){0};
}

/* Frees the memory of an empty buffer if its capacity exceeds `kept_max`. */
static inline void buf_shrink(struct buf *buf, size_t kept_max)
{
    if (buf->size == 0 && buf->capacity > kept_max) {
        buf_done(buf);
    }
}

/* Empties the buffer, and frees its memory if that exceeds `kept_max` bytes. */
static inline void buf_reset(struct buf *buf, size_t kept_max)
{
    buf_clear(buf);
    buf_shrink(buf, kept_max);
}

/* Makes room for `size` more bytes and returns where to write them. The buffer's size stays the
 * same. */
uint8_t *buf_reserve(struct buf *buf, size_t size);

/* Appends `size` uninitialised bytes and returns their address, which is valid until the buffer
 * grows. */
static inline uint8_t *buf_extend(struct buf *buf, size_t size)
{
    const bool has_room = size < buf->capacity - buf->size; /* never if `data` is NULL */
    uint8_t *at = has_room ? buf->data + buf->size : buf_reserve(buf, size);
    buf->size += size;
    return at;
}

static inline void buf_append(struct buf *buf, const void *data, size_t size)
{
    if (size > 0) {
        memcpy(buf_extend(buf, size), data, size);
    }
}

static inline void buf_append_slice(struct buf *buf, struct slice bytes)
{
    buf_append(buf, bytes.data, bytes.size);
}

/* Replaces the contents. `bytes` must not point into the buffer. */
static inline void buf_set(struct buf *buf, struct slice bytes)
{
    buf_clear(buf);
    buf_append_slice(buf, bytes);
}

/* Sets the buffer to the first key after all that have this prefix. If there is none, empties it
 * and returns false. */
bool buf_set_prefix_end(struct buf *buf, struct slice prefix);

static inline void buf_put_u8(struct buf *buf, uint8_t value)
{
    *buf_extend(buf, 1) = value;
}

static inline void buf_put_u16(struct buf *buf, uint16_t value)
{
    put_u16(buf_extend(buf, 2), value);
}

static inline void buf_put_u32(struct buf *buf, uint32_t value)
{
    put_u32(buf_extend(buf, 4), value);
}

static inline void buf_put_u64(struct buf *buf, uint64_t value)
{
    put_u64(buf_extend(buf, 8), value);
}

/* Appends the size as u32 and then the bytes, as reader_sized reads them. */
static inline void buf_put_sized(struct buf *buf, struct slice bytes)
{
    CHECK(bytes.size <= UINT32_MAX);
    buf_put_u32(buf, (uint32_t)bytes.size);
    buf_append_slice(buf, bytes);
}

/* Appends formatted text, as printf does, without a NUL. */
void buf_print(struct buf *buf, const char *format, ...) __attribute__((format(printf, 2, 3)));
void buf_vprint(struct buf *buf, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));
/* Removes `size` bytes from the front. */
void buf_consume(struct buf *buf, size_t size);

static inline struct slice buf_slice(const struct buf *buf)
{
    return slice_of(buf->data, buf->size);
}

/* Reads fields from the front of a slice. The first read past the end sets `failed`, and from then
 * on every read returns zeros. So a decoder reads all its fields and checks `failed` once at the
 * end. */
struct reader {
    const uint8_t *at;
    size_t left;
    bool failed;
};

static inline struct reader reader_of(struct slice bytes)
{
    return (struct reader){.at = bytes.data, .left = bytes.size, .failed = false};
}

/* Returns the next `size` bytes, borrowed from the slice. */
static inline struct slice reader_bytes(struct reader *reader, size_t size)
{
    if (reader->failed || reader->left < size) {
        reader->failed = true;
        return slice_of(reader->at, 0);
    }
    const struct slice bytes = slice_of(reader->at, size);
    if (size > 0) {
        reader->at += size;
    }
    reader->left -= size;
    return bytes;
}

static inline uint8_t reader_u8(struct reader *reader)
{
    const struct slice bytes = reader_bytes(reader, 1);
    return reader->failed ? 0 : *bytes.data;
}

static inline uint16_t reader_u16(struct reader *reader)
{
    const struct slice bytes = reader_bytes(reader, 2);
    return reader->failed ? 0 : get_u16(bytes.data);
}

static inline uint32_t reader_u32(struct reader *reader)
{
    const struct slice bytes = reader_bytes(reader, 4);
    return reader->failed ? 0 : get_u32(bytes.data);
}

static inline uint64_t reader_u64(struct reader *reader)
{
    const struct slice bytes = reader_bytes(reader, 8);
    return reader->failed ? 0 : get_u64(bytes.data);
}

/* Returns the number of remaining size-prefixed fields (see reader_sized); 0 if the bytes are
 * malformed. */
size_t reader_count_sized(struct reader reader);

/* Takes the next sized string only if it equals `word`, compared as in slice_is_word. */
bool reader_take_word(struct reader *reader, const char *word);
/* Reads a u32 size and returns that many bytes, borrowed from the slice. */
static inline struct slice reader_sized(struct reader *reader)
{
    const bool has_size = !reader->failed && reader->left >= sizeof(uint32_t);
    const size_t size = has_size ? get_u32(reader->at) : 0;
    if (!has_size || size > reader->left - sizeof(uint32_t)) {
        reader->failed = true;
        return slice_of(reader->at, 0);
    }
    const struct slice bytes = slice_of(reader->at + sizeof(uint32_t), size);
    reader->at += sizeof(uint32_t) + size;
    reader->left -= sizeof(uint32_t) + size;
    return bytes;
}

/* Whether all reads succeeded and consumed every byte. */
static inline bool reader_finished(const struct reader *reader)
{
    return !reader->failed && reader->left == 0;
}

#endif
