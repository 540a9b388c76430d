/*
 * An AppendEntries message describes the terms of its entries by runs, as the log does. This file
 * writes those runs and compares them with the local log.
 */
#include "raft/internal.h"

#include "base/assert.h"

uint64_t append_terms_write(const struct log_terms *log, uint64_t first, uint64_t last,
                            struct raft_append_request *request)
{
    CHECK(first > log->base.index && first <= last);
    CHECK(last <= log->last);
    size_t count = 0;
    uint64_t index = first;
    for (size_t i = log_terms_runs_until(log, first) - 1; index <= last && count < RAFT_RUNS_MAX;
         i++) {
        uint64_t run_last = log_terms_run_last(log, i);
        uint64_t end = run_last < last ? run_last : last;
        request->runs[count++] =
            (struct raft_run){.term = log->runs[i].term, .count = end - index + 1};
        index = end + 1;
    }
    request->run_count = count;
    request->entry_count = index - first;
    return index - 1;
}

uint64_t append_terms_first_difference(const struct log_terms *log,
                                       const struct raft_append_request *request)
{
    uint64_t first = request->prev_index + 1;
    for (size_t i = 0; i < request->run_count; i++) {
        const struct raft_run *run = &request->runs[i];
        uint64_t last = first + run->count - 1;
        uint64_t different = log_terms_first_difference(log, first, last, run->term);
        if (different <= last) {
            return different;
        }
        first = last + 1;
    }
    return first;
}
