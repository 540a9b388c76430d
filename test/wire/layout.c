#include "layout.h"

#include "messages.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NAME_SIZE = 32, TYPE_SIZE = 128, NUMBERS_MAX = 32 };

/* The last value of each field that was a number: counts and conditions refer to them. */
struct numbers {
    struct {
        char name[NAME_SIZE];
        uint64_t value;
    } at[NUMBERS_MAX];
    size_t count;
};

struct decoder {
    const char *document;
    struct numbers numbers;
    struct buf *out;
};

static void remember(struct numbers *numbers, const char *name, uint64_t value)
{
    size_t i = 0;
    while (i < numbers->count && strcmp(numbers->at[i].name, name) != 0) {
        i++;
    }
    assert_true(i < NUMBERS_MAX);
    snprintf(numbers->at[i].name, NAME_SIZE, "%s", name);
    numbers->at[i].value = value;
    numbers->count += i == numbers->count;
}

static uint64_t recall(const struct numbers *numbers, const char *name)
{
    for (size_t i = 0; i < numbers->count; i++) {
        if (strcmp(numbers->at[i].name, name) == 0) {
            return numbers->at[i].value;
        }
    }
    fail_msg("no number %s was before", name);
    return 0;
}

/* ---- the document ---- */

/* The first row of a table. */
static const char *find_table(const char *document, const char *name)
{
    char head[TYPE_SIZE];
    snprintf(head, sizeof head, "\n| %s | type |", name);
    const char *at = strstr(document, head);
    if (at == NULL) {
        fail_msg("the document has no table %s", name);
        return "";
    }
    for (int lines = 0; lines < 3; lines++) {
        at = strchr(at, '\n') + 1;
    }
    return at;
}

/* Splits `text` at `mark`; returns what is behind it, or NULL. */
static char *cut(char *text, const char *mark)
{
    char *at = strstr(text, mark);
    if (at == NULL) {
        return NULL;
    }
    *at = '\0';
    return at + strlen(mark);
}

/* ---- values ---- */

static void decode_table(struct decoder *decoder, const char *name, struct reader *reader);

/* `flags`: "1 joint, 2 lost)". */
static void put_flags(struct decoder *decoder, char *flags, uint64_t value)
{
    uint64_t known = 0;
    for (char *flag = flags; flag != NULL;) {
        char *next = cut(flag, ", ");
        char name[NAME_SIZE];
        unsigned bit = 0;
        assert_int_equal(sscanf(flag, "%u %31[a-z_]", &bit, name), 2);
        text_put_number(decoder->out, name, (value & bit) != 0);
        known |= bit;
        flag = next;
    }
    assert_int_equal(value & ~known, 0);
}

/* Returns false if `type` is no number. */
static bool decode_number(struct decoder *decoder, const char *name, const char *type, char *flags,
                          struct reader *reader)
{
    if ((type[0] != 'u' && type[0] != 'i') || !isdigit((unsigned char)type[1])) {
        return false;
    }
    unsigned bits = (unsigned)strtoul(type + 1, NULL, 10);
    uint64_t value = 0;
    for (unsigned at = 0; at < bits; at += 8) {
        value |= (uint64_t)reader_u8(reader) << at;
    }
    remember(&decoder->numbers, name, value);
    if (flags != NULL) {
        put_flags(decoder, flags, value);
    } else if (type[0] == 'i') {
        int64_t extended = bits == 32 ? (int32_t)(uint32_t)value : (int64_t)value;
        text_put_signed(decoder->out, name, extended);
    } else {
        text_put_number(decoder->out, name, value);
    }
    return true;
}

static void decode_value(struct decoder *decoder, const char *name, const char *type, char *flags,
                         struct reader *reader)
{
    if (strcmp(type, "zero") == 0) {
        assert_int_equal(reader_u8(reader), 0);
    } else if (strcmp(type, "bytes") == 0) {
        text_put_bytes(decoder->out, name, reader_bytes(reader, reader->left));
    } else if (strcmp(type, "sized") == 0) {
        text_put_bytes(decoder->out, name, reader_sized(reader));
    } else if (strncmp(type, "sized ", 6) == 0) {
        struct reader inner = reader_of(reader_sized(reader));
        decode_table(decoder, type + 6, &inner);
        assert_true(reader_finished(&inner));
    } else if (!decode_number(decoder, name, type, flags, reader)) {
        decode_table(decoder, type, reader);
    }
}

/* ---- fields ---- */

static bool condition_holds(const struct decoder *decoder, const char *condition,
                            const struct reader *reader)
{
    if (strcmp(condition, "present") == 0) {
        return reader->left > 0;
    }
    char name[NAME_SIZE];
    int operand = 0;
    if (sscanf(condition, "%31[a-z_] is %i", name, &operand) == 2) {
        return recall(&decoder->numbers, name) == (unsigned)operand;
    }
    assert_int_equal(sscanf(condition, "%31[a-z_] & %i", name, &operand), 2);
    return (recall(&decoder->numbers, name) & (unsigned)operand) != 0;
}

static void decode_field(struct decoder *decoder, const char *name, char *type,
                         struct reader *reader)
{
    const char *condition = cut(type, ", if ");
    char *flags = cut(type, " (");
    const char *times = cut(type, " × ");
    if (condition != NULL && !condition_holds(decoder, condition, reader)) {
        return;
    }
    uint64_t count = 1;
    if (times != NULL) {
        count = isdigit((unsigned char)times[0]) ? strtoul(times, NULL, 10)
                                                 : recall(&decoder->numbers, times);
    }
    for (uint64_t i = 0; i < count && !reader->failed; i++) {
        decode_value(decoder, name, type, flags, reader);
    }
}

static void decode_table(struct decoder *decoder, const char *name, struct reader *reader)
{
    for (const char *row = find_table(decoder->document, name); row[0] == '|';
         row = strchr(row, '\n') + 1) {
        char field[NAME_SIZE];
        char type[TYPE_SIZE];
        if (sscanf(row, "| %31[a-z_] | %127[^|]", field, type) != 2) {
            fail_msg("table %s has the row %.60s", name, row);
            return;
        }
        type[strlen(type) - 1] = '\0'; /* the blank before the next column */
        decode_field(decoder, field, type, reader);
    }
}

void layout_text(const char *document, const char *name, struct slice bytes, struct buf *out)
{
    struct decoder decoder = {.document = document, .out = out};
    struct reader reader = reader_of(bytes);
    decode_table(&decoder, name, &reader);
    if (!reader_finished(&reader)) {
        fail_msg("table %s does not describe a whole message; %zu bytes are left", name,
                 reader.left);
    }
}
