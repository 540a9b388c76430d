/*
 * The last hour of this server's load, so that the web page can draw its graphs as soon as it
 * opens. A sample copies counters that the server keeps anyway, so requests pay nothing for it.
 *
 * Each server keeps its own samples, so a restart erases its share. Polling the members would cost
 * traffic even while no page is open, and replicating samples would fill the log.
 */
#include "console/dashboard/dashboard.h"

#include "base/amounts.h"
#include "base/json.h"
#include "base/memory.h"
#include "cluster/peers/reports.h"
#include "console/site.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"

#include <inttypes.h>
#include <stdlib.h>

/* Positions in `names`, and their number. */
enum { COLUMN_WRITE_P50 = 7, COLUMN_WRITE_P99, COLUMNS = 12 };

/* JSON names in the table of statistics, except for the two percentiles. Those are of the writes
 * that this server committed since the previous sample. A column without a value is 0. */
static const char *const names[COLUMNS + 1] = {"uptime_ms",
                                               "client_reads",
                                               "client_writes",
                                               "hits",
                                               "misses",
                                               "evictions",
                                               "leader_changes",
                                               "write_p50_us",
                                               "write_p99_us",
                                               "state_bytes",
                                               "clients",
                                               "migration_lag",
                                               NULL};

struct sample {
    uint64_t values[COLUMNS];
};

struct sample_history {
    uint64_t due_ms;
    uint64_t count;           /* samples ever taken; number n is at n % HISTORY_SAMPLES_MAX */
    struct histogram *writes; /* the write latencies at the time of the newest sample */
    struct sample samples[HISTORY_SAMPLES_MAX];
};

/* ---- sampling ---- */

static void measure_latency(const struct front *front, struct sample *sample)
{
    const struct histogram *all = view_stats(front->node).write_durations;
    if (all == NULL || front->console->history == NULL) {
        return;
    }
    struct histogram *recent = histogram_new(HISTOGRAM_COARSE);
    histogram_merge(recent, all);
    histogram_subtract(recent, front->console->history->writes);
    sample->values[COLUMN_WRITE_P50] = histogram_percentile(recent, 500);
    sample->values[COLUMN_WRITE_P99] = histogram_percentile(recent, 990);
    free(recent);
}

static struct sample measure(struct front *front)
{
    struct statistic rows[COLUMNS];
    struct sample sample;
    statistics_find(front, names, rows);
    for (size_t i = 0; i < COLUMNS; i++) {
        sample.values[i] = rows[i].value;
    }
    measure_latency(front, &sample);
    return sample;
}

void history_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    if (front->console->history == NULL || front_now_ms(front) >= front->console->history->due_ms) {
        history_add_sample(front);
    }
}

void history_add_sample(struct front *front)
{
    if (front->console->history == NULL) {
        front->console->history = memory_new(1, sizeof *front->console->history);
        front->console->history->writes = histogram_new(HISTOGRAM_COARSE);
    }
    struct sample_history *history = front->console->history;
    history->due_ms = front_now_ms(front) + HISTORY_PERIOD_MS;
    history->samples[history->count % HISTORY_SAMPLES_MAX] = measure(front);
    history->count++;
    const struct histogram *writes = view_stats(front->node).write_durations;
    if (writes != NULL) {
        histogram_clear(history->writes);
        histogram_merge(history->writes, writes);
    }
}

void sample_history_free(struct sample_history *history)
{
    if (history != NULL) {
        free(history->writes);
        free(history);
    }
}

/* ---- JSON ---- */

static void put_sample(const struct sample *sample, struct buf *out)
{
    for (size_t i = 0; i < COLUMNS; i++) {
        buf_print(out, "%c%" PRIu64, i == 0 ? '[' : ',', sample->values[i]);
    }
    buf_put_u8(out, ']');
}

/* Each member names its own columns, because members of different versions may disagree. */
void history_write_own(struct front *front, struct buf *out)
{
    const uint64_t count = front->console->history == NULL ? 0 : front->console->history->count;
    const struct sample now = measure(front);
    buf_put_u8(out, '{');
    json_put_number(out, "id", front->config->id);
    json_put_name(out, "columns");
    for (size_t i = 0; i < COLUMNS; i++) {
        buf_print(out, "%c\"%s\"", i == 0 ? '[' : ',', names[i]);
    }
    buf_print(out, "],\"samples\":[");
    for (uint64_t n = minus(count, HISTORY_SAMPLES_MAX); n < count; n++) {
        put_sample(&front->console->history->samples[n % HISTORY_SAMPLES_MAX], out);
        buf_put_u8(out, ',');
    }
    put_sample(&now, out);
    buf_print(out, "]}");
}

void history_write(struct front *front, struct buf *out)
{
    buf_put_u8(out, '{');
    json_put_number(out, "period_ms", HISTORY_PERIOD_MS);
    json_begin_array(out, "members");
    history_write_own(front, out);
    for (size_t i = 0; i < front->histories->count; i++) {
        const struct buf *report = &front->histories->members[i].text;
        if (report->size > 0) {
            buf_put_u8(out, ',');
            buf_append_slice(out, buf_slice(report));
        }
    }
    buf_print(out, "]}\n");
}
