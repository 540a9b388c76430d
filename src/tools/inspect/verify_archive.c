#include "tools/inspect/verify_archive.h"

#include "tools/archive/catalog.h"
#include "tools/common/exit_status.h"
#include "tools/history/archive_history.h"
#include "tools/history/log_replay.h"
#include "tools/inspect/inspect.h"

#include <inttypes.h>
#include <stdio.h>

/* Replays from a base to the next one, or to the end of its range. */
static bool apply_from(struct log_replay *replay, struct history *history, size_t position)
{
    const struct history_base *base = &history->bases[position];
    const bool has_next = position + 1 < history->base_count && base[1].range == base->range;
    const struct moment_target from = {.kind = MOMENT_REVISION, .value = base->at.index};
    const struct moment_target to = {.kind = has_next ? MOMENT_REVISION : MOMENT_END,
                                     .value = has_next ? base[1].at.index : 0};
    replay->moment.chain = history->ranges[base->range].chain;
    log_replay_begin(replay);
    const bool is_applied =
        moment_load(&replay->moment, history, from) && moment_advance(&replay->moment, to);
    log_replay_end(replay);
    moment_done(&replay->moment);
    return is_applied;
}

/* Returns how many bases have failed. */
static size_t apply_log(struct log_replay *replay, struct history *history)
{
    size_t count = 0;
    for (size_t i = 0; i < history->base_count; i++) {
        if (!apply_from(replay, history, i)) {
            printf("%s\n", history->error);
            count++;
        }
    }
    return count;
}

/* Returns their number. */
static size_t print_problems(struct history *history)
{
    const struct catalog *catalog = archive_history_catalog(history);
    printf("%.*s", SLICE_ARGS(buf_slice(&catalog->problems)));
    const size_t count = history->range_count;
    if (count > 0 &&
        history->ranges[count - 1].chain == catalog->chains[catalog->chain_count - 1].tail.chain) {
        return catalog->problem_count;
    }
    printf("%s: no intact backup precedes the newest part of the log, so that part cannot be "
           "restored\n",
           history->name);
    return catalog->problem_count + 1;
}

int verify_archive(const char *word, const struct options *options)
{
    char error[HISTORY_ERROR_SIZE];
    struct log_replay replay;
    if (options_given(options, OPTION_SKIP)) {
        return tool_error("verify", EXIT_USAGE, "--skip needs a data directory");
    }
    CHECK(log_replay_init(&replay, word, options, error, sizeof error));
    struct history *history = archive_history_open(word, ARCHIVE_CHECK_ALL, error, sizeof error);
    if (history == NULL) {
        return tool_error("verify", EXIT_USAGE, "%s", error);
    }
    const bool applies = options_number(options, OPTION_APPLY) != 0;
    size_t count = applies ? apply_log(&replay, history) : 0;
    count += print_problems(history);
    if (count == 0) {
        printf("%s: no problems found: ", word);
    } else {
        printf("%s: %zu %s found: ", word, count, count == 1 ? "problem" : "problems");
    }
    const struct catalog *catalog = archive_history_catalog(history);
    printf("%zu %s, %zu log %s%s\n", catalog->backup_count,
           catalog->backup_count == 1 ? "backup" : "backups", catalog->object_count,
           catalog->object_count == 1 ? "object" : "objects",
           applies && count == 0 ? ", and all entries can be applied" : "");
    inspect_print_ranges(history, false);
    history_free(history);
    return inspect_flush("verify", count == 0 ? EXIT_DONE : EXIT_FAILED);
}
