/* INCREX, whose row is in string_numbers.c. */
#ifndef STORE_STRINGS_INCREX_H
#define STORE_STRINGS_INCREX_H

#include "base/extended.h"
#include "store/commands/store.h"

void execute_increx(struct store *store, struct reader *arguments, struct reply *reply);

/* The work of parsing and of formatting a floating-point number. */
static inline uint64_t float_parse_work(struct slice text)
{
    return text.size > FLOAT_TEXT_SIZE_MAX ? 0 : text.size * 16;
}

static inline uint64_t float_format_work(struct extended value)
{
    const uint64_t digits = extended_digits(value);
    return digits * digits / 8;
}

#endif
