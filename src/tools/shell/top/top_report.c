#include "tools/shell/top/top_report.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

static void clear_table(struct top_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        buf_done(&table->rows[i].name);
    }
    table->count = 0;
}

void top_report_clear(struct top_report *report)
{
    for (size_t i = 0; i < TOP_KINDS; i++) {
        clear_table(&report->tables[i]);
    }
    report->scan = (struct top_scan){0};
    report->server_count = 0;
    report->counted = 0;
    report->witnesses = 0;
    report->reads = 0;
    report->writes = 0;
    report->keys = 0;
    report->visited = 0;
    report->omits_databases = false;
    report->omits_etcd = false;
}

void top_report_done(struct top_report *report)
{
    top_report_clear(report);
    for (size_t i = 0; i < TOP_KINDS; i++) {
        free(report->tables[i].rows);
    }
    for (size_t i = 0; i < report->total_count; i++) {
        buf_done(&report->totals[i].name);
    }
    free(report->totals);
}

/* ---- rows ---- */

/* Returns the row, which is added if it is new. */
static struct top_row *row_named(struct top_table *table, struct slice name, unsigned database,
                                 bool is_native)
{
    for (size_t i = 0; i < table->count; i++) {
        struct top_row *row = &table->rows[i];
        if (row->database == database && row->is_native == is_native &&
            slice_equal(buf_slice(&row->name), name)) {
            return row;
        }
    }
    table->rows =
        memory_make_room(table->rows, table->count, &table->capacity, sizeof table->rows[0]);
    struct top_row *row = &table->rows[table->count++];
    *row = (struct top_row){.database = database, .is_native = is_native};
    buf_append_slice(&row->name, name);
    return row;
}

static struct top_row *row_of(struct top_table *table, const struct kvapp_activity_entry *entry)
{
    return row_named(table, slice_of(entry->name, entry->name_size), entry->database,
                     entry->kind == KVAPP_ACTIVITY_NATIVE_COMMAND);
}

static void add_rates(struct top_table *table, const struct kvapp_activity_entry *entry,
                      double seconds)
{
    struct top_row *row = row_of(table, entry);
    row->numbers[0] += (double)entry->numbers[0] / seconds;
    row->numbers[1] += (double)entry->numbers[1] / seconds;
}

/* All servers have the same keys, though not at the same moment. */
static void add_sizes(struct top_table *table, const struct kvapp_activity_entry *entry)
{
    struct top_row *row = row_of(table, entry);
    if ((double)entry->numbers[0] >= row->numbers[0]) {
        row->numbers[0] = (double)entry->numbers[0];
        row->numbers[1] = (double)entry->numbers[1];
    }
}

/* ---- memory ---- */

static double share_scanned(const struct top_scan *scan)
{
    return scan->scanned >= scan->total ? 1 : (double)scan->scanned / (double)scan->total;
}

/* The sums of different servers would not add up, so the report takes those of one. */
static void add_memory(struct top_report *report, const struct kvapp_activity *activity)
{
    struct top_scan scan = {0};
    for (size_t i = 0; i < activity->count; i++) {
        const struct kvapp_activity_entry *entry = &activity->entries[i];
        if (entry->kind == KVAPP_ACTIVITY_MEMORY_SCAN) {
            scan = (struct top_scan){true, entry->numbers[0], entry->numbers[1]};
        }
    }
    if (!scan.is_known ||
        (report->scan.is_known && share_scanned(&scan) <= share_scanned(&report->scan))) {
        return;
    }
    report->scan = scan;
    clear_table(&report->tables[TOP_PREFIX_MEMORY]);
    clear_table(&report->tables[TOP_TYPE_MEMORY]);
    for (size_t i = 0; i < activity->count; i++) {
        const struct kvapp_activity_entry *entry = &activity->entries[i];
        if (entry->kind == KVAPP_ACTIVITY_PREFIX_MEMORY) {
            add_sizes(&report->tables[TOP_PREFIX_MEMORY], entry);
        } else if (entry->kind == KVAPP_ACTIVITY_TYPE_MEMORY) {
            add_sizes(&report->tables[TOP_TYPE_MEMORY], entry);
        }
    }
}

bool top_report_is_scanning(const struct top_report *report)
{
    return report->scan.scanned < report->scan.total;
}

/* ---- commands ---- */

/* Returns what the server has told of the command before; zeros if it has not. */
static struct top_total *total_of(struct top_report *report, uint64_t server,
                                  enum kvapp_activity_kind kind, struct slice name)
{
    for (size_t i = 0; i < report->total_count; i++) {
        struct top_total *total = &report->totals[i];
        if (total->server == server && total->kind == kind &&
            slice_equal(buf_slice(&total->name), name)) {
            return total;
        }
    }
    report->totals = memory_make_room(report->totals, report->total_count, &report->total_capacity,
                                      sizeof report->totals[0]);
    struct top_total *total = &report->totals[report->total_count++];
    *total = (struct top_total){.server = server, .kind = kind};
    buf_append_slice(&total->name, name);
    return total;
}

/* Returns the time since the last answer of the server, 0 if there was none from this process. */
static double take_seconds(struct top_report *report, const struct kvapp_activity *activity)
{
    /* The total without a name stands for the server, and has the time of its last answer. */
    struct top_total *last =
        total_of(report, activity->id, KVAPP_ACTIVITY_REDIS_COMMAND, slice_of(NULL, 0));
    const uint64_t last_us = last->numbers[0];
    last->numbers[0] = activity->time_us;
    return last_us == 0 || activity->time_us < last_us
               ? 0
               : (double)(activity->time_us - last_us) / 1e6;
}

/* Adds what has changed in so many seconds. CONFIG RESETSTAT lets a server begin at zero again. */
static void add_command(struct top_report *report, uint64_t server,
                        const struct kvapp_activity_entry *entry, double seconds)
{
    struct top_total *total =
        total_of(report, server, entry->kind, slice_of(entry->name, entry->name_size));
    if (seconds > 0 && entry->numbers[0] > total->numbers[0] &&
        entry->numbers[1] >= total->numbers[1]) {
        struct top_row *row = row_of(&report->tables[TOP_COMMANDS], entry);
        row->numbers[0] += (double)(entry->numbers[0] - total->numbers[0]) / seconds;
        row->numbers[1] += (double)(entry->numbers[1] - total->numbers[1]) / 1e6 / seconds;
    }
    total->numbers[0] = entry->numbers[0];
    total->numbers[1] = entry->numbers[1];
}

/* ---- answers ---- */

/* `seconds` have passed since the last answer of the server. */
static void add_entry(struct top_report *report, const struct kvapp_activity *activity,
                      const struct kvapp_activity_entry *entry, double seconds)
{
    static const enum top_kind kinds[] = {
        [KVAPP_ACTIVITY_KEY] = TOP_KEYS,
        [KVAPP_ACTIVITY_PREFIX] = TOP_PREFIXES,
        [KVAPP_ACTIVITY_CLIENT] = TOP_CLIENTS,
    };
    switch (entry->kind) {
    case KVAPP_ACTIVITY_KEY:
    case KVAPP_ACTIVITY_PREFIX:
    case KVAPP_ACTIVITY_CLIENT:
        if (activity->window_us > 0) {
            add_rates(&report->tables[kinds[entry->kind]], entry,
                      (double)activity->window_us / 1e6);
        }
        break;
    case KVAPP_ACTIVITY_REDIS_COMMAND:
    case KVAPP_ACTIVITY_NATIVE_COMMAND:
        add_command(report, activity->id, entry, seconds);
        break;
    case KVAPP_ACTIVITY_LARGE_KEY:
    case KVAPP_ACTIVITY_LARGE_ETCD_KEY:
        add_sizes(&report->tables[TOP_LARGE_KEYS], entry);
        break;
    case KVAPP_ACTIVITY_OMITTED:
        if (entry->database == KVAPP_ACTIVITY_ETCD_DATABASE) {
            report->omits_etcd = true;
        } else {
            report->omits_databases = true;
        }
        break;
    default:
        break; /* for add_memory, or of a newer server */
    }
}

void top_report_add(struct top_report *report, const struct kvapp_activity *activity)
{
    CHECK(report->server_count < MEMBERS_MAX);
    struct top_server *server = &report->servers[report->server_count++];
    (void)snprintf(server->address, sizeof server->address, "%s", activity->address);
    (void)snprintf(server->error, sizeof server->error, "%s", activity->error);
    server->status = activity->status;
    if (activity->status != 0) {
        return;
    }
    report->witnesses = activity->witnesses;
    if (activity->window_us > 0) {
        report->counted++;
        report->reads += (double)activity->reads * 1e6 / (double)activity->window_us;
        report->writes += (double)activity->writes * 1e6 / (double)activity->window_us;
    }
    report->keys = activity->keys > report->keys ? activity->keys : report->keys;
    report->visited = activity->visited > report->visited ? activity->visited : report->visited;
    add_memory(report, activity);
    const double seconds = take_seconds(report, activity);
    for (size_t i = 0; i < activity->count; i++) {
        add_entry(report, activity, &activity->entries[i], seconds);
    }
}

void top_report_merge(struct top_report *report, const struct top_report *shard)
{
    for (size_t i = 0; i < shard->server_count; i++) {
        report->servers[report->server_count++] = shard->servers[i];
    }
    report->counted += shard->counted;
    report->witnesses += shard->witnesses;
    report->reads += shard->reads;
    report->writes += shard->writes;
    report->keys += shard->keys;
    report->scan.scanned += least(shard->scan.scanned, shard->scan.total);
    report->scan.total += shard->scan.total;
    report->omits_databases |= shard->omits_databases;
    report->omits_etcd |= shard->omits_etcd;
    for (size_t kind = 0; kind < TOP_KINDS; kind++) {
        const struct top_table *table = &shard->tables[kind];
        for (size_t i = 0; i < table->count; i++) {
            const struct top_row *row = &table->rows[i];
            struct top_row *sum = row_named(&report->tables[kind], buf_slice(&row->name),
                                            row->database, row->is_native);
            sum->numbers[0] += row->numbers[0];
            /* The second number of a large key is its type. */
            sum->numbers[1] = row->numbers[1] + (kind == TOP_LARGE_KEYS ? 0 : sum->numbers[1]);
        }
    }
}

/* ---- order ---- */

static int compare_numbers(double left, double right, const struct top_row *a,
                           const struct top_row *b)
{
    return left != right ? (left < right ? 1 : -1)
                         : slice_compare(buf_slice(&a->name), buf_slice(&b->name));
}

static int by_requests(const void *a, const void *b)
{
    const struct top_row *left = a;
    const struct top_row *right = b;
    return compare_numbers(left->numbers[0] + left->numbers[1],
                           right->numbers[0] + right->numbers[1], left, right);
}

static int by_size(const void *a, const void *b)
{
    const struct top_row *left = a;
    const struct top_row *right = b;
    return compare_numbers(left->numbers[0], right->numbers[0], left, right);
}

static int by_time(const void *a, const void *b)
{
    const struct top_row *left = a;
    const struct top_row *right = b;
    return compare_numbers(left->numbers[1], right->numbers[1], left, right);
}

void top_report_sort(struct top_report *report)
{
    for (size_t i = 0; i < TOP_KINDS; i++) {
        struct top_table *table = &report->tables[i];
        if (table->count > 0) {
            qsort(table->rows, table->count, sizeof table->rows[0],
                  i == TOP_COMMANDS                    ? by_time
                  : top_kind_is_size((enum top_kind)i) ? by_size
                                                       : by_requests);
        }
    }
}
