#include "tools/common/text_table.h"

#include "base/assert.h"

void text_table_init(struct text_table *table, const char *const *titles, const bool *is_number,
                     size_t column_count)
{
    CHECK(column_count <= TEXT_TABLE_COLUMNS_MAX);
    *table = (struct text_table){.column_count = column_count, .is_number = is_number};
    for (size_t column = 0; column < column_count; column++) {
        text_table_add(table, titles[column]);
    }
}

void text_table_add(struct text_table *table, const char *text)
{
    const size_t size = strlen(text);
    int *width = &table->widths[table->cell_count % table->column_count];
    *width = (int)size > *width ? (int)size : *width;
    buf_append(&table->cells, text, size + 1);
    table->cell_count++;
}

void text_table_add_number(struct text_table *table, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    text_table_add(table, text);
}

void text_table_print(struct text_table *table, FILE *out)
{
    const char *cell = (const char *)table->cells.data;
    for (size_t i = 0; i < table->cell_count; i++) {
        const size_t column = i % table->column_count;
        const bool is_last = column + 1 == table->column_count;
        int width = table->is_number[column] ? table->widths[column] : -table->widths[column];
        if (is_last && !table->is_number[column]) {
            width = 0; /* no spaces at the end of the line */
        }
        (void)fprintf(out, "%*s%s", width, cell, is_last ? "\n" : "  ");
        cell += strlen(cell) + 1;
    }
    buf_done(&table->cells);
}
