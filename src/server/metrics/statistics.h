/*
 * Statistics. Each one is a row of table.c or of a feature's statistics.c, which has its names, its
 * description and its value. The renderers in statistics.c turn the rows into INFO, /metrics and
 * the fields of JSON pages.
 *
 * Every part of the server counts in its own struct, and rows only read those. All counters start
 * at zero with the process.
 */
#ifndef SERVER_METRICS_STATISTICS_H
#define SERVER_METRICS_STATISTICS_H

#include "base/metrics_text.h"

struct front;
struct kv;

enum metric_type {
    GAUGE,
    COUNTER,
    UNTYPED,
    DURATIONS, /* a histogram of microseconds */
    SIZES,     /* a histogram of counts */
};

enum statistic_format {
    FORMAT_NUMBER,
    FORMAT_SECONDS, /* The value is in microseconds, and is shown in seconds. */
    FORMAT_SIZE,    /* INFO adds the field NAME_human, such as "1.50M". */
    FORMAT_HASH,    /* in JSON: json_put_hash */
    FORMAT_BOOLEAN, /* in JSON: true or false */
};

/* A row. An output omits the rows that have no name for it. */
struct statistic {
    const char *info; /* the field of INFO */
    /* Consecutive rows with the same metric are series with different labels. */
    const char *metric;
    enum metric_type type;
    const char *help; /* Only the first series of a metric needs one. */
    const char *json; /* the name in /status, /cluster and /history, which list what they show */

    uint64_t value;
    enum statistic_format format;
    uint64_t divisor; /* If it is not 0, INFO shows value / divisor with two decimals. */
    const char *text; /* INFO and JSON show it instead of `value`. */
    const struct histogram *histogram;
    struct metric_label label;
    /* Appends the series of a metric whose labels vary, instead of `value`:
     * server/metrics/series.h. */
    void (*series)(struct front *front, const char *metric, struct buf *out);

    bool is_reset; /* INFO shows the increase since CONFIG RESETSTAT. The metric never decreases. */
    /* The statistic has no value for that output now. */
    bool no_info;
    bool no_metric;
    bool no_json;
};

enum output { OUTPUT_INFO, OUTPUT_METRICS, OUTPUT_JSON, OUTPUT_RESET };

/* The parts of the table, which are the sections of INFO. */
enum section {
    SECTION_SERVER,
    SECTION_CLIENTS,
    SECTION_MEMORY,
    SECTION_PERSISTENCE,
    SECTION_STATS,
    SECTION_REPLICATION,
    SECTION_RAFT,
    SECTION_KVAPP,
    SECTION_ETCD,
    SECTION_MIGRATION,
    SECTION_SEARCH,
    SECTION_CPU,
    SECTION_MODULES,
    SECTION_COMMANDSTATS,
    SECTION_ERRORSTATS,
    SECTION_LATENCYSTATS,
    SECTION_CLUSTER,
    SECTION_KEYSPACE,
    SECTION_COUNT,
};

/* One pass of a renderer over the table. */
struct renderer {
    enum output output;
    struct front *front;
    struct buf *out;
    enum section section;
    const char *last_metric;
    const char *const *json_names;
    struct statistic *json_rows; /* one for each name */
};

/* Passes rows to statistics_render. */
typedef void statistics_rows_fn(struct front *front, struct renderer *renderer);

struct statistics_section {
    const char *name;
    const char *title;
    statistics_rows_fn *rows; /* the core's; may be NULL */
    bool is_extra;            /* not in INFO's `default` */
    bool is_slow; /* JSON pages skip it, since /history takes samples even if no page is open. */
};

extern const struct statistics_section statistics_sections[SECTION_COUNT];

void statistics_render(struct renderer *renderer, const struct statistic *rows, size_t count);
#define RENDER(renderer, rows) statistics_render(renderer, rows, sizeof(rows) / sizeof((rows)[0]))

/* Returns NULL on a witness, and while the server loads its data. If it has dropped its keys to
 * load a snapshot, the metrics omit them. */
const struct kv *statistics_keys(const struct renderer *renderer);

/* Appends the fields of a section of INFO. */
void statistics_write_info(struct front *front, enum section section, struct buf *out);

/* CONFIG RESETSTAT */
void statistics_reset(struct front *front);

/* Appends the page /metrics. */
void statistics_write_metrics(struct front *front, struct buf *out);

/* For the write_metrics of a protocol: appends the durations in microseconds of one command's
 * requests, those that succeeded or those that failed. */
void statistics_write_requests(struct buf *out, const char *metric, const char *protocol,
                               const char *command, bool has_failed,
                               const struct histogram *durations);

enum { JSON_NAMES_MAX = 24 };

/* Returns the row of each JSON name, or a zeroed row if it has no value now. NULL ends `names`. */
void statistics_find(struct front *front, const char *const names[], struct statistic ret_rows[]);

/* Appends those rows as members of the open JSON object. A statistic without a value is null. */
void statistics_put_json(struct front *front, const char *const names[], struct buf *out);

#endif
