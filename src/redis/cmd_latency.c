/*
 * LATENCY: latency spikes (cluster/latency_monitor.h), and how long each command takes. The
 * replies have the form of redis-server 7.0.15; DOCTOR's advice is about kvapp.
 */
#include "redis/execute.h"
#include "server/connections/front.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    GRAPH_COLUMNS = 80,
    GRAPH_ROWS = 4,
    GRAPH_STEPS = 3, /* each row has three characters, from low to high */
    LABEL_SIZE = 24,
};

struct event_kind {
    const char *name;
    const char *advice; /* what DOCTOR says to it */
};

static const struct event_kind kinds[LATENCY_EVENT_COUNT] = {
    [LATENCY_COMMAND] = {"command", "SLOWLOG GET lists the slow requests. Write latency includes "
                                    "replication to a majority and their disk syncs."},
    [LATENCY_LOG_WRITE] = {"log-write", "Disk syncs are slow. Use a local SSD, and move other "
                                        "write-heavy programs to another disk."},
    [LATENCY_APPLY] = {"apply", "Some commands are expensive: they have large values, or read or "
                                "write many keys. Split them."},
    [LATENCY_SNAPSHOT] = {"snapshot", "The machine is short of CPU or memory while this server "
                                      "writes snapshots. Reduce its other load."},
    [LATENCY_ELECTION] = {"election",
                          "This server had no leader for a while, so requests had to wait. The log "
                          "shows when, and `kvapp client status` shows the members."},
};

/* ---- samples ---- */

/* Returns the samples of an event, oldest first, in `ret_samples`, and their number. */
static size_t list_samples(const struct latency_series *series,
                           struct latency_sample ret_samples[LATENCY_SAMPLES_MAX])
{
    size_t count = 0;
    for (size_t i = 0; series != NULL && i < LATENCY_SAMPLES_MAX; i++) {
        const struct latency_sample *sample =
            &series->samples[(series->next + i) % LATENCY_SAMPLES_MAX];
        if (sample->time_s != 0) {
            ret_samples[count++] = *sample;
        }
    }
    return count;
}

/* Returns the samples of the event with this name, or NULL if there are none. */
static const struct latency_series *find_series(const struct front *front, struct slice name)
{
    for (size_t i = 0; i < LATENCY_EVENT_COUNT; i++) {
        if (slice_is_word(name, kinds[i].name)) {
            return front->latency->series[i];
        }
    }
    return NULL;
}

static void cmd_latency_latest(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    struct latency_series *const *all = call->front->latency->series;
    size_t count = 0;
    for (size_t i = 0; i < LATENCY_EVENT_COUNT; i++) {
        count += all[i] != NULL;
    }
    resp_array(writer, count);
    for (size_t i = 0; i < LATENCY_EVENT_COUNT; i++) {
        if (all[i] != NULL) {
            struct latency_sample samples[LATENCY_SAMPLES_MAX];
            const size_t last = list_samples(all[i], samples) - 1;
            resp_array(writer, 4);
            resp_bulk_string(writer, kinds[i].name);
            resp_integer(writer, (int64_t)samples[last].time_s);
            resp_integer(writer, (int64_t)samples[last].ms);
            resp_integer(writer, (int64_t)all[i]->max_ms);
        }
    }
}

static void cmd_latency_history(const struct handler_call *call)
{
    struct latency_sample samples[LATENCY_SAMPLES_MAX];
    const size_t count =
        list_samples(find_series(call->front, call->request->arguments[2]), samples);
    resp_array(call->writer, count);
    for (size_t i = 0; i < count; i++) {
        resp_array(call->writer, 2);
        resp_integer(call->writer, (int64_t)samples[i].time_s);
        resp_integer(call->writer, (int64_t)samples[i].ms);
    }
}

static void cmd_latency_reset(const struct handler_call *call)
{
    struct latency_series **all = call->front->latency->series;
    int64_t count = 0;
    for (size_t i = 0; i < LATENCY_EVENT_COUNT; i++) {
        bool is_named = call->request->count == 2;
        for (size_t n = 2; n < call->request->count; n++) {
            is_named = is_named || argument_is(call->request, n, kinds[i].name);
        }
        if (is_named && all[i] != NULL) {
            free(all[i]);
            all[i] = NULL;
            count++;
        }
    }
    resp_integer(call->writer, count);
}

/* ---- LATENCY GRAPH ---- */

/* Writes how long ago a sample was, such as "12s" or "3m". */
static void put_label(uint64_t ago_s, char ret_label[LABEL_SIZE])
{
    static const struct {
        uint64_t seconds;
        char unit;
    } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
    size_t at = 0;
    while (units[at].seconds > 1 && ago_s < units[at].seconds) {
        at++;
    }
    (void)snprintf(ret_label, LABEL_SIZE, "%" PRIu64 "%c", ago_s / units[at].seconds,
                   units[at].unit);
}

static void put_bars(const struct latency_sample *samples, size_t count, uint64_t min, uint64_t max,
                     struct buf *out)
{
    const uint64_t range = max == min ? 1 : max - min;
    for (size_t row = GRAPH_ROWS; row-- > 0;) {
        for (size_t i = 0; i < count; i++) {
            uint64_t step = (samples[i].ms - min) * GRAPH_ROWS * GRAPH_STEPS / range;
            step = step < GRAPH_ROWS * GRAPH_STEPS ? step : GRAPH_ROWS * GRAPH_STEPS - 1;
            if (step / GRAPH_STEPS == row) {
                buf_put_u8(out, (uint8_t)"_o#"[step % GRAPH_STEPS]);
            } else {
                buf_put_u8(out, step / GRAPH_STEPS > row ? '|' : ' ');
            }
        }
        buf_put_u8(out, '\n');
    }
}

/* Writes the labels from top to bottom, below the bars. */
static void put_labels(const struct latency_sample *samples, size_t count, uint64_t now_s,
                       struct buf *out)
{
    char labels[GRAPH_COLUMNS][LABEL_SIZE];
    size_t size_max = 0;
    for (size_t i = 0; i < count; i++) {
        put_label(now_s > samples[i].time_s ? now_s - samples[i].time_s : 0, labels[i]);
        size_max = strlen(labels[i]) > size_max ? strlen(labels[i]) : size_max;
    }
    buf_print(out, "%*s\n", (int)count, "");
    for (size_t line = 0; line < size_max; line++) {
        for (size_t i = 0; i < count; i++) {
            buf_put_u8(out, line < strlen(labels[i]) ? (uint8_t)labels[i][line] : ' ');
        }
        buf_put_u8(out, '\n');
    }
}

static void cmd_latency_graph(const struct handler_call *call)
{
    const struct slice name = call->request->arguments[2];
    const struct latency_series *series = find_series(call->front, name);
    struct latency_sample samples[LATENCY_SAMPLES_MAX];
    const size_t count = list_samples(series, samples);
    if (count == 0) {
        resp_error(call->writer, "ERR No samples available for event '%.*s'", SLICE_ARGS(name));
        return;
    }
    uint64_t min = UINT64_MAX;
    uint64_t max = 0;
    for (size_t i = 0; i < count; i++) {
        min = samples[i].ms < min ? samples[i].ms : min;
        max = samples[i].ms > max ? samples[i].ms : max;
    }
    struct buf text = {0};
    buf_print(&text,
              "%.*s - high %" PRIu64 " ms, low %" PRIu64 " ms (all time high %" PRIu64 " ms)\n",
              SLICE_ARGS(name), max, min, series->max_ms);
    for (size_t i = 0; i < GRAPH_COLUMNS; i++) {
        buf_put_u8(&text, '-');
    }
    buf_put_u8(&text, '\n');
    for (size_t at = 0; at < count; at += GRAPH_COLUMNS) {
        const size_t columns = count - at < GRAPH_COLUMNS ? count - at : GRAPH_COLUMNS;
        if (at > 0) {
            buf_put_u8(&text, '\n');
        }
        put_bars(samples + at, columns, min, max, &text);
        put_labels(samples + at, columns, io_wall_ms(call->front->io) / 1000, &text);
    }
    put_text_and_free(call->writer, &text);
}

/* ---- LATENCY DOCTOR ---- */

static void describe_event(const struct latency_series *series, const char *name, size_t number,
                           uint64_t now_s, struct buf *out)
{
    struct latency_sample samples[LATENCY_SAMPLES_MAX];
    const size_t count = list_samples(series, samples);
    CHECK(count > 0);
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        sum += samples[i].ms;
    }
    const uint64_t mean = sum / count;
    uint64_t deviations = 0;
    for (size_t i = 0; i < count; i++) {
        deviations += samples[i].ms > mean ? samples[i].ms - mean : mean - samples[i].ms;
    }
    const uint64_t period_s = now_s > samples[0].time_s ? now_s - samples[0].time_s : 1;
    buf_print(out,
              "%zu. %s: %zu latency spikes (average %" PRIu64 "ms, mean deviation %" PRIu64
              "ms, period %.2f sec). Worst all time event %" PRIu64 "ms.\n",
              number, name, count, mean, deviations / count, (double)period_s / (double)count,
              series->max_ms);
}

static void cmd_latency_doctor(const struct handler_call *call)
{
    const struct front *front = call->front;
    struct buf events = {0};
    struct buf advice = {0};
    size_t number = 0;
    for (size_t i = 0; i < LATENCY_EVENT_COUNT; i++) {
        if (front->latency->series[i] != NULL) {
            number++;
            describe_event(front->latency->series[i], kinds[i].name, number,
                           io_wall_ms(front->io) / 1000, &events);
            buf_print(&advice, "- %s: %s\n", kinds[i].name, kinds[i].advice);
        }
    }
    struct buf text = {0};
    if (number > 0) {
        buf_print(&text, "This server has recorded latency spikes:\n\n");
        buf_append_slice(&text, buf_slice(&events));
        buf_print(&text, "\nAdvice:\n\n");
        buf_append_slice(&text, buf_slice(&advice));
    } else if (front->options->latency_monitor_ms == 0) {
        buf_print(&text, "Latency monitoring is disabled. Use \"CONFIG SET "
                         "latency-monitor-threshold <milliseconds>\" to enable it.\n");
    } else {
        buf_print(&text, "No event on this server took %" PRIu32 " ms or longer.\n",
                  front->options->latency_monitor_ms);
    }
    put_text_and_free(call->writer, &text);
    buf_done(&events);
    buf_done(&advice);
}

/* ---- LATENCY HISTOGRAM ---- */

/* Appends how many requests of a command took less than each power of two in microseconds, where
 * that number rises. */
static void put_histogram(const char *name, const struct histogram *histogram,
                          const struct resp_writer *writer)
{
    struct buf pairs = {0};
    const struct resp_writer pairs_writer = {.out = &pairs, .version = writer->version};
    size_t count = 0;
    uint64_t before = 0;
    for (uint32_t bits = 0; bits < HISTOGRAM_BITS && before < histogram->count; bits++) {
        const uint64_t below = histogram_count_below(histogram, bits);
        if (below > before) {
            resp_integer(&pairs_writer, (int64_t)1 << bits);
            resp_integer(&pairs_writer, (int64_t)below);
            before = below;
            count++;
        }
    }
    resp_bulk_string(writer, name);
    resp_map(writer, 2);
    resp_field_integer(writer, "calls", (int64_t)histogram->count);
    resp_bulk_string(writer, "histogram_usec");
    resp_map(writer, count);
    buf_append_slice(writer->out, buf_slice(&pairs));
    buf_done(&pairs);
}

/* Whether the request names the command, or the container of a subcommand, or nothing. */
static bool is_wanted(const struct command_row *row, const struct resp_request *request)
{
    const size_t size = strcspn(row->name, "|");
    for (size_t i = 2; i < request->count; i++) {
        char container[sizeof row->name];
        (void)snprintf(container, sizeof container, "%.*s", (int)size, row->name);
        if (argument_is(request, i, row->name) || argument_is(request, i, container)) {
            return true;
        }
    }
    return request->count == 2;
}

static void cmd_latency_histogram(const struct handler_call *call)
{
    struct buf commands = {0};
    const struct resp_writer commands_writer = {.out = &commands, .version = call->writer->version};
    size_t count = 0;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(redis_index_of(call->front), i)) != NULL; i++) {
        struct command_stats stats = {0};
        if (is_wanted(row, call->request)) {
            stats = server_stats_command(call->front, row);
        }
        if (stats.executed != NULL && call->front->redis->kept.tracks_latency) {
            put_histogram(row->name, stats.executed, &commands_writer);
            count++;
        }
        command_stats_free(&stats);
    }
    resp_map(call->writer, count);
    buf_append_slice(call->writer->out, buf_slice(&commands));
    buf_done(&commands);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("latency|doctor"),
     .arity = 2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.8.13",
     .complexity = "O(1)",
     .summary = "Describes latency events, with advice",
     .redis = HANDLER(.execute = cmd_latency_doctor)},
    {.name = WITH_DEFAULTS("latency|graph"),
     .arity = 3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.8.13",
     .complexity = "O(1)",
     .summary = "Draws the latency history of one event type",
     .syntax = "event",
     .redis = HANDLER(.execute = cmd_latency_graph)},
    {.name = WITH_DEFAULTS("latency|histogram"),
     .arity = -2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "7.0.0",
     .complexity = "O(N), N commands",
     .summary = "Returns a latency histogram for each command",
     .syntax = "[command...]",
     .redis = HANDLER(.execute = cmd_latency_histogram)},
    {.name = WITH_DEFAULTS("latency|history"),
     .arity = 3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.8.13",
     .complexity = "O(1)",
     .summary = "Returns the latency history of one event type",
     .syntax = "event",
     .redis = HANDLER(.execute = cmd_latency_history)},
    {.name = WITH_DEFAULTS("latency|latest"),
     .arity = 2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.8.13",
     .complexity = "O(1)",
     .summary = "Returns the newest latency event of each type",
     .redis = HANDLER(.execute = cmd_latency_latest)},
    {.name = WITH_DEFAULTS("latency|reset"),
     .arity = -2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.8.13",
     .complexity = "O(1)",
     .summary = "Clears the given latency event types, or all",
     .syntax = "[event...]",
     .redis = HANDLER(.execute = cmd_latency_reset)},
};

const struct command_rows redis_latency_rows = COMMAND_ROWS(rows);
