/*
 * Prints a JSON array of objects as a text table, so a command builds its rows once for both forms
 * of output. A column is as wide as its widest cell.
 *
 * A string is printed as it is, a boolean as "yes" or "no", and null or a missing member as "-".
 */
#ifndef TOOLS_SHELL_TABLE_H
#define TOOLS_SHELL_TABLE_H

#include "base/bytes.h"

#include <jansson.h>
#include <stdio.h>

enum column_format {
    /* aligned to the left */
    COLUMN_TEXT,
    COLUMN_SLOTS, /* an array of [first, last], as "0-99,200-299" */
    /* aligned to the right */
    COLUMN_NUMBER, /* A real number below 10 has one decimal. */
    COLUMN_PERCENT,
    COLUMN_SIZE, /* bytes, as "7.4 KiB" */
};

/* A list of columns ends with a zeroed one. */
struct column {
    const char *title;
    const char *name; /* of the member of a row */
    enum column_format format;
};

/* Borrows the rows. */
void table_print(FILE *out, const struct column *columns, const json_t *rows);

/* Returns a cell for a text that is already escaped, or need not be UTF-8. Frees the text. */
json_t *table_cell(struct buf *text);

#endif
