/* Writes strings into arrays of a fixed size. A string that does not fit is truncated. */
#ifndef BASE_FIXED_TEXT_H
#define BASE_FIXED_TEXT_H

#include "base/bytes.h"

#include <stdio.h>

/*
 * Formats the reason for a failure as snprintf does, and evaluates to `result`:
 *
 *     return EXPLAINED(KV_ERR_INVALID, error, error_size, "%s is not a number", text);
 *
 * It is a macro because compilers and analyzers do not look into variadic functions. They would
 * assume that the caller may succeed without setting its outputs.
 */
#define EXPLAINED(result, text, size, ...) ((void)snprintf(text, size, __VA_ARGS__), (result))

/* Copies the bytes, and appends a NUL. `size` must not be 0. */
static inline void text_copy(char *text, size_t size, struct slice bytes)
{
    const size_t copied = bytes.size < size ? bytes.size : size - 1;
    if (copied > 0) {
        memcpy(text, bytes.data, copied);
    }
    text[copied] = '\0';
}

/* Like text_copy, but replaces every byte that is not printable ASCII with '?'. */
static inline void text_copy_printable(char *text, size_t size, struct slice bytes)
{
    const size_t copied = bytes.size < size ? bytes.size : size - 1;
    for (size_t i = 0; i < copied; i++) {
        text[i] = (char)(bytes.data[i] >= ' ' && bytes.data[i] <= '~' ? bytes.data[i] : '?');
    }
    text[copied] = '\0';
}

#endif
