/*
 * The client activity of all servers in about the last second: the servers' replies, merged into
 * one table for each kind of entry.
 */
#ifndef TOOLS_SHELL_TOP_TOP_REPORT_H
#define TOOLS_SHELL_TOP_TOP_REPORT_H

#include "base/bytes.h"
#include "base/limits.h"
#include "kvapp/client.h"
#include "tools/shell/output.h"
#include "tools/shell/status/overview.h"

enum top_kind {
    TOP_KEYS,
    TOP_PREFIXES,
    TOP_CLIENTS,
    TOP_LARGE_KEYS,
    TOP_PREFIX_MEMORY,
    TOP_COMMANDS,
    TOP_TYPE_MEMORY, /* In text, this is a line instead of a table. */
    TOP_KINDS,
};

static inline bool top_kind_is_size(enum top_kind kind)
{
    return kind == TOP_LARGE_KEYS || kind == TOP_PREFIX_MEMORY || kind == TOP_TYPE_MEMORY;
}

struct top_row {
    struct buf name;
    unsigned database; /* or KVAPP_ACTIVITY_ETCD_DATABASE */
    bool is_native;    /* a command of the native protocol */
    /* Keys, prefixes and clients: reads and writes per second. Commands: requests per second, and
     * their total duration in seconds. Large keys: bytes and type. Memory: bytes and keys. */
    double numbers[2];
};

struct top_table {
    struct top_row *rows;
    size_t count;
    size_t capacity;
};

struct top_server {
    char address[ADDRESS_SIZE_MAX];
    int status; /* 0: the server has replied */
    char error[512];
};

/* A command's cumulative counters, as reported by one server. */
struct top_total {
    uint64_t server;
    enum kvapp_activity_kind kind;
    struct buf name;
    uint64_t numbers[2];
};

/* The progress of a memory scan, in keys and old versions of etcd keys. */
struct top_scan {
    bool is_known; /* A server has reported it. */
    uint64_t scanned;
    uint64_t total;
};

/* A zeroed struct is empty. */
struct top_report {
    struct top_table tables[TOP_KINDS];
    struct top_server servers[SHARDS_MAX * MEMBERS_MAX];
    size_t server_count;
    size_t counted;     /* servers that have counted requests */
    uint32_t witnesses; /* They are not among the servers. */
    double reads;       /* per second */
    double writes;
    uint64_t keys;
    uint64_t visited;     /* the most keys that any server has scanned */
    struct top_scan scan; /* of the most advanced server, which supplies the memory tables */
    bool omits_databases; /* Some have keys, but the user may not select them. */
    bool omits_etcd;

    /* These fields persist across reports. */
    struct overview overview;
    struct top_total *totals;
    size_t total_count;
    size_t total_capacity;
};

void top_report_done(struct top_report *report);
/* Begins the next report. */
void top_report_clear(struct top_report *report);
/* Adds the reply of one server. */
void top_report_add(struct top_report *report, const struct kvapp_activity *activity);
/* Adds the report of another shard. */
void top_report_merge(struct top_report *report, const struct top_report *shard);
/* Whether the tables of memory and large keys cover only some of the keys. */
bool top_report_is_scanning(const struct top_report *report);
/* Sorts the tables, after all replies have been added. */
void top_report_sort(struct top_report *report);

/* ---- top_output.c ---- */

/* Prints the tables, in at most `lines` lines if that leaves room for a few rows. Names are
 * escaped. */
void top_output_text(FILE *out, const struct top_report *report, size_t lines);

/* Returns the report as JSON, with all rows. */
json_t *top_output_json(struct output *output, const struct top_report *report);

#endif
