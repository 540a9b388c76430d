#include "store/users/acl_log.h"

#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

enum { COMPARED_MAX = 10 /* the newest entries, with which a new one is compared */ };

static void free_entry(struct acl_entry *entry)
{
    buf_done(&entry->object);
    buf_done(&entry->username);
    buf_done(&entry->client);
    free(entry);
}

static bool is_same(const struct acl_entry *entry, const struct acl_event *event, uint64_t now_ms)
{
    return strcmp(entry->reason, event->reason) == 0 &&
           strcmp(entry->context, event->context) == 0 &&
           now_ms - entry->time_ms <= ACL_LOG_TOGETHER_MS &&
           slice_equal(buf_slice(&entry->object), event->object) &&
           slice_equal(buf_slice(&entry->username), event->username);
}

/* Takes an entry for the same event out of the list, or makes one. */
static struct acl_entry *take_entry(struct acl_log *log, const struct acl_event *event,
                                    uint64_t now_ms)
{
    struct acl_entry **at = &log->newest;
    for (size_t i = 0; i < COMPARED_MAX && *at != NULL; i++, at = &(*at)->older) {
        struct acl_entry *entry = *at;
        if (is_same(entry, event, now_ms)) {
            *at = entry->older;
            log->count--;
            return entry;
        }
    }
    struct acl_entry *entry = memory_new(1, sizeof *entry);
    entry->id = log->next_id++;
    entry->created_ms = now_ms;
    entry->reason = event->reason;
    entry->context = event->context;
    buf_append_slice(&entry->object, event->object);
    buf_append_slice(&entry->username, event->username);
    return entry;
}

static void drop_oldest(struct acl_log *log)
{
    struct acl_entry **at = &log->newest;
    CHECK(*at != NULL);
    while ((*at)->older != NULL) {
        at = &(*at)->older;
    }
    free_entry(*at);
    *at = NULL;
    log->count--;
}

void acl_log_add(struct acl_log *log, const struct acl_event *event, uint64_t now_ms)
{
    struct acl_entry *entry = take_entry(log, event, now_ms);
    entry->count++;
    entry->time_ms = now_ms;
    buf_set(&entry->client, event->client);
    entry->older = log->newest;
    log->newest = entry;
    log->count++;
    while (log->count > log->count_max) {
        drop_oldest(log);
    }
}

void acl_log_clear(struct acl_log *log)
{
    while (log->newest != NULL) {
        struct acl_entry *entry = log->newest;
        log->newest = entry->older;
        free_entry(entry);
    }
    log->count = 0;
}
