/*
 * Applies log entries outside a server, for kvapp recover and kvapp verify --apply. It obeys the
 * VOID decisions in the log and the user's --skip. If an entry crashes, does not finish or exhausts
 * the memory, the program names the entry and exits with status 1.
 */
#ifndef TOOLS_RECOVERY_LOG_REPLAY_H
#define TOOLS_RECOVERY_LOG_REPLAY_H

#include "base/pause.h"
#include "config/options.h"
#include "io/crash.h"
#include "node/quarantine/decisions.h"

struct kv;

enum { SKIPPED_RANGES_MAX = 64 };

struct log_replay {
    const char *path; /* of the data directory; borrowed */
    struct decisions decisions;
    struct index_range skipped[SKIPPED_RANGES_MAX];
    size_t skipped_count;
    uint64_t skipped_commands; /* how many commands --skip has removed */

    struct io_guard guard;
    const struct kv *kv;                /* to which the entry is applied */
    struct pauser pauser;               /* catches failed allocations */
    uint64_t limit_ms;                  /* of one entry; 0: none */
    uint64_t memory_max;                /* resident bytes */
    const struct entry *volatile entry; /* that is being applied, or NULL */
    volatile uint64_t entry_ms;
};

/* Reads --skip and --watchdog. Returns false with a sentence if --skip is malformed. */
bool log_replay_init(struct log_replay *replay, const char *path, const struct options *options,
                     char *error, size_t error_size);

/* Checks that --skip names only entries from `first` to `last`, as above. */
bool log_replay_check_skipped(const struct log_replay *replay, uint64_t first, uint64_t last,
                              char *error, size_t error_size);

/* Call log_replay_apply only between these two, after filling `decisions`. */
void log_replay_begin(struct log_replay *replay);
void log_replay_end(struct log_replay *replay);

void log_replay_apply(struct log_replay *replay, struct kv *kv, const struct entry *entry);

#endif
