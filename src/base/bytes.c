#include "base/bytes.h"

#include "base/amounts.h"
#include "base/compare.h"
#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { TEXT_GUESS = 256 }; /* bytes reserved for a text; a longer one is formatted twice */
enum { DOUBLED_SIZE_MAX = 2 * 1024 * 1024 };

bool slice_equal(struct slice a, struct slice b)
{
    return a.size == b.size && compare_bytes(a.data, b.data, a.size) == 0;
}

int slice_compare(struct slice a, struct slice b)
{
    return slice_compare_inline(a, b);
}

size_t common_prefix_size(struct slice a, struct slice b)
{
    size_t limit = a.size < b.size ? a.size : b.size;
    enum { BLOCK = 1024 };
    size_t size = 0;
    while (limit - size >= BLOCK && memcmp(a.data + size, b.data + size, BLOCK) == 0) {
        size += BLOCK;
    }
    while (limit - size >= 8 && get_u64(a.data + size) == get_u64(b.data + size)) {
        size += 8;
    }
    while (size < limit && a.data[size] == b.data[size]) {
        size++;
    }
    return size;
}

bool slice_is_word(struct slice bytes, const char *word)
{
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t letter = bytes.data[i];
        letter = letter >= 'A' && letter <= 'Z' ? (uint8_t)(letter + ('a' - 'A')) : letter;
        if (word[i] == '\0' || letter != (uint8_t)word[i]) {
            return false;
        }
    }
    return word[bytes.size] == '\0';
}

bool slice_starts_with_word(struct slice bytes, const char *word)
{
    const size_t size = strlen(word);
    return size <= bytes.size && slice_is_word(slice_of(bytes.data, size), word);
}

bool slice_next_word(const char **text, struct slice *ret_word)
{
    const char *begin = *text + strspn(*text, " ");
    const size_t size = strcspn(begin, " ");
    *text = begin + size;
    *ret_word = slice_of(begin, size);
    return size > 0;
}

bool slice_take_word(struct slice *text, struct slice *ret_word)
{
    size_t begin = 0;
    while (begin < text->size && text->data[begin] == ' ') {
        begin++;
    }
    size_t end = begin;
    while (end < text->size && text->data[end] != ' ') {
        end++;
    }
    *ret_word = slice_of(text->data + begin, end - begin);
    *text = slice_after(*text, end);
    return end > begin;
}

size_t slice_find_word(struct slice bytes, const char *const words[], size_t count)
{
    size_t index = 0;
    while (index < count && !slice_is_word(bytes, words[index])) {
        index++;
    }
    return index;
}

bool slice_is_one_of(struct slice bytes, const char *words)
{
    for (struct slice word; slice_next_word(&words, &word);) {
        if (word.size == bytes.size &&
            strncasecmp((const char *)word.data, (const char *)bytes.data, word.size) == 0) {
            return true;
        }
    }
    return false;
}

bool slice_contains(struct slice bytes, const char *part)
{
    return bytes.size > 0 && memmem(bytes.data, bytes.size, part, strlen(part)) != NULL;
}

bool slice_has_prefix(struct slice bytes, struct slice prefix)
{
    return bytes.size >= prefix.size &&
           (prefix.size == 0 || memcmp(bytes.data, prefix.data, prefix.size) == 0);
}

bool buf_set_prefix_end(struct buf *buf, struct slice prefix)
{
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == UINT8_MAX) {
        prefix.size--;
    }
    buf_set(buf, prefix);
    if (buf->size > 0) {
        buf->data[buf->size - 1]++;
    }
    return buf->size > 0;
}

size_t slice_first_nonzero(struct slice bytes)
{
    size_t at = 0;
    /* Nearly always all are zero. */
    if (bytes.size > 0 && bytes.data[0] == 0 &&
        memcmp(bytes.data, bytes.data + 1, bytes.size - 1) == 0) {
        return bytes.size;
    }
    while (at < bytes.size && bytes.data[at] == 0) {
        at++;
    }
    return at;
}

void buf_done(struct buf *buf)
{
    free(buf->data);
    *buf = (struct buf){0};
}

/* A large buffer grows in smaller steps, because `ulimit` also counts its unused part. */
static size_t next_capacity(size_t capacity, size_t needed)
{
    if (needed > DOUBLED_SIZE_MAX) {
        return larger(needed + needed / 64, capacity + capacity / 4);
    }
    capacity = capacity == 0 ? 64 : capacity;
    while (capacity < needed) {
        capacity *= 2;
    }
    return capacity;
}

uint8_t *buf_reserve(struct buf *buf, size_t size)
{
    CHECK(size <= SIZE_MAX / 4);
    CHECK(buf->size <= SIZE_MAX / 4);
    size_t needed = buf->size + size;
    if (needed > buf->capacity || buf->data == NULL) {
        const size_t capacity = next_capacity(buf->capacity, needed);
        buf->data = memory_resize(buf->data, buf->capacity, capacity);
        buf->capacity = capacity;
    }
    return buf->data + buf->size;
}

void buf_vprint(struct buf *buf, const char *format, va_list arguments)
{
    size_t room = TEXT_GUESS;
    for (;;) {
        va_list copy;
        va_copy(copy, arguments);
        int size = vsnprintf((char *)buf_reserve(buf, room), room, format, copy);
        va_end(copy);
        CHECK(size >= 0);
        if ((size_t)size < room) {
            (void)buf_extend(buf, (size_t)size);
            return;
        }
        room = (size_t)size + 1;
    }
}

void buf_print(struct buf *buf, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    buf_vprint(buf, format, arguments);
    va_end(arguments);
}

void buf_consume(struct buf *buf, size_t size)
{
    CHECK(size <= buf->size);
    buf->size -= size;
    if (buf->size > 0 && size > 0) {
        memmove(buf->data, buf->data + size, buf->size);
    }
}

size_t reader_count_sized(struct reader reader)
{
    size_t count = 0;
    for (; reader.left > 0 && !reader.failed; count++) {
        (void)reader_sized(&reader);
    }
    return reader.failed ? 0 : count;
}

bool reader_take_word(struct reader *reader, const char *word)
{
    struct reader ahead = *reader;
    if (!slice_is_word(reader_sized(&ahead), word)) {
        return false;
    }
    *reader = ahead;
    return true;
}
