#include "etcd/call_stats.h"

#include "base/memory.h"
#include "base/metrics_text.h"
#include "etcd/etcd_front.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"
#include "wire/native_frames/activity.h"

#include <stdio.h>
#include <stdlib.h>

enum { NAME_SIZE = 64 };

struct method_stats {
    struct method_stats *next;
    const struct etcd_method *method;
    char service[NAME_SIZE]; /* such as "etcdserverpb.KV" */
    const char *name;        /* such as "Range" */
    uint64_t started;
    uint64_t ended[CALL_STATUSES];
    /* Durations in microseconds: of calls that succeeded, and of those that failed. NULL: there
     * were none. Streams have none, since they last as long as their clients want. */
    struct histogram *durations[2];
};

void call_stats_done(struct call_stats *stats)
{
    while (stats->first != NULL) {
        struct method_stats *first = stats->first;
        stats->first = first->next;
        free(first->durations[0]);
        free(first->durations[1]);
        free(first);
    }
}

struct method_stats *call_stats_begin(struct call_stats *stats, const struct etcd_method *method)
{
    struct method_stats **at = &stats->first;
    while (*at != NULL && (*at)->method != method) {
        at = &(*at)->next;
    }
    if (*at == NULL) {
        const char *slash = strrchr(method->path, '/');
        *at = memory_new(1, sizeof **at);
        (*at)->method = method;
        (*at)->name = slash + 1;
        (void)snprintf((*at)->service, NAME_SIZE, "%.*s", (int)(slash - method->path - 1),
                       method->path + 1);
    }
    (*at)->started++;
    return *at;
}

void call_stats_end(struct method_stats *stats, unsigned code, uint64_t duration_us)
{
    stats->ended[code]++;
    if (stats->method->returns_stream) {
        return;
    }
    struct histogram **durations = &stats->durations[code != CALL_OK];
    if (*durations == NULL) {
        *durations = histogram_new(HISTOGRAM_COARSE);
    }
    histogram_add(*durations, duration_us);
}

/* ---- under etcd's names ---- */

enum { LABELS_SIZE = 5 };

/* Returns the labels of a method. `code` is NULL if the metric has no such label. */
static const struct metric_label *labels_of(const struct method_stats *stats, const char *code,
                                            struct metric_label room[LABELS_SIZE])
{
    const char *type = stats->method->takes_stream     ? "bidi_stream"
                       : stats->method->returns_stream ? "server_stream"
                                                       : "unary";
    room[0] = (struct metric_label){"grpc_code", code};
    room[1] = (struct metric_label){"grpc_method", stats->name};
    room[2] = (struct metric_label){"grpc_service", stats->service};
    room[3] = (struct metric_label){"grpc_type", type};
    room[4] = (struct metric_label){0};
    return code == NULL ? room + 1 : room;
}

void call_stats_write_started(struct front *front, const char *metric, struct buf *out)
{
    struct metric_label room[LABELS_SIZE];
    for (const struct method_stats *at = front->etcd->stats.first; at != NULL; at = at->next) {
        metric_value(out, metric, labels_of(at, NULL, room), at->started);
    }
}

void call_stats_write_durations(struct front *front, const char *metric, struct buf *out)
{
    struct histogram *all = histogram_new(HISTOGRAM_COARSE);
    for (const struct method_stats *at = front->etcd->stats.first; at != NULL; at = at->next) {
        struct metric_label room[LABELS_SIZE];
        histogram_clear(all);
        for (size_t i = 0; i < 2; i++) {
            if (at->durations[i] != NULL) {
                histogram_merge(all, at->durations[i]);
            }
        }
        if (all->count > 0) {
            metric_durations(out, metric, labels_of(at, NULL, room), all);
        }
    }
    free(all);
}

void call_stats_write_handled(struct front *front, const char *metric, struct buf *out)
{
    static const char *const codes[CALL_STATUSES] = {
        "OK",
        "Canceled",
        "Unknown",
        "InvalidArgument",
        "DeadlineExceeded",
        "NotFound",
        "AlreadyExists",
        "PermissionDenied",
        "ResourceExhausted",
        "FailedPrecondition",
        "Aborted",
        "OutOfRange",
        "Unimplemented",
        "Internal",
        "Unavailable",
        "DataLoss",
        "Unauthenticated",
    };
    struct metric_label room[LABELS_SIZE];
    for (const struct method_stats *at = front->etcd->stats.first; at != NULL; at = at->next) {
        for (size_t code = 0; code < CALL_STATUSES; code++) {
            if (code == CALL_OK || at->ended[code] > 0) {
                metric_value(out, metric, labels_of(at, codes[code], room), at->ended[code]);
            }
        }
    }
}

/* ---- as the requests of other protocols ---- */

void call_stats_write(struct front *front, const char *metric, struct buf *out)
{
    const struct call_stats *stats = &front->etcd->stats;
    for (const struct method_stats *at = stats->first; at != NULL; at = at->next) {
        for (size_t i = 0; i < 2; i++) {
            if (at->durations[i] != NULL) {
                statistics_write_requests(out, metric, "etcd", at->name, i == 1, at->durations[i]);
            }
        }
    }
}

uint32_t call_stats_put(const struct front *front, struct buf *out)
{
    const struct call_stats *stats = &front->etcd->stats;
    uint32_t count = 0;
    for (const struct method_stats *at = stats->first; at != NULL; at = at->next) {
        char name[NAME_SIZE];
        (void)snprintf(name, sizeof name, "etcd.%s", at->name);
        struct activity_entry entry = {.kind = ACTIVITY_REDIS_COMMAND,
                                       .name = slice_of_string(name)};
        for (size_t i = 0; i < 2; i++) {
            entry.numbers[0] += at->durations[i] == NULL ? 0 : at->durations[i]->count;
            entry.numbers[1] += at->durations[i] == NULL ? 0 : at->durations[i]->sum;
        }
        if (entry.numbers[0] > 0) {
            activity_entry_encode(&entry, out);
            count++;
        }
    }
    return count;
}

void call_stats_count(const struct front *front, struct command_counts *counts)
{
    const struct call_stats *stats = &front->etcd->stats;
    for (const struct method_stats *at = stats->first; at != NULL; at = at->next) {
        if (strcmp(at->service, "etcdserverpb.KV") == 0) {
            const bool reads = strncmp(at->name, "Range", strlen("Range")) == 0;
            *(reads ? &counts->reads : &counts->writes) += at->ended[CALL_OK];
        }
    }
}
