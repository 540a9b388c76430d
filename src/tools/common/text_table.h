/* A table of text, with titles and with columns as wide as their widest cell. */
#ifndef TOOLS_COMMON_TEXT_TABLE_H
#define TOOLS_COMMON_TEXT_TABLE_H

#include "base/bytes.h"

#include <stdio.h>

enum { TEXT_TABLE_COLUMNS_MAX = 12 };

struct text_table {
    size_t column_count;
    const bool *is_number; /* for each column: numbers are aligned to the right */
    int widths[TEXT_TABLE_COLUMNS_MAX];
    struct buf cells; /* row by row, each followed by a zero byte */
    size_t cell_count;
};

/* Starts a table with the titles as its first row. Borrows `is_number`. */
void text_table_init(struct text_table *table, const char *const *titles, const bool *is_number,
                     size_t column_count);

/* Adds the next cell, from left to right and row by row. */
void text_table_add(struct text_table *table, const char *text);
void text_table_add_number(struct text_table *table, uint64_t number);

/* Prints the table, and frees it. */
void text_table_print(struct text_table *table, FILE *out);

#endif
