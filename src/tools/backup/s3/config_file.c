#include "tools/backup/s3/config_file.h"

/* Returns the position of the first of these bytes, or the size of the text. */
static size_t find(struct slice text, const char *bytes)
{
    size_t at = 0;
    while (at < text.size && (text.data[at] == 0 || strchr(bytes, text.data[at]) == NULL)) {
        at++;
    }
    return at;
}

/* Removes a leading word and the whitespace after it. Returns whether the text had both. */
static bool skip_word(struct slice *text, const char *word)
{
    const size_t size = find(*text, " \t");
    if (size == text->size || !slice_is_word(slice_of(text->data, size), word)) {
        return false;
    }
    *text = s3_config_trimmed(slice_after(*text, size));
    return true;
}

static void read_header(struct s3_config_file *file, struct slice line)
{
    const struct slice header = slice_of(line.data + 1, find(line, "]") - 1);
    struct s3_config_entry *entry = &file->entry;
    *entry =
        (struct s3_config_entry){.kind = S3_SECTION_PROFILE, .header = header, .section = header};
    if (slice_equal(header, slice_of_string("DEFAULT"))) {
        entry->kind = S3_SECTION_DEFAULTS;
        return;
    }
    if (!file->is_lenient &&
        (!file->is_config || slice_equal(header, slice_of_string("default")))) {
        return;
    }
    struct slice name = file->is_lenient ? s3_config_trimmed(header) : header;
    const bool is_services = skip_word(&name, "services");
    const bool has_kind = is_services || skip_word(&name, "profile");
    entry->section = s3_config_unquoted(name);
    const bool is_one_word = entry->section.size < name.size || find(name, " \t") == name.size;
    entry->kind = !file->is_lenient && !(has_kind && is_one_word) ? S3_SECTION_OTHER
                  : is_services                                   ? S3_SECTION_SERVICES
                                                                  : S3_SECTION_PROFILE;
}

/* Removes lines from the text until one is neither empty nor a comment. Returns that one, trimmed;
 * at the end, an empty one. */
static struct slice next_line(struct slice *text, size_t *ret_indent)
{
    while (text->size > 0) {
        const struct slice raw = slice_of(text->data, find(*text, "\r\n"));
        const struct slice line = s3_config_trimmed(raw);
        *text = slice_after(*text, raw.size + (raw.size < text->size ? 1 : 0));
        if (line.size > 0 && line.data[0] != '#' && line.data[0] != ';') {
            *ret_indent = (size_t)(line.data - raw.data);
            return line;
        }
    }
    *ret_indent = 0;
    return *text;
}

/* Extends the value over the lines that are indented further than its name. */
static void continue_value(struct s3_config_file *file, size_t name_indent)
{
    struct slice *value = &file->entry.value;
    struct slice rest = file->text;
    size_t indent;
    for (struct slice line = next_line(&rest, &indent); indent > name_indent;
         line = next_line(&rest, &indent)) {
        value->size = (size_t)(slice_end(line) - value->data);
        file->text = rest;
    }
}

bool s3_config_file_next(struct s3_config_file *file)
{
    struct s3_config_entry *entry = &file->entry;
    size_t indent;
    for (struct slice line; (line = next_line(&file->text, &indent)).size > 0;) {
        if (line.data[0] == '[') {
            read_header(file, line);
            return true;
        }
        (void)skip_word(&line, "export");
        const size_t delimiter = find(line, "=:");
        if (delimiter == line.size) {
            continue;
        }
        entry->block.size = indent > file->block_indent ? entry->block.size : 0;
        entry->name = s3_config_trimmed(slice_of(line.data, delimiter));
        entry->value = s3_config_trimmed(slice_after(line, delimiter + 1));
        if (entry->value.size > 0) {
            if (entry->block.size == 0 &&
                (!file->is_lenient || slice_is_word(entry->name, "credential_process"))) {
                continue_value(file, indent);
            }
            return true;
        }
        if (entry->block.size == 0) {
            entry->block = entry->name;
            file->block_indent = indent;
        }
    }
    return false;
}

size_t s3_config_join_lines(struct slice value, bool uncomments, struct buf *out)
{
    /* The first line is no comment, even if it begins with #. */
    struct slice line = slice_of(value.data, find(value, "\r\n"));
    value = slice_after(value, line.size);
    size_t count = 0;
    for (size_t indent; line.size > 0; line = next_line(&value, &indent)) {
        buf_print(out, "%s", count++ == 0 ? "" : " ");
        buf_append_slice(out, uncomments ? s3_config_uncommented(line) : s3_config_trimmed(line));
    }
    return count;
}

/* ---- values ---- */

struct slice s3_config_trimmed(struct slice text)
{
    while (text.size > 0 && text.data[0] <= ' ') {
        text = slice_after(text, 1);
    }
    while (text.size > 0 && text.data[text.size - 1] <= ' ') {
        text.size--;
    }
    return text;
}

static bool is_quote(uint8_t byte)
{
    return byte == '"' || byte == '\'';
}

struct slice s3_config_unquoted(struct slice text)
{
    text = s3_config_trimmed(text);
    const bool is_quoted =
        text.size >= 2 && is_quote(text.data[0]) && text.data[text.size - 1] == text.data[0];
    return is_quoted ? slice_of(text.data + 1, text.size - 2) : text;
}

struct slice s3_config_uncommented(struct slice text)
{
    uint8_t quote = 0;
    for (size_t at = 0; at < text.size; at++) {
        const uint8_t byte = text.data[at];
        if (byte == '\\' && quote != '\'') {
            at++;
        } else if (quote != 0) {
            quote = byte == quote ? 0 : quote;
        } else if (is_quote(byte)) {
            quote = byte;
        } else if ((byte == '#' || byte == ';') && at > 0 && text.data[at - 1] <= ' ') {
            text.size = at;
        }
    }
    return s3_config_trimmed(text);
}

size_t s3_config_split_command(const char *command, struct buf *out)
{
    size_t count = 0;
    const uint8_t *at = (const uint8_t *)command;
    while (*(at += strspn((const char *)at, " \t")) != 0) {
        uint8_t quote = 0;
        for (; *at != 0 && (quote != 0 || (*at != ' ' && *at != '\t')); at++) {
            const bool is_escape =
                *at == '\\' && at[1] != 0 &&
                (quote == 0 || (quote == '"' && (at[1] == '"' || at[1] == '\\')));
            if (is_escape) {
                buf_put_u8(out, *++at);
            } else if (quote == 0 ? is_quote(*at) : *at == quote) {
                quote = quote == 0 ? *at : 0;
            } else {
                buf_put_u8(out, *at);
            }
        }
        if (quote != 0) {
            return 0;
        }
        buf_put_u8(out, 0);
        count++;
    }
    return count;
}
