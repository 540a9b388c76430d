#include "tools/history/history.h"

#include "base/assert.h"
#include "base/memory.h"
#include "store/kv/kv.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

bool history_skip_mark(struct history_visitor *, uint64_t, uint64_t)
{
    return true;
}

void history_add_range(struct history *history, const struct history_range *range)
{
    history->ranges = memory_grow(history->ranges, (history->range_count + 1) * sizeof *range);
    history->ranges[history->range_count++] = *range;
}

void history_add_base(struct history *history, struct history_point at, const char *name)
{
    CHECK(history->range_count > 0);
    struct history_base base = {.at = at, .range = history->range_count - 1};
    (void)snprintf(base.name, sizeof base.name, "%s", name);
    if (history->base_count == 0 || history->bases[history->base_count - 1].range != base.range) {
        history->ranges[base.range].first = at;
    }
    history->bases = memory_grow(history->bases, (history->base_count + 1) * sizeof base);
    history->bases[history->base_count++] = base;
}

uint32_t history_level_before(const struct history *history, const struct history_range *range,
                              uint64_t index)
{
    uint32_t level = 0;
    for (size_t i = 0; i < history->base_count; i++) {
        const struct history_base *base = &history->bases[i];
        if (&history->ranges[base->range] == range && base->at.index < index) {
            level = base->level;
        }
    }
    return level;
}

bool history_has_gap(const struct history *history, struct history_point from,
                     struct history_point to)
{
    for (size_t i = 0; i < history->range_count; i++) {
        const struct history_range *range = &history->ranges[i];
        const bool is_over =
            i + 1 < history->range_count && range[1].chain == range->chain &&
            (range[1].first.index < from.index || range[1].first.time_ms < from.time_ms);
        if (range->ends_at_gap && !is_over && range->last.index < to.index &&
            range->last.time_ms < to.time_ms) {
            return true;
        }
    }
    return false;
}

bool history_fail(struct history *history, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    (void)vsnprintf(history->error, sizeof history->error, format, arguments);
    va_end(arguments);
    return false;
}

void history_free(struct history *history)
{
    if (history != NULL) {
        free(history->ranges);
        free(history->bases);
        history->source->free(history);
    }
}

void history_state_done(struct history_state *state)
{
    kv_free(state->kv);
    buf_done(&state->membership);
    *state = (struct history_state){0};
}
