/*
 * Replays a history (tools/history/moment.h) for a user: shows progress, and obeys --skip. If an
 * entry crashes, does not finish or exhausts the memory, the program names the entry and exits with
 * status 1.
 */
#ifndef TOOLS_HISTORY_LOG_REPLAY_H
#define TOOLS_HISTORY_LOG_REPLAY_H

#include "base/pause.h"
#include "config/options.h"
#include "io/crash.h"
#include "tools/common/terminal.h"
#include "tools/history/moment.h"
#include "wire/peer_frames/quarantine.h"

enum { SKIPPED_RANGES_MAX = 64 };

struct log_replay {
    const char *path;     /* of the history; borrowed */
    struct moment moment; /* the caller ends it with moment_done */
    struct progress progress;
    struct index_range skipped[SKIPPED_RANGES_MAX];
    size_t skipped_count;
    uint64_t skipped_commands; /* how many commands --skip has removed */

    struct io_guard guard;
    struct pauser pauser;               /* catches failed allocations */
    uint64_t limit_ms;                  /* of one entry; 0: none */
    uint64_t memory_max;                /* resident bytes */
    const struct entry *volatile entry; /* the entry being applied, or NULL */
    volatile uint64_t entry_ms;
};

/* Reads --skip and --watchdog. Returns false with a message in `error` if --skip is malformed. */
bool log_replay_init(struct log_replay *replay, const char *path, const struct options *options,
                     char *error, size_t error_size);

/* Checks that --skip names only entries from `first` to `last`. Returns false with a message in
 * `error` otherwise. */
bool log_replay_check_skipped(const struct log_replay *replay, uint64_t first, uint64_t last,
                              char *error, size_t error_size);

/* Call moment_load and moment_advance on `moment` only between these two. */
void log_replay_begin(struct log_replay *replay);
void log_replay_end(struct log_replay *replay);

/* Replays the newest range to its end, from the newest base that precedes the skipped entries.
 * Returns false with history->error; `moment` then has a state only if the base was loaded. */
bool log_replay_whole(struct log_replay *replay, struct history *history);

#endif
