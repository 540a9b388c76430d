#include "tools/setup/revoked_file.h"

#include "config/program/config_save.h"
#include "tools/cert/pem_keys.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static const char heading[] = "# Revoked keys, for `kvapp restore`:";
static const char comment_prefix[] = "# revoked ";

static struct slice skip(struct slice text, size_t size)
{
    return slice_of(text.data + size, text.size - size);
}

/* Takes a line off the text, and returns it without the spaces around it. */
static struct slice take_line(struct slice *text)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    struct slice line = slice_of(text->data, end == NULL ? text->size : (size_t)(end - text->data));
    *text = skip(*text, line.size + (end != NULL));
    while (line.size > 0 && isspace(line.data[line.size - 1])) {
        line.size--;
    }
    while (line.size > 0 && isspace(line.data[0])) {
        line = skip(line, 1);
    }
    return line;
}

static bool add_key(struct slice text, struct buf *set)
{
    struct key_hash key;
    const bool is_valid = key_hash_parse(text, &key);
    if (is_valid) {
        (void)key_set_add(set, key_hash_slice(&key));
    }
    return is_valid;
}

static void put_keys(const char *prefix, struct slice keys, struct buf *out)
{
    for (size_t at = 0; at < keys.size; at += KEY_HASH_SIZE) {
        buf_print(out, "%s%s\n", prefix,
                  key_hash_text(slice_of(keys.data + at, KEY_HASH_SIZE)).text);
    }
}

/* ---- the file ---- */

static bool parse(struct revoked_file *file, struct slice text)
{
    const struct slice byte_order_mark = slice_of_string("\xef\xbb\xbf");
    text = slice_has_prefix(text, byte_order_mark) ? skip(text, byte_order_mark.size) : text;
    for (size_t number = 1; text.size > 0; number++) {
        const struct slice line = take_line(&text);
        if (line.size > 0 && line.data[0] != '#' && !add_key(line, &file->keys)) {
            (void)snprintf(file->error, sizeof file->error,
                           "%s, line %zu: expected a key of 64 hexadecimal digits, in UTF-8",
                           file->path, number);
            return false;
        }
    }
    return true;
}

bool revoked_file_open(struct revoked_file *file, const char *neighbor)
{
    char resolved[PATH_MAX];
    const char *path = realpath(neighbor, resolved) != NULL ? resolved : neighbor;
    const char *slash = strrchr(path, '/');
    struct buf text = {0};
    *file = (struct revoked_file){0};
    (void)snprintf(file->path, sizeof file->path, "%.*s" REVOKED_FILE_NAME,
                   slash == NULL ? 0 : (int)(slash + 1 - path), path);
    file->exists = pem_read_file(file->path, &text);
    const bool is_read = file->exists || errno == ENOENT;
    if (!is_read) {
        (void)snprintf(file->error, sizeof file->error, "%s cannot be read: %s", file->path,
                       strerror(errno));
    }
    const bool is_valid = is_read && parse(file, buf_slice(&text));
    buf_done(&text);
    return is_valid;
}

bool revoked_file_add(struct revoked_file *file, struct slice keys)
{
    if (!key_set_add(&file->keys, keys)) {
        return true;
    }
    struct buf text = {0};
    buf_print(&text, "# Revoked keys. After a restore, `kvapp client revoke reapply` revokes them "
                     "again.\n");
    put_keys("", buf_slice(&file->keys), &text);
    const int err = config_save_text(file->path, buf_slice(&text), file->error, sizeof file->error);
    buf_done(&text);
    return err == 0;
}

void revoked_file_done(struct revoked_file *file)
{
    buf_done(&file->keys);
}

/* ---- comments ---- */

void revoked_put_comments(struct slice keys, struct buf *out)
{
    buf_print(out, "\n%s\n", heading);
    put_keys(comment_prefix, keys, out);
}

bool revoked_read_comments(struct slice text, struct buf *set)
{
    bool has_list = false;
    while (text.size > 0) {
        const struct slice line = take_line(&text);
        has_list = has_list || slice_equal(line, slice_of_string(heading));
        if (slice_has_prefix(line, slice_of_string(comment_prefix))) {
            (void)add_key(skip(line, strlen(comment_prefix)), set);
        }
    }
    return has_list;
}
