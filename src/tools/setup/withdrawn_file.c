#include "tools/setup/withdrawn_file.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/number.h"
#include "config/program/config_save.h"
#include "tools/cert/pem_keys.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    FORMER_MAX = 64,                /* for each user; the time covers older changes */
    COMMENTS_SIZE_MAX = 200 * 1024, /* A server's file also needs room for the revoked keys. */
};

static const char heading[] = "# Changed and deleted users, for `kvapp restore`:";
static const char comment_prefix[] = "# withdrawn ";

/* Takes the text up to the separator off `text`. */
static struct slice take(struct slice *text, char separator)
{
    const uint8_t *end = text->size == 0 ? NULL : memchr(text->data, separator, text->size);
    const struct slice part =
        slice_of(text->data, end == NULL ? text->size : (size_t)(end - text->data));
    *text = end == NULL ? slice_of(NULL, 0) : slice_of(end + 1, text->size - part.size - 1);
    return part;
}

static struct slice take_line(struct slice *text)
{
    struct slice line = take(text, '\n');
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    return line;
}

/* ---- a user ---- */

static bool is_password(struct slice rule)
{
    return slice_has_prefix(rule, slice_of_string("#")) || slice_is_word(rule, "nopass");
}

static bool has_rule(struct slice rules, struct slice rule)
{
    while (rules.size > 0) {
        if (slice_equal(take(&rules, ' '), rule)) {
            return true;
        }
    }
    return false;
}

static bool is_former(const struct changed_user *user, struct slice text)
{
    const uint64_t hash = hash_bytes(text.data, text.size);
    for (struct reader former = reader_of(buf_slice(&user->former)); former.left > 0;) {
        if (reader_u64(&former) == hash) {
            return true;
        }
    }
    return false;
}

static void add_former(struct changed_user *user, struct slice text)
{
    if (!is_former(user, text)) {
        buf_put_u64(&user->former, hash_bytes(text.data, text.size));
    }
    if (user->former.size > FORMER_MAX * sizeof(uint64_t)) {
        buf_consume(&user->former, sizeof(uint64_t));
    }
}

bool changed_user_outdates(const struct changed_user *user, struct slice rules, uint64_t time_ms)
{
    const struct slice newest = buf_slice(&user->rules);
    if (slice_equal(rules, newest)) {
        return false;
    }
    bool is_older = time_ms == 0 ? is_former(user, rules) : time_ms < user->time_ms;
    while (rules.size > 0 && !is_older) {
        const struct slice rule = take(&rules, ' ');
        is_older = is_password(rule) && is_former(user, rule) && !has_rule(newest, rule);
    }
    return is_older;
}

static struct changed_user *find_user(const struct withdrawn_file *file, struct slice name)
{
    for (size_t i = 0; i < file->count; i++) {
        if (slice_equal(buf_slice(&file->users[i].name), name)) {
            return &file->users[i];
        }
    }
    return NULL;
}

static struct changed_user *add_user(struct withdrawn_file *file, struct slice name)
{
    file->users = memory_grow(file->users, (file->count + 1) * sizeof *file->users);
    struct changed_user *user = &file->users[file->count++];
    *user = (struct changed_user){0};
    buf_append_slice(&user->name, name);
    return user;
}

bool withdrawn_file_note(struct withdrawn_file *file, struct slice name, struct slice before,
                         struct slice after, uint64_t time_ms)
{
    struct changed_user *user = find_user(file, name);
    if (slice_equal(before, after) || (before.size == 0 && user == NULL)) {
        return false;
    }
    user = user != NULL ? user : add_user(file, name);
    add_former(user, before);
    while (before.size > 0) {
        const struct slice rule = take(&before, ' ');
        if (is_password(rule) && !has_rule(after, rule)) {
            add_former(user, rule);
        }
    }
    user->time_ms = time_ms;
    buf_clear(&user->rules);
    buf_append_slice(&user->rules, after);
    return true;
}

/* ---- lines ---- */

static void put_lines(const struct withdrawn_file *file, const char *prefix, struct buf *out)
{
    for (const struct changed_user *user = file->users;
         user != NULL && user < file->users + file->count; user++) {
        buf_print(out, "%s%" PRIu64 " %.*s", prefix, user->time_ms,
                  SLICE_ARGS(buf_slice(&user->name)));
        char joint = ' ';
        for (struct reader former = reader_of(buf_slice(&user->former)); former.left > 0;) {
            buf_print(out, "%c%" PRIu64, joint, reader_u64(&former));
            joint = ',';
        }
        if (user->rules.size > 0) {
            buf_print(out, " %.*s", SLICE_ARGS(buf_slice(&user->rules)));
        }
        buf_put_u8(out, '\n');
    }
}

static bool parse_line(struct withdrawn_file *file, struct slice line)
{
    uint64_t time_ms = 0;
    const bool has_time = number_parse_digits(take(&line, ' '), &time_ms);
    const struct slice name = take(&line, ' ');
    struct slice former = take(&line, ' ');
    if (!has_time || name.size == 0 || former.size == 0) {
        return false;
    }
    struct changed_user *user = find_user(file, name);
    if (user != NULL && user->time_ms >= time_ms) {
        return true;
    }
    user = user != NULL ? user : add_user(file, name);
    user->time_ms = time_ms;
    buf_clear(&user->former);
    buf_clear(&user->rules);
    buf_append_slice(&user->rules, line);
    while (former.size > 0) {
        uint64_t hash = 0;
        if (!number_parse_digits(take(&former, ','), &hash)) {
            return false;
        }
        buf_put_u64(&user->former, hash);
    }
    return true;
}

/* Reads the lines that begin with `prefix`, and are no comments after it. */
static bool parse(struct withdrawn_file *file, struct slice text, const char *prefix,
                  const char *path)
{
    for (size_t number = 1; text.size > 0; number++) {
        const struct slice line = take_line(&text);
        const size_t skipped = strlen(prefix);
        file->exists = file->exists || slice_equal(line, slice_of_string(heading));
        if (line.size > skipped && slice_has_prefix(line, slice_of_string(prefix)) &&
            line.data[skipped] != '#' &&
            !parse_line(file, slice_of(line.data + skipped, line.size - skipped))) {
            (void)snprintf(file->error, sizeof file->error,
                           "%s, line %zu: expected a time, a user's name, hashes and rules", path,
                           number);
            return false;
        }
    }
    return true;
}

void withdrawn_put_comments(const struct withdrawn_file *file, struct buf *out)
{
    const size_t size_before = out->size;
    buf_print(out, "\n%s\n", heading);
    put_lines(file, comment_prefix, out);
    out->size = out->size - size_before <= COMMENTS_SIZE_MAX ? out->size : size_before;
}

bool withdrawn_read_comments(struct withdrawn_file *file, struct slice text, const char *path)
{
    const uint8_t *list =
        text.size == 0 ? NULL : memmem(text.data, text.size, heading, strlen(heading));
    return list == NULL || parse(file, text, comment_prefix, path);
}

/* ---- the file ---- */

bool withdrawn_file_open(struct withdrawn_file *file, const char *neighbor)
{
    char resolved[PATH_MAX];
    char path[PATH_MAX];
    neighbor = realpath(neighbor, resolved) != NULL ? resolved : neighbor;
    const char *slash = strrchr(neighbor, '/');
    struct buf text = {0};
    (void)snprintf(path, sizeof path, "%.*s" WITHDRAWN_FILE_NAME,
                   slash == NULL ? 0 : (int)(slash + 1 - neighbor), neighbor);
    *file = (struct withdrawn_file){.exists = pem_read_file(path, &text)};
    const bool is_read = file->exists || errno == ENOENT;
    if (!is_read) {
        (void)snprintf(file->error, sizeof file->error, "%s cannot be read: %s", path,
                       strerror(errno));
    }
    memcpy(file->path, path, sizeof path);
    const bool is_valid = is_read && parse(file, buf_slice(&text), "", path);
    buf_done(&text);
    return is_valid;
}

bool withdrawn_file_save(struct withdrawn_file *file)
{
    struct buf text = {0};
    buf_print(&text, "%s\n", heading);
    put_lines(file, "", &text);
    const int err = config_save_text(file->path, buf_slice(&text), file->error, sizeof file->error);
    buf_done(&text);
    return err == 0;
}

void withdrawn_file_done(struct withdrawn_file *file)
{
    for (size_t i = 0; i < file->count; i++) {
        buf_done(&file->users[i].name);
        buf_done(&file->users[i].former);
        buf_done(&file->users[i].rules);
    }
    free(file->users);
}
