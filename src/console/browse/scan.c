/* Divides a listing or a search into small steps. Its state is query->scan. */
#include "console/browse/query.h"

#include "base/amounts.h"
#include "base/glob.h"
#include "base/json.h"
#include "server/connections/front.h"

enum {
    MATCH_SIZE_MAX = 256,
    STEP_US = 10,               /* which a request of another client may have to wait */
    VISITS_PER_CLOCK_READ = 16, /* Reading the clock costs about as much as skipping a key. */
    CHEAP_SIZE_MAX = 256,       /* The clock is read after matching more bytes than this. */
    REPORT_US = 300 * 1000,     /* after which a search responds with its progress */
};

static uint64_t clock_us(const struct query *query)
{
    return io_clock_us(query->viewer.connection->front->io);
}

bool scan_prepare(struct query *query, struct slice prefix, const char *array)
{
    const struct slice match = query_text(query, PARAMETER_MATCH);
    struct key_scan *scan = &query->scan;
    if (match.size > MATCH_SIZE_MAX) {
        reply_fail(query, 400, "the pattern is longer than 256 bytes");
        return false;
    }
    if (scan->report_us == 0) {
        scan->report_us = clock_us(query) + REPORT_US;
        scan->glob = match.size > 0 ? glob_new(match) : NULL;
        buf_append_slice(&scan->position, prefix);
        buf_append_slice(&scan->position, query_text(query, PARAMETER_FROM));
        json_begin_array(&query->out, array);
    }
    return true;
}

bool scan_prepare_elements(struct query *query, enum value_type type)
{
    query->scan.type = type;
    return reply_needs_order(query, type == TYPE_STREAM, &query->scan.is_backward) &&
           scan_prepare(query, slice_of(NULL, 0), "items");
}

void scan_begin_step(struct query *query)
{
    query->scan.step_us = clock_us(query);
    query->scan.has_time = true;
}

void scan_count(struct query *query, bool was_costly)
{
    struct key_scan *scan = &query->scan;
    scan->visits++;
    if (was_costly || scan->visits % VISITS_PER_CLOCK_READ == 0) {
        scan->has_time = clock_us(query) < scan->step_us + STEP_US;
    }
}

bool scan_should_respond(const struct query *query)
{
    const struct key_scan *scan = &query->scan;
    return (scan->visits > 0 && scan->step_us > scan->report_us) ||
           !reply_has_room(query, scan->entries);
}

bool scan_matches(struct query *query, struct string_value text, size_t *budget)
{
    const size_t size = least(text.size, *budget);
    query->scan.is_truncated = query->scan.is_truncated || size < text.size;
    *budget = minus(*budget, size + 1); /* Empty texts must use it up, too. */
    if (!string_value_has_blocks(&text)) {
        return glob_fits(query->scan.glob, slice_of(text.bytes, size));
    }
    struct buf copy = {0};
    string_value_read(&text, 0, size, buf_reserve(&copy, size + 1));
    const bool is_match = glob_fits(query->scan.glob, slice_of(copy.data, size));
    buf_done(&copy);
    return is_match;
}

void scan_count_element(struct query *query, bool is_match, size_t budget)
{
    query->scan.entries += is_match ? 1 : 0;
    if (query->scan.glob != NULL) {
        scan_count(query, is_match || SEARCHED_SIZE_MAX - budget > CHEAP_SIZE_MAX);
    }
}

enum route_step scan_finish_elements(struct query *query, bool has_more)
{
    const struct key_scan *scan = &query->scan;
    buf_put_u8(&query->out, ']');
    if (has_more) {
        reply_put_escaped(&query->out, "next", buf_slice(&scan->position));
    }
    if (scan->glob != NULL) {
        json_put_number(&query->out, "searched", scan->visits);
        json_put_bool(&query->out, "truncated", scan->is_truncated);
    }
    return ROUTE_DONE;
}
