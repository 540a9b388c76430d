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

/* Where the options go that a section lacks. */
struct insertion {
    size_t after_line; /* 0: before the first line; SIZE_MAX: at the end of the file */
    bool needs_header;
    bool is_present[OPTION_COUNT]; /* for each change */
};

/* New lines follow the section's last option, and a new section the file's last option. */
static struct insertion find_insertion(struct slice text, unsigned shard,
                                       const struct config_change *changes, size_t count)
{
    struct insertion insertion = {.needs_header = shard != CONFIG_COMMON};
    struct config_text reader = config_text_of(text);
    struct config_line line;
    unsigned section = CONFIG_COMMON;
    while (config_text_next(&reader, &line)) {
        section = line.is_header ? line.shard : section;
        insertion.needs_header = insertion.needs_header && section != shard;
        if ((line.is_header || line.name.size > 0) &&
            (section == shard || insertion.needs_header)) {
            insertion.after_line = line.number;
        }
        const size_t at = line.name.size == 0 ? count : find(changes, count, &line);
        if (section == shard && at < count) {
            insertion.is_present[at] = true;
        }
    }
    if (section == CONFIG_COMMON && shard == CONFIG_COMMON) {
        insertion.after_line = SIZE_MAX;
    }
    return insertion;
}

/* Appends the options that the section lacks, with the file's own line endings. */
static void put_new(struct buf *out, unsigned shard, const struct config_change *changes,
                    size_t count, const struct insertion *insertion, const char *line_end)
{
    const bool is_complete = insertion->after_line == 0 || out->size == 0 ||
                             out->data[out->size - 1] == '\n' || out->data[out->size - 1] == '\r';
    const char *before = is_complete ? "" : line_end;
    if (insertion->needs_header) {
        buf_print(out, "%s%s[shard %u]%s", before, line_end, shard, line_end);
        before = "";
    }
    for (size_t i = 0; i < count; i++) {
        if (!insertion->is_present[i] && !changes[i].removes) {
            buf_print(out, "%s%s = ", before, changes[i].option->name);
            put_value(out, changes[i].value);
            buf_append_slice(out, slice_of_string(line_end));
            before = "";
        }
    }
}

void config_edit_section(struct slice text, unsigned shard, const struct config_change *changes,
                         size_t count, struct buf *out)
{
    CHECK(count <= OPTION_COUNT);
    const struct insertion insertion = find_insertion(text, shard, changes, count);
    const char *line_end =
        text.size > 0 && memchr(text.data, '\r', text.size) != NULL ? "\r\n" : "\n";
    struct config_text reader = config_text_of(text);
    struct config_line line;
    unsigned section = CONFIG_COMMON;
    buf_append(out, text.data, (size_t)(reader.rest.data - text.data)); /* the byte order mark */
    for (;;) {
        if (reader.line_number == insertion.after_line) {
            put_new(out, shard, changes, count, &insertion, line_end);
        }
        if (!config_text_next(&reader, &line)) {
            break;
        }
        section = line.is_header ? line.shard : section;
        const size_t at =
            line.name.size == 0 || section != shard ? count : find(changes, count, &line);
        if (at < count && changes[at].removes) {
            continue;
        }
        if (at == count) {
            buf_append_slice(out, line.whole);
        } else {
            put_changed(out, &line, changes[at].value);
        }
        const uint8_t *end = slice_end(line.whole);
        buf_append(out, end, (size_t)(reader.rest.data - end));
    }
    if (insertion.after_line == SIZE_MAX) {
        put_new(out, shard, changes, count, &insertion, line_end);
    }
}

void config_edit(struct slice text, const struct config_change *changes, size_t count,
                 struct buf *out)
{
    config_edit_section(text, CONFIG_COMMON, changes, count, out);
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
