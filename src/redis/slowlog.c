/*
 * An entry has the texts that SLOWLOG GET shows, each with its size: the arguments, the client's
 * address, and its name. The steps follow.
 */
#include "redis/slowlog.h"

#include "base/amounts.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/number.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ARGUMENTS_MAX = 32, /* The last one says how many more there were. */
    TEXT_SIZE_MAX = 128,
    USUAL_SIZE = 256, /* bytes of the texts of most entries */
    REUSED_SIZE_MAX = 4096,
};

struct slow_entry {
    struct slow_entry *newer;
    struct slow_entry *older;
    uint64_t id;
    const char *command;
    uint64_t time_s;
    uint64_t duration_us;
    size_t argument_count;
    struct buf texts;
};

/* ---- adding ---- */

/* Appends an argument; of a long one the first bytes and how many more there are. */
static void put_argument(struct slice argument, struct buf *out)
{
    static const char before[] = "... (";
    static const char after[] = " more bytes)";
    char digits[INTEGER_TEXT_SIZE_MAX];
    if (argument.size <= TEXT_SIZE_MAX) {
        buf_put_sized(out, argument);
        return;
    }
    /* Under overload every request is slow, so this avoids printf. */
    const char *from =
        number_write_before(digits + sizeof digits, (int64_t)(argument.size - TEXT_SIZE_MAX));
    const size_t digit_count = (size_t)(digits + sizeof digits - from);
    buf_put_u32(out, (uint32_t)(TEXT_SIZE_MAX + strlen(before) + digit_count + strlen(after)));
    buf_append(out, argument.data, TEXT_SIZE_MAX);
    buf_append(out, before, strlen(before));
    buf_append(out, from, digit_count);
    buf_append(out, after, strlen(after));
}

/* Appends the texts for a request's arguments, and returns their number. */
static size_t put_arguments(const struct slow_request *slow, struct buf *out)
{
    const struct resp_request *request = &slow->request;
    const size_t shown = request->count > ARGUMENTS_MAX ? ARGUMENTS_MAX - 1 : request->count;
    for (size_t i = 0; i < shown; i++) {
        const bool is_secret = request_secrets_have(&slow->secrets, i);
        put_argument(is_secret ? slice_of_string("(redacted)") : request->arguments[i], out);
    }
    if (shown == request->count) {
        return shown;
    }
    char text[64];
    (void)snprintf(text, sizeof text, "... (%zu more arguments)", request->count - shown);
    buf_put_sized(out, slice_of_string(text));
    return shown + 1;
}

static struct slow_entry *take_oldest(struct slowlog *slowlog)
{
    struct slow_entry *entry = slowlog->oldest;
    slowlog->oldest = entry->newer;
    if (slowlog->oldest == NULL) {
        slowlog->newest = NULL;
    } else {
        slowlog->oldest->older = NULL;
    }
    slowlog->count--;
    return entry;
}

static void remove_oldest(struct slowlog *slowlog)
{
    struct slow_entry *entry = take_oldest(slowlog);
    buf_done(&entry->texts);
    free(entry);
}

/* Adds the newest entry, and removes the oldest ones beyond `entries_max`. */
static void append(struct slowlog *slowlog, struct slow_entry *entry, size_t entries_max)
{
    entry->id = slowlog->next_id++;
    entry->newer = NULL;
    entry->older = slowlog->newest;
    if (slowlog->newest == NULL) {
        slowlog->oldest = entry;
    } else {
        slowlog->newest->newer = entry;
    }
    slowlog->newest = entry;
    slowlog->count++;
    while (slowlog->oldest != NULL && slowlog->count > entries_max) {
        remove_oldest(slowlog);
    }
}

void slowlog_add(struct slowlog *slowlog, const struct slow_request *request, size_t entries_max)
{
    const bool is_full = slowlog->oldest != NULL && slowlog->count >= entries_max;
    struct slow_entry *entry = is_full ? take_oldest(slowlog) : memory_new(1, sizeof *entry);
    buf_reset(&entry->texts, REUSED_SIZE_MAX);
    entry->command = request->command;
    entry->time_s = request->time_s;
    entry->duration_us = request->duration_us;
    (void)buf_reserve(&entry->texts, USUAL_SIZE + request->steps.size);
    entry->argument_count = put_arguments(request, &entry->texts);
    buf_put_sized(&entry->texts, slice_of_string(request->address));
    buf_put_sized(&entry->texts, request->name);
    buf_append_slice(&entry->texts, request->steps);
    append(slowlog, entry, entries_max);
}

void slowlog_move(struct slowlog *to, struct slowlog *from, size_t entries_max)
{
    while (from->oldest != NULL) {
        struct slow_entry *entry = from->oldest;
        from->oldest = entry->newer;
        append(to, entry, entries_max);
    }
    *from = (struct slowlog){0};
}

void slowlog_clear(struct slowlog *slowlog)
{
    while (slowlog->oldest != NULL) {
        remove_oldest(slowlog);
    }
}

/* ---- showing ---- */

static void put_steps(struct reader steps, const struct resp_writer *writer)
{
    size_t count = 0;
    for (struct reader counted = steps; counted.left > 0; count++) {
        (void)reader_sized(&counted);
        (void)reader_u64(&counted);
    }
    resp_array(writer, 2 * count);
    while (steps.left > 0) {
        resp_bulk(writer, reader_sized(&steps));
        resp_integer(writer, (int64_t)reader_u64(&steps));
    }
}

void slowlog_put(const struct slowlog *slowlog, size_t count, bool has_steps,
                 const struct resp_writer *writer)
{
    count = least(count, slowlog->count);
    resp_array(writer, count);
    const struct slow_entry *entry = slowlog->newest;
    for (size_t i = 0; i < count; i++, entry = entry->older) {
        struct reader texts = reader_of(buf_slice(&entry->texts));
        resp_array(writer, has_steps ? 7 : 6);
        resp_integer(writer, (int64_t)entry->id);
        resp_integer(writer, (int64_t)entry->time_s);
        resp_integer(writer, (int64_t)entry->duration_us);
        resp_array(writer, entry->argument_count);
        for (size_t n = 0; n < entry->argument_count + 2; n++) {
            resp_bulk(writer, reader_sized(&texts));
        }
        if (has_steps) {
            put_steps(texts, writer);
        }
    }
}

void slowlog_put_json(const struct slowlog *slowlog, size_t count, uint64_t now_s, struct buf *out)
{
    const struct slow_entry *entry = slowlog->newest;
    buf_put_u8(out, '[');
    for (size_t i = 0; i < count && entry != NULL; i++, entry = entry->older) {
        buf_print(out, i == 0 ? "{" : ",{");
        json_put_text(out, "command", entry->command);
        json_put_number(out, "duration_us", entry->duration_us);
        json_put_number(out, "age_seconds", minus(now_s, entry->time_s));
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}
