#include "tools/shell/table.h"

#include "base/amounts.h"
#include "tools/shell/status/overview.h"

#include <inttypes.h>

enum { COLUMNS_MAX = 12 };

json_t *table_cell(struct buf *text)
{
    json_t *cell = json_stringn_nocheck(text->size == 0 ? "" : (char *)text->data, text->size);
    buf_done(text);
    return cell;
}

static uint64_t integer_at(const json_t *array, size_t index)
{
    return (uint64_t)json_integer_value(json_array_get(array, index));
}

static void put_value(const json_t *value, enum column_format format, struct buf *out)
{
    const char *unit = format == COLUMN_PERCENT ? "%" : "";
    const uint64_t integer = (uint64_t)json_integer_value(value);
    const double real = json_real_value(value);
    char size[SIZE_TEXT];
    if (json_is_string(value)) {
        buf_print(out, "%s", json_string_value(value));
    } else if (json_is_boolean(value)) {
        buf_print(out, "%s", json_is_true(value) ? "yes" : "no");
    } else if (json_is_real(value)) {
        buf_print(out, "%.*f%s", real > 0 && real < 10 ? 1 : 0, real, unit);
    } else if (json_is_integer(value) && format == COLUMN_SIZE) {
        buf_print(out, "%s", overview_describe_size(integer, size));
    } else if (json_is_integer(value)) {
        buf_print(out, "%" PRIu64 "%s", integer, unit);
    } else if (format == COLUMN_SLOTS && json_array_size(value) > 0) {
        for (size_t i = 0; i < json_array_size(value); i++) {
            const json_t *range = json_array_get(value, i);
            buf_print(out, "%s%" PRIu64 "-%" PRIu64, i == 0 ? "" : ",", integer_at(range, 0),
                      integer_at(range, 1));
        }
    } else {
        buf_print(out, "-");
    }
}

/* Line 0 has the titles. The result is valid until `scratch` changes. */
static struct slice cell_at(const struct column *column, const json_t *rows, size_t line,
                            struct buf *scratch)
{
    if (line == 0) {
        return slice_of_string(column->title);
    }
    buf_clear(scratch);
    put_value(json_object_get(json_array_get(rows, line - 1), column->name), column->format,
              scratch);
    return buf_slice(scratch);
}

void table_print(FILE *out, const struct column *columns, const json_t *rows)
{
    size_t widths[COLUMNS_MAX] = {0};
    struct buf scratch = {0};
    for (size_t i = 0; columns[i].title != NULL; i++) {
        CHECK(i < COLUMNS_MAX);
        for (size_t line = 0; line <= json_array_size(rows); line++) {
            widths[i] = larger(widths[i], cell_at(&columns[i], rows, line, &scratch).size);
        }
    }
    for (size_t line = 0; line <= json_array_size(rows); line++) {
        for (size_t i = 0; columns[i].title != NULL; i++) {
            const struct slice cell = cell_at(&columns[i], rows, line, &scratch);
            const bool is_last = columns[i + 1].title == NULL;
            const int width = columns[i].format >= COLUMN_NUMBER ? (int)widths[i]
                              : is_last                          ? 0 /* no trailing spaces */
                                                                 : -(int)widths[i];
            (void)fprintf(out, "%*.*s%s", width, SLICE_ARGS(cell), is_last ? "\n" : "  ");
        }
    }
    buf_done(&scratch);
}
