/* Changes values in the text of a configuration file, and nothing else. */
#include "config/config_file.h"
#include "config/config_text.h"

static bool needs_quotes(struct slice value)
{
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] <= ' ' || strchr("#;\"'", value.data[i]) != NULL) {
            return true;
        }
    }
    return value.size == 0;
}

static void put_value(struct buf *out, struct slice value)
{
    const bool has_double = value.size > 0 && memchr(value.data, '"', value.size) != NULL;
    const char *quote = !needs_quotes(value) ? "" : has_double ? "'" : "\"";
    buf_append_slice(out, slice_of_string(quote));
    buf_append_slice(out, value);
    buf_append_slice(out, slice_of_string(quote));
}

static const struct config_change *find(const struct config_change *changes, size_t count,
                                        const struct option *option)
{
    for (size_t i = 0; i < count; i++) {
        if (option != NULL && changes[i].option == option) {
            return &changes[i];
        }
    }
    return NULL;
}

/* Appends the line with another value in the place of the present one and its quotes. */
static void put_changed(struct buf *out, const struct config_line *line, struct slice value)
{
    const uint8_t *from = line->value.data;
    const uint8_t *to = from + line->value.size;
    if (from[-1] == '"' || from[-1] == '\'') {
        from--;
        to++;
    }
    buf_append(out, line->whole.data, (size_t)(from - line->whole.data));
    put_value(out, value);
    buf_append(out, to, (size_t)(slice_end(line->whole) - to));
}

/* Appends the options that the file does not have, in lines that end as its others do. */
static void put_new(struct buf *out, const struct config_change *changes, size_t count,
                    const bool *was_there, const char *line_end)
{
    const bool is_complete =
        out->size == 0 || out->data[out->size - 1] == '\n' || out->data[out->size - 1] == '\r';
    const char *before = is_complete ? "" : line_end;
    for (size_t i = 0; i < count; i++) {
        if (!was_there[changes[i].option - option_table]) {
            buf_print(out, "%s%s = ", before, changes[i].option->name);
            put_value(out, changes[i].value);
            buf_append_slice(out, slice_of_string(line_end));
            before = "";
        }
    }
}

void config_edit(struct slice text, const struct config_change *changes, size_t count,
                 struct buf *out)
{
    bool was_there[OPTION_COUNT] = {false};
    const uint8_t *carriage = text.size == 0 ? NULL : memchr(text.data, '\r', text.size);
    struct config_text reader = config_text_of(text);
    struct config_line line;
    buf_append(out, text.data, (size_t)(reader.rest.data - text.data)); /* the byte order mark */
    while (config_text_next(&reader, &line)) {
        const struct option *option = line.name.size == 0 ? NULL : config_file_option(line.name);
        const struct config_change *change = find(changes, count, option);
        if (change == NULL) {
            buf_append_slice(out, line.whole);
        } else {
            was_there[option - option_table] = true;
            put_changed(out, &line, change->value);
        }
        const uint8_t *end = slice_end(line.whole);
        buf_append(out, end, (size_t)(reader.rest.data - end));
    }
    put_new(out, changes, count, was_there, carriage == NULL ? "\n" : "\r\n");
}
