/* MEMORY, except MEMORY USAGE, which looks at a key: src/store/commands/keys.c. */
#include "cluster/interface/health.h"
#include "redis/execute.h"
#include "server/connections/front.h"

#include <malloc.h>

static void cmd_memory_stats(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    const uint64_t keys = kv_key_count(view_keys(call->front->node));
    struct memory_use use;
    memory_use(call->front, &use);
    const uint64_t indexes = memory_of_indexes(call->front->memory);
    resp_map(writer, indexes > 0 ? 7 : 6);
    resp_field_integer(writer, "peak.allocated", (int64_t)use.peak);
    resp_field_integer(writer, "total.allocated", (int64_t)use.used);
    resp_field_integer(writer, "overhead.total", (int64_t)(use.used - use.dataset));
    resp_field_integer(writer, "keys.count", (int64_t)keys);
    resp_field_integer(writer, "keys.bytes-per-key", (int64_t)(keys == 0 ? 0 : use.dataset / keys));
    resp_field_integer(writer, "dataset.bytes", (int64_t)use.dataset);
    if (indexes > 0) {
        resp_field_integer(writer, "indexes.bytes", (int64_t)indexes);
    }
}

static void cmd_memory_doctor(const struct handler_call *call)
{
    struct health health;
    struct buf text = {0};
    view_health(call->front->node, HEALTH_WITH_KEYS, &health);
    for (size_t i = 0; i < health.count; i++) {
        const enum health_problem problem = health.findings[i].problem;
        if (problem == HEALTH_MEMORY_FULL || problem == HEALTH_MEMORY_LOW ||
            problem == HEALTH_INDEX_MEMORY) {
            buf_print(&text, "%s\n", health.findings[i].sentence);
        }
    }
    if (text.size == 0) {
        buf_print(&text, "All members have enough memory.\n");
    }
    put_text_and_free(call->writer, &text);
}

static void cmd_memory_purge(const struct handler_call *call)
{
    memory_trim_now(call->front->memory);
    resp_status(call->writer, "OK");
}

static void cmd_memory_malloc_stats(const struct handler_call *call)
{
    struct buf text = {0};
#ifdef __GLIBC__
    const struct mallinfo2 info = mallinfo2();
    buf_print(&text,
              "allocated: %zu\nfree, not released: %zu\nheap: %zu\nmmap: %zu in %zu regions\n",
              info.uordblks + info.hblkhd, info.fordblks, info.arena, info.hblkhd, info.hblks);
#else
    buf_print(&text, "Stats not supported for the current allocator");
#endif
    put_text_and_free(call->writer, &text);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("memory|doctor"),
     .arity = 2,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Reports whether memory is low",
     .redis = HANDLER(.execute = cmd_memory_doctor)},
    {.name = WITH_DEFAULTS("memory|malloc-stats"),
     .arity = 2,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Returns how much memory the C library's allocator holds",
     .redis = HANDLER(.execute = cmd_memory_malloc_stats)},
    {.name = WITH_DEFAULTS("memory|purge"),
     .arity = 2,
     .since = "4.0.0",
     .complexity = "O(N), N free chunks",
     .summary = "Returns free memory to the system",
     .redis = HANDLER(.execute = cmd_memory_purge)},
    {.name = WITH_DEFAULTS("memory|stats"),
     .arity = 2,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Returns a breakdown of the server's memory usage",
     .redis = HANDLER(.execute = cmd_memory_stats)},
};

const struct command_rows redis_memory_rows = COMMAND_ROWS(rows);
