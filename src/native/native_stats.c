#include "native/native_stats.h"

#include "native/native.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"
#include "store/encoding/command_row.h"
#include "wire/native_frames/activity.h"

#include <stdlib.h>

enum {
    /* native_answered.request is the start, shifted by these bits, the operation and the result. */
    NUMBER_BITS = 6,
    STARTED_SHIFT = NUMBER_BITS + 1,
};

STATIC_CHECK(NATIVE_OPERATIONS == 1 << NUMBER_BITS, "every operation has a number");
STATIC_CHECK((int)OPERATIONS < NATIVE_OPERATIONS, "the last one is no operation");

void native_stats_done(struct native_stats *stats)
{
    for (size_t i = 0; i < NATIVE_OPERATIONS; i++) {
        free(stats->durations[i][0]);
        free(stats->durations[i][1]);
    }
}

void native_stats_add(struct front *front, uint64_t operation, uint64_t started_us, bool has_failed)
{
    struct native_stats *stats = &front->native->stats;
    const uint64_t known = operation < NATIVE_OPERATIONS ? operation : NATIVE_OPERATIONS - 1;
    const uint64_t request = started_us << STARTED_SHIFT | known << 1 | (has_failed ? 1 : 0);
    const size_t count = stats->answered_count;
    if (count > 0 && stats->answered[count - 1].request == request) {
        stats->answered[count - 1].count++;
        return;
    }
    if (count == ANSWERED_MAX) {
        native_stats_end_turn(front);
    }
    stats->answered[stats->answered_count++] =
        (struct native_answered){.request = request, .count = 1};
}

void native_stats_end_turn(struct front *front)
{
    struct native_stats *stats = &front->native->stats;
    if (stats->answered_count == 0) {
        return;
    }
    const uint64_t now_us = io_clock_us(front->io);
    for (size_t i = 0; i < stats->answered_count; i++) {
        const uint64_t request = stats->answered[i].request;
        struct histogram **durations =
            &stats->durations[request >> 1 & (NATIVE_OPERATIONS - 1)][request & 1];
        if (*durations == NULL) {
            *durations = histogram_new(HISTOGRAM_COARSE);
        }
        histogram_add_several(*durations, now_us - (request >> STARTED_SHIFT),
                              stats->answered[i].count);
    }
    stats->answered_count = 0;
}

void native_stats_write(struct front *front, const char *metric, struct buf *out)
{
    for (size_t i = 0; i < NATIVE_OPERATIONS; i++) {
        const char *name = operation_name((enum operation)i);
        struct histogram *const *durations = front->native->stats.durations[i];
        if (durations[0] != NULL) {
            statistics_write_requests(out, metric, "native", name, false, durations[0]);
        }
        if (durations[1] != NULL) {
            statistics_write_requests(out, metric, "native", name, true, durations[1]);
        }
    }
}

uint32_t native_stats_put(const struct front *front, struct buf *out)
{
    uint32_t count = 0;
    for (size_t i = 0; i < NATIVE_OPERATIONS; i++) {
        struct histogram *const *durations = front->native->stats.durations[i];
        struct activity_entry entry = {
            .kind = ACTIVITY_NATIVE_COMMAND,
            .name = slice_of_string(operation_name((enum operation)i)),
        };
        for (size_t j = 0; j < 2; j++) {
            entry.numbers[0] += durations[j] == NULL ? 0 : durations[j]->count;
            entry.numbers[1] += durations[j] == NULL ? 0 : durations[j]->sum;
        }
        if (entry.numbers[0] > 0) {
            activity_entry_encode(&entry, out);
            count++;
        }
    }
    return count;
}

void native_stats_count(const struct front *front, struct command_counts *counts)
{
    for (size_t i = 0; i < NATIVE_OPERATIONS; i++) {
        const struct histogram *succeeded = front->native->stats.durations[i][0];
        uint64_t *sum = operation_is_write((enum operation)i) ? &counts->writes : &counts->reads;
        *sum += succeeded == NULL ? 0 : succeeded->count;
    }
}
