#include "tools/backup/s3/config_file.h"

static struct slice after(struct slice text, size_t size)
{
    return slice_of(text.data + size, text.size - size);
}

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
    *text = s3_config_trimmed(after(*text, size));
    return true;
}

static void read_section(struct s3_config_entry *entry, struct slice line)
{
    struct slice name = s3_config_trimmed(slice_of(line.data + 1, find(line, "]") - 1));
    const bool is_services = skip_word(&name, "services");
    if (!is_services) {
        (void)skip_word(&name, "profile");
    }
    *entry = (struct s3_config_entry){
        .kind = slice_of_string(is_services ? "services" : "profile"),
        .section = s3_config_unquoted(name),
    };
}

bool s3_config_file_next(struct s3_config_file *file)
{
    struct s3_config_entry *entry = &file->entry;
    while (file->text.size > 0) {
        const struct slice raw = slice_of(file->text.data, find(file->text, "\r\n"));
        file->text = after(file->text, raw.size + (raw.size < file->text.size ? 1 : 0));
        struct slice line = s3_config_trimmed(raw);
        if (line.size == 0 || line.data[0] == '#' || line.data[0] == ';') {
            continue;
        }
        if (line.data[0] == '[') {
            read_section(entry, line);
            continue;
        }
        const size_t indent = (size_t)(line.data - raw.data);
        (void)skip_word(&line, "export");
        const size_t equals = find(line, "=");
        if (equals == line.size) {
            continue;
        }
        entry->block.size = indent > file->block_indent ? entry->block.size : 0;
        entry->name = s3_config_trimmed(slice_of(line.data, equals));
        entry->value = s3_config_trimmed(after(line, equals + 1));
        if (entry->value.size > 0) {
            return true;
        }
        if (entry->block.size == 0) {
            entry->block = entry->name;
            file->block_indent = indent;
        }
    }
    return false;
}

/* ---- values ---- */

struct slice s3_config_trimmed(struct slice text)
{
    while (text.size > 0 && text.data[0] <= ' ') {
        text = after(text, 1);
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
