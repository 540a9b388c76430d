/* Changes values in a configuration file, and preserves the rest of its text. */
#include "config/config_file.h"
#include "config/config_text.h"
#include "config/lookalike.h"

#include "base/assert.h"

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

bool config_edit_can_write(struct slice value)
{
    bool has_single = false;
    bool has_double = false;
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == '\n' || value.data[i] == '\r') {
            return false;
        }
        has_single |= value.data[i] == '\'';
        has_double |= value.data[i] == '"';
    }
    return !has_single || !has_double;
}

/* Returns the position of the change for this line, or `count`. */
static size_t find(const struct config_change *changes, size_t count,
                   const struct config_line *line)
{
    const struct option *option = config_file_key(line->name);
    size_t at = 0;
    while (at < count && changes[at].option != option) {
        at++;
    }
    return at;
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

/* Appends the options that the file lacks, with the file's own line endings. */
static void put_new(struct buf *out, const struct config_change *changes, size_t count,
                    const bool *was_there, const char *line_end)
{
    const bool is_complete =
        out->size == 0 || out->data[out->size - 1] == '\n' || out->data[out->size - 1] == '\r';
    const char *before = is_complete ? "" : line_end;
    for (size_t i = 0; i < count; i++) {
        if (!was_there[i] && !changes[i].removes) {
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
    bool was_there[OPTION_COUNT] = {false}; /* for each change */
    CHECK(count <= OPTION_COUNT);
    const uint8_t *carriage = text.size == 0 ? NULL : memchr(text.data, '\r', text.size);
    struct config_text reader = config_text_of(text);
    struct config_line line;
    buf_append(out, text.data, (size_t)(reader.rest.data - text.data)); /* the byte order mark */
    while (config_text_next(&reader, &line)) {
        const size_t at = line.name.size == 0 ? count : find(changes, count, &line);
        if (at < count && changes[at].removes) {
            continue;
        }
        if (at == count) {
            buf_append_slice(out, line.whole);
        } else {
            was_there[at] = true;
            put_changed(out, &line, changes[at].value);
        }
        const uint8_t *end = slice_end(line.whole);
        buf_append(out, end, (size_t)(reader.rest.data - end));
    }
    put_new(out, changes, count, was_there, carriage == NULL ? "\n" : "\r\n");
}

void config_edit_blocks(struct slice text, struct slice blocks, struct buf *out)
{
    struct config_text reader = config_text_of(text);
    struct config_line line;
    buf_append(out, text.data, (size_t)(reader.rest.data - text.data)); /* the byte order mark */
    while (config_text_next(&reader, &line)) {
        if (line.is_of_block) {
            buf_append_slice(out, blocks);
            blocks.size = 0;
        } else {
            buf_append(out, line.whole.data, (size_t)(reader.rest.data - line.whole.data));
        }
    }
}

void config_copy_blocks(struct slice text, struct buf *out)
{
    struct config_text reader = config_text_of(text);
    struct config_line line;
    while (config_text_next(&reader, &line)) {
        const struct slice trimmed = lookalike_trim(line.whole);
        if (line.is_of_block && trimmed.size > 0) {
            buf_append_slice(out, trimmed);
            buf_put_u8(out, '\n');
        }
    }
}
