#include "server/connections/size_report.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum {
    /* The pause after a pass grows with the number of records. */
    PASS_PAUSE_US_PER_RECORD = 5,
    PASS_PAUSE_US_MAX = 5 * 1000 * 1000,
    /* A follower may learn of a commit only from the next heartbeat, so a restart waits for it. */
    RESTART_PAUSE_HEARTBEATS = 2,
    RESTART_PAUSE_MS_MAX = 500,
    RANKED_ENTRIES_MAX = LARGEST_KEYS_MAX, /* of each kind of keys and prefixes */
};

/* ---- entries ---- */

struct entry_list {
    struct activity_entry *at;
    size_t count;
    size_t capacity;
};

static void list_add(struct entry_list *list, const struct activity_entry *entry)
{
    list->at = memory_make_room(list->at, list->count, &list->capacity, sizeof list->at[0]);
    list->at[list->count++] = *entry;
}

static int by_kind_and_size(const void *a, const void *b)
{
    const struct activity_entry *left = a;
    const struct activity_entry *right = b;
    if (left->kind != right->kind) {
        return left->kind < right->kind ? -1 : 1;
    }
    if (left->numbers[0] != right->numbers[0]) {
        return left->numbers[0] > right->numbers[0] ? -1 : 1;
    }
    if (left->database != right->database) {
        return left->database < right->database ? -1 : 1;
    }
    return slice_compare(left->name, right->name);
}

/* Encodes the largest entries of each kind, and frees the list. Returns their number. */
static uint32_t list_finish(struct entry_list *list, struct buf *out)
{
    uint32_t count = 0;
    if (list->count > 0) {
        qsort(list->at, list->count, sizeof list->at[0], by_kind_and_size);
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct activity_entry *entry = &list->at[i];
        if (entry->kind == ACTIVITY_TYPE_MEMORY || i < RANKED_ENTRIES_MAX ||
            list->at[i - RANKED_ENTRIES_MAX].kind != entry->kind) {
            activity_entry_encode(entry, out);
            count++;
        }
    }
    free(list->at);
    return count;
}

/* Whether a longer prefix covers the same keys. The report then lists only that one. */
static bool has_equal_child(const struct breakdown *breakdown, size_t level,
                            const struct key_group *group)
{
    const struct key_group *children[LEVEL_GROUPS_MAX];
    const size_t count =
        level + 1 < BREAKDOWN_LEVELS ? breakdown_groups(breakdown, level + 1, children) : 0;
    for (size_t i = 0; i < count; i++) {
        if (children[i]->bytes == group->bytes && !children[i]->is_key &&
            slice_has_prefix(buf_slice(&children[i]->name), buf_slice(&group->name))) {
            return true;
        }
    }
    return false;
}

static uint32_t database_of(unsigned keyspace)
{
    return keyspace == KEYSPACE_ETCD ? ACTIVITY_ETCD_DATABASE : keyspace;
}

/* The entries borrow their names from the scan. */
static void list_scan(struct entry_list *list, const struct memory_scan *scan)
{
    const struct breakdown *breakdown = &scan->breakdown;
    const bool is_etcd = scan->keyspace == KEYSPACE_ETCD;
    const uint32_t database = database_of(scan->keyspace);
    for (size_t i = 0; i < breakdown->largest_keys.count; i++) {
        const struct key_group *key = &breakdown->largest_keys.at[i];
        list_add(list, &(struct activity_entry){
                           .kind = is_etcd ? ACTIVITY_LARGE_ETCD_KEY : ACTIVITY_LARGE_KEY,
                           .database = database,
                           .numbers = {key->bytes, is_etcd ? TYPE_STRING : key->type},
                           .name = buf_slice(&key->name)});
    }
    for (size_t level = 0; level < BREAKDOWN_LEVELS; level++) {
        const struct key_group *groups[LEVEL_GROUPS_MAX];
        const size_t count = breakdown_groups(breakdown, level, groups);
        for (size_t i = 0; i < count; i++) {
            if (!groups[i]->is_key && !has_equal_child(breakdown, level, groups[i])) {
                list_add(list,
                         &(struct activity_entry){.kind = ACTIVITY_PREFIX_MEMORY,
                                                  .database = database,
                                                  .numbers = {groups[i]->bytes, groups[i]->keys},
                                                  .name = buf_slice(&groups[i]->name)});
            }
        }
    }
    for (unsigned type = 0; type < BREAKDOWN_TYPES; type++) {
        const uint64_t bytes = breakdown->total.type_bytes[type];
        if (bytes > 0) {
            list_add(list,
                     &(struct activity_entry){.kind = ACTIVITY_TYPE_MEMORY,
                                              .database = database,
                                              .numbers = {bytes, breakdown->type_keys[type]},
                                              .name = slice_of_string(breakdown_type_name(type))});
        }
    }
}

/* ---- responses ---- */

static uint64_t stored_records(const struct kv *kv, unsigned keyspace)
{
    if (keyspace != KEYSPACE_ETCD) {
        return kv_database_counts(kv, keyspace).stored;
    }
    return kv_database_counts(kv, ETCD_KEYS_DATABASE).stored +
           kv_database_counts(kv, ETCD_HISTORY_DATABASE).stored;
}

/* Lists the results of a keyspace, and returns the number of records that they cover. */
static uint64_t list_keyspace(struct entry_list *list, const struct size_report *report,
                              unsigned keyspace)
{
    if (!report->results[keyspace].is_known && report->scan != NULL &&
        report->scan->keyspace == keyspace) {
        list_scan(list, report->scan);
        return report->scan->visited;
    }
    struct reader reader = reader_of(buf_slice(&report->results[keyspace].entries));
    struct activity_entry entry;
    while (activity_entry_next(&reader, &entry)) {
        list_add(list, &entry);
    }
    return report->results[keyspace].visited;
}

static void begin_scan(struct size_report *report, unsigned keyspace)
{
    report->scan = memory_scan_new(keyspace, slice_of(NULL, 0), slice_of(NULL, 0));
}

void size_report_put(struct size_report *report, uint32_t keyspaces,
                     struct activity_response *response, struct buf *entries)
{
    const struct front *front = report->front;
    struct activity_entry progress = {.kind = ACTIVITY_MEMORY_SCAN};
    struct entry_list list = {0};
    if (report->scan == NULL && io_now_us(front->io) >= report->due_us) {
        begin_scan(report, 0);
        node_wake(front->node);
    }
    for (unsigned i = 0; i < KEYSPACES; i++) {
        const uint64_t stored = stored_records(view_keys(front->node), i);
        if ((keyspaces >> i & 1) == 0) {
            if (stored > 0) {
                list_add(&list, &(struct activity_entry){.kind = ACTIVITY_OMITTED,
                                                         .database = database_of(i)});
            }
            continue;
        }
        const uint64_t visited = list_keyspace(&list, report, i);
        const bool is_complete = report->results[i].is_known || stored == 0;
        progress.numbers[0] += visited;
        progress.numbers[1] += is_complete ? visited : larger(stored, visited + 1);
        if (i != KEYSPACE_ETCD) {
            response->keys += stored;
            response->visited += visited;
        }
    }
    list_add(&list, &progress);
    response->count += list_finish(&list, entries);
}

/* ---- steps ---- */

void size_report_restart(struct size_report *report)
{
    const struct front *front = report->front;
    for (size_t i = 0; i < KEYSPACES; i++) {
        report->results[i].is_known = false;
        report->results[i].visited = 0;
        buf_clear(&report->results[i].entries);
    }
    memory_scan_free(report->scan);
    begin_scan(report, 0);
    const uint64_t pause_ms =
        RESTART_PAUSE_HEARTBEATS * (uint64_t)front->config->timing.heartbeat_ms;
    report->due_us = io_now_us(front->io) + 1000 * least(pause_ms, RESTART_PAUSE_MS_MAX);
    io_timer_set(front->io, &report->timer, report->due_us);
}

/* Keeps the results of the scan, and continues with the next keyspace. */
static void end_scan(struct size_report *report, uint64_t now_us)
{
    const unsigned keyspace = report->scan->keyspace;
    struct entry_list list = {0};
    list_scan(&list, report->scan);
    buf_clear(&report->results[keyspace].entries);
    (void)list_finish(&list, &report->results[keyspace].entries);
    report->results[keyspace].visited = report->scan->visited;
    report->results[keyspace].is_known = true;
    memory_scan_free(report->scan);
    report->scan = NULL;
    if (keyspace + 1 < KEYSPACES) {
        begin_scan(report, keyspace + 1);
        return;
    }
    uint64_t visited = 0;
    for (size_t i = 0; i < KEYSPACES; i++) {
        visited += report->results[i].visited;
    }
    report->due_us = now_us + least(visited * PASS_PAUSE_US_PER_RECORD, PASS_PAUSE_US_MAX);
}

void size_report_step(struct size_report *report)
{
    const struct front *front = report->front;
    const uint64_t now_us = io_now_us(front->io);
    if (report->scan == NULL || now_us < report->due_us) {
        return;
    }
    const struct map *map = view_map(front->node); /* NULL: a command is changing the keys */
    report->due_us =
        now_us + (map != NULL ? scan_pace_pause_us(&report->pace, front) : SCAN_PAUSE_US);
    if (map != NULL && memory_scan_step(report->scan, map)) {
        end_scan(report, now_us);
    }
    if (report->scan != NULL) {
        io_timer_set(front->io, &report->timer, report->due_us);
    }
}

static void on_timer(struct io_timer *timer)
{
    node_wake(CONTAINER_OF(timer, struct size_report, timer)->front->node);
}

void size_report_init(struct size_report *report, struct front *front)
{
    report->front = front;
    io_timer_init(&report->timer, on_timer);
}

void size_report_done(struct size_report *report)
{
    io_timer_cancel(report->front->io, &report->timer);
    memory_scan_free(report->scan);
    for (size_t i = 0; i < KEYSPACES; i++) {
        buf_done(&report->results[i].entries);
    }
}
