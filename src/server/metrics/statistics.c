/* The renderers of the table of statistics. */
#include "server/metrics/statistics.h"

#include "base/json.h"
#include "server/connections/front.h"
#include "server/feature.h"

#include <inttypes.h>

static void render_section(enum section section, struct renderer *renderer)
{
    renderer->section = section;
    if (statistics_sections[section].rows != NULL) {
        statistics_sections[section].rows(renderer->front, renderer);
    }
    features_render(section, renderer);
}

static void render_table(struct renderer *renderer)
{
    for (enum section section = 0; section < SECTION_COUNT; section++) {
        if (!statistics_sections[section].is_slow || renderer->output != OUTPUT_JSON) {
            render_section(section, renderer);
        }
    }
}

/* ---- INFO ---- */

/* An element of front->counters_at_reset. */
struct counter_at_reset {
    const char *info;
    uint64_t value;
};

void statistics_reset(struct front *front)
{
    front->counters_at_reset.size = 0;
    render_table(&(struct renderer){.output = OUTPUT_RESET, .front = front});
}

static uint64_t value_at_reset(const struct front *front, const struct statistic *row)
{
    struct counter_at_reset counter;
    for (size_t at = 0; at < front->counters_at_reset.size; at += sizeof counter) {
        memcpy(&counter, front->counters_at_reset.data + at, sizeof counter);
        if (strcmp(counter.info, row->info) == 0) {
            return counter.value;
        }
    }
    return 0;
}

static void put_human_size(const char *name, uint64_t bytes, struct buf *out)
{
    static const char units[] = "BKMGTP";
    size_t unit = 0;
    double size = (double)bytes;
    while (size >= 1024 && units[unit + 1] != '\0') {
        size /= 1024;
        unit++;
    }
    buf_print(out, "%s_human:%.*f%c\r\n", name, unit == 0 ? 0 : 2, size, units[unit]);
}

static void put_info(const struct front *front, const struct statistic *row, struct buf *out)
{
    const uint64_t value = row->value - (row->is_reset ? value_at_reset(front, row) : 0);
    if (row->text != NULL) {
        buf_print(out, "%s:%s\r\n", row->info, row->text);
    } else if (row->divisor != 0) {
        buf_print(out, "%s:%.2f\r\n", row->info, (double)value / (double)row->divisor);
    } else if (row->format == FORMAT_SECONDS) {
        buf_print(out, "%s:%.6f\r\n", row->info, (double)value / 1e6);
    } else {
        buf_print(out, "%s:%" PRIu64 "\r\n", row->info, value);
    }
    if (row->format == FORMAT_SIZE) {
        put_human_size(row->info, value, out);
    }
}

void statistics_write_info(struct front *front, enum section section, struct buf *out)
{
    render_section(section, &(struct renderer){.output = OUTPUT_INFO, .front = front, .out = out});
}

/* ---- /metrics ---- */

static void put_metric(struct renderer *renderer, const struct statistic *row)
{
    static const char *const types[] = {"gauge", "counter", "untyped", "histogram", "histogram"};
    const struct metric_label labels[] = {row->label, {0}};
    struct buf *out = renderer->out;
    if (strcmp(row->metric, renderer->last_metric) != 0) {
        metric_head(out, row->metric, types[row->type], row->help);
        renderer->last_metric = row->metric;
    }
    if (row->series != NULL) {
        row->series(renderer->front, row->metric, out);
    } else if (row->type == DURATIONS) {
        metric_durations(out, row->metric, labels, row->histogram);
    } else if (row->type == SIZES) {
        metric_sizes(out, row->metric, labels, row->histogram);
    } else if (row->format == FORMAT_SECONDS) {
        metric_seconds(out, row->metric, labels, row->value);
    } else {
        metric_value(out, row->metric, labels, row->value);
    }
}

void statistics_write_metrics(struct front *front, struct buf *out)
{
    render_table(&(struct renderer){OUTPUT_METRICS, front, out, .last_metric = ""});
}

void statistics_write_requests(struct buf *out, const char *metric, const char *protocol,
                               const char *command, bool has_failed,
                               const struct histogram *durations)
{
    const struct metric_label labels[] = {
        {"protocol", protocol}, {"command", command}, {"result", has_failed ? "error" : "ok"}, {0}};
    metric_durations(out, metric, labels, durations);
}

/* ---- JSON ---- */

static void keep_if_named(const struct renderer *renderer, const struct statistic *row)
{
    for (size_t i = 0; renderer->json_names[i] != NULL; i++) {
        if (strcmp(renderer->json_names[i], row->json) == 0) {
            renderer->json_rows[i] = *row;
        }
    }
}

void statistics_find(struct front *front, const char *const names[], struct statistic ret_rows[])
{
    for (size_t i = 0; names[i] != NULL; i++) {
        CHECK(i < JSON_NAMES_MAX);
        ret_rows[i] = (struct statistic){0};
    }
    render_table(
        &(struct renderer){OUTPUT_JSON, front, .json_names = names, .json_rows = ret_rows});
}

void statistics_put_json(struct front *front, const char *const names[], struct buf *out)
{
    struct statistic rows[JSON_NAMES_MAX];
    statistics_find(front, names, rows);
    for (size_t i = 0; names[i] != NULL; i++) {
        if (rows[i].json == NULL) {
            json_put_null(out, names[i]);
        } else if (rows[i].text != NULL) {
            json_put_text(out, names[i], rows[i].text);
        } else if (rows[i].format == FORMAT_HASH) {
            json_put_hash(out, names[i], rows[i].value);
        } else if (rows[i].format == FORMAT_BOOLEAN) {
            json_put_bool(out, names[i], rows[i].value != 0);
        } else {
            json_put_number(out, names[i], rows[i].value);
        }
    }
}

/* ---- for the table ---- */

void statistics_render(struct renderer *renderer, const struct statistic *rows, size_t count)
{
    const enum output output = renderer->output;
    for (const struct statistic *row = rows; row < rows + count; row++) {
        if (output == OUTPUT_INFO && row->info != NULL && !row->no_info) {
            put_info(renderer->front, row, renderer->out);
        } else if (output == OUTPUT_METRICS && row->metric != NULL && !row->no_metric) {
            put_metric(renderer, row);
        } else if (output == OUTPUT_JSON && row->json != NULL && !row->no_json) {
            keep_if_named(renderer, row);
        } else if (output == OUTPUT_RESET && row->is_reset) {
            const struct counter_at_reset counter = {row->info, row->value};
            buf_append(&renderer->front->counters_at_reset, &counter, sizeof counter);
        }
    }
}

const struct kv *statistics_keys(const struct renderer *renderer)
{
    const struct group_view view = view_of(renderer->front->node);
    const bool is_omitted =
        view.is_witness || (renderer->output == OUTPUT_METRICS && !view.has_keys);
    return view.is_recovered && !is_omitted ? view_keys(renderer->front->node) : NULL;
}
