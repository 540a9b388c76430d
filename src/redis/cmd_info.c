/*
 * INFO. A request names sections, or a group of them: `default` is the same as no argument, and
 * `all` and `everything` add the per-command statistics.
 */
#include "redis/execute.h"
#include "redis/info.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"

static bool is_requested(const struct statistics_section *section,
                         const struct resp_request *request)
{
    for (size_t i = 1; i < request->count; i++) {
        if (argument_is(request, i, section->name) || argument_is(request, i, "all") ||
            argument_is(request, i, "everything") ||
            (argument_is(request, i, "default") && !section->is_extra)) {
            return true;
        }
    }
    return request->count == 1 && !section->is_extra;
}

static void cmd_info(const struct handler_call *call)
{
    info_write(call->front, call->request, call->writer);
}

void info_write(struct front *front, const struct resp_request *request,
                const struct resp_writer *writer)
{
    struct buf text = {0};
    server_stats_step(front);
    for (enum section i = 0; i < SECTION_COUNT; i++) {
        const struct statistics_section *section = &statistics_sections[i];
        if (is_requested(section, request)) {
            buf_print(&text, "%s# %s\r\n", text.size == 0 ? "" : "\r\n", section->title);
            statistics_write_info(front, i, &text);
        }
    }
    put_text_and_free(writer, &text);
}

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "info",
     .arity = -1,
     .flags = ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .group = "server",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Reports server status and metrics, by section",
     .syntax = "[section...]",
     .categories = "dangerous",
     .redis = HANDLER(.execute = cmd_info, .id = REDIS_INFO)},
};

const struct command_rows redis_info_rows = COMMAND_ROWS(rows);
