/* Counts the calls of each method, how they have ended, and how long they took. */
#ifndef ETCD_CALL_STATS_H
#define ETCD_CALL_STATS_H

#include "base/bytes.h"

struct command_counts;
struct etcd_method;
struct front;
struct method_stats;

/* Zeroed: no call was counted. */
struct call_stats {
    struct method_stats *first; /* of the methods that were called, in that order */
    uint64_t failed_writes;     /* that were not applied, or whose outcome is unknown */
    uint64_t received_bytes;    /* of messages */
    uint64_t sent_bytes;
};

void call_stats_done(struct call_stats *stats);

/* Counts a new call. The result is for call_stats_end. */
struct method_stats *call_stats_begin(struct call_stats *stats, const struct etcd_method *method);
void call_stats_end(struct method_stats *stats, unsigned code, uint64_t duration_us);

/* The `series` of gRPC's metrics (server/metrics/table.c), with the labels that etcd has. */
void call_stats_write_started(struct front *front, const char *metric, struct buf *out);
void call_stats_write_handled(struct front *front, const char *metric, struct buf *out);
void call_stats_write_durations(struct front *front, const char *metric, struct buf *out);

/* See write_metrics, put_commands and count_commands in server/connections/connections.h. */
void call_stats_write(struct front *front, const char *metric, struct buf *out);
uint32_t call_stats_put(const struct front *front, struct buf *out);
void call_stats_count(const struct front *front, struct command_counts *counts);

#endif
