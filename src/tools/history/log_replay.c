#include "tools/history/log_replay.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "cluster/quarantine/crash_record.h"
#include "cluster/quarantine/explain.h"
#include "store/kv/kv.h"
#include "tools/common/time_text.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- --skip ---- */

/* Parses "17" or "17-20", and returns what follows; NULL if it is neither. */
static const char *parse_range(const char *text, struct index_range *ret_range)
{
    char *end = NULL;
    if (*text < '1' || *text > '9') {
        return NULL;
    }
    ret_range->first = strtoull(text, &end, 10);
    ret_range->last = ret_range->first;
    if (end[0] == '-' && end[1] >= '1' && end[1] <= '9') {
        ret_range->last = strtoull(end + 1, &end, 10);
    }
    return ret_range->first <= ret_range->last ? end : NULL;
}

bool log_replay_init(struct log_replay *replay, const char *path, const struct options *options,
                     char *error, size_t error_size)
{
    *replay =
        (struct log_replay){.path = path, .limit_ms = options_number(options, OPTION_WATCHDOG)};
    const char *at = options_string(options, OPTION_SKIP);
    while (at != NULL) {
        at = replay->skipped_count == SKIPPED_RANGES_MAX
                 ? NULL
                 : parse_range(at, &replay->skipped[replay->skipped_count++]);
        if (at == NULL || (*at != ',' && *at != '\0')) {
            return EXPLAINED(false, error, error_size,
                             "--skip takes up to %d indexes or ranges, such as 17 or 17-20,31",
                             SKIPPED_RANGES_MAX);
        }
        at = *at == ',' ? at + 1 : NULL;
    }
    return true;
}

bool log_replay_check_skipped(const struct log_replay *replay, uint64_t first, uint64_t last,
                              char *error, size_t error_size)
{
    for (size_t i = 0; i < replay->skipped_count; i++) {
        const struct index_range *range = &replay->skipped[i];
        if (range->first < first || range->last > last) {
            const bool is_early = range->first < first;
            return EXPLAINED(false, error, error_size,
                             "entry %" PRIu64 " cannot be skipped: %s %" PRIu64,
                             is_early ? range->first : range->last,
                             is_early ? "the oldest snapshot already contains the entries up to"
                                      : "the log ends with entry",
                             is_early ? first - 1 : last);
        }
    }
    return true;
}

static bool is_skipped(const struct log_replay *replay, uint64_t index)
{
    for (size_t i = 0; i < replay->skipped_count; i++) {
        if (replay->skipped[i].first <= index && index <= replay->skipped[i].last) {
            return true;
        }
    }
    return false;
}

/* ---- in signal handlers ---- */

[[noreturn]] static void fail(const struct log_replay *replay, enum crash_cause cause)
{
    const struct entry *entry = replay->entry;
    struct command command;
    struct label label = {0};
    if (pausing.subject.command != NULL) {
        label = label_of_command(pausing.subject.command);
    } else if (command_decode(entry_command(entry->kind, entry->payload), &command) == 0) {
        label = label_of_command(&command);
    }
    char text[ENTRY_TEXT_SIZE];
    printf("%s: %s cannot be applied: %s.\n"
           "Servers are held at this entry. To void it in a running cluster, start with `kvapp "
           "client quarantine "
           "void --dry-run`.\nTo skip it offline, pass %" PRIu64 " to `kvapp recover --skip`.\n",
           replay->path, quarantine_entry_text(entry->index, &label, entry->time_ms, text),
           crash_cause_text(cause), entry->index);
    (void)fflush(stdout);
    _exit(EXIT_FAILURE);
}

static const char *on_tick(struct io_guard *guard, uint32_t ms, bool)
{
    struct log_replay *replay = CONTAINER_OF(guard, struct log_replay, guard);
    if (replay->entry == NULL) {
        return NULL;
    }
    replay->entry_ms += ms;
    if (replay->limit_ms != 0 &&
        replay->entry_ms >= replay->limit_ms + kv_explained_ms(replay->moment.state.kv)) {
        fail(replay, CRASH_TIMEOUT);
    }
    if (io_resident_bytes() > replay->memory_max) {
        fail(replay, CRASH_MEMORY);
    }
    return NULL;
}

static void on_fault(struct io_guard *guard, int number)
{
    const struct log_replay *replay = CONTAINER_OF(guard, struct log_replay, guard);
    if (replay->entry != NULL) {
        fail(replay, number == SIGABRT ? CRASH_CHECK : CRASH_SIGNAL);
    }
}

/* ---- applying ---- */

/* Stops a little before the OOM killer would, which leaves no chance to name the entry. */
static uint64_t memory_max(void)
{
    struct io_memory memory;
    io_memory(NULL, &memory);
    uint64_t most = UINT64_MAX;
    for (size_t i = 0; i < memory.limit_count; i++) {
        most = least(most, io_resident_bytes() + memory.limits[i].available / 8 * 7);
    }
    return most;
}

static void never_pause(struct pauser *)
{
    pausing.budget = INT64_MAX;
}

static void on_no_memory(struct pauser *pauser, size_t)
{
    fail(CONTAINER_OF(pauser, struct log_replay, pauser), CRASH_MEMORY);
}

static bool apply(struct moment *moment, const struct entry *entry, struct slice command)
{
    struct log_replay *replay = CONTAINER_OF(moment, struct log_replay, moment);
    if (command.size > 0 && is_skipped(replay, entry->index)) {
        command = slice_of(NULL, 0);
        replay->skipped_commands++;
        moment->is_altered = true;
    }
    if (entry->index % 64 == 0 && progress_is_due(&replay->progress)) {
        (void)fprintf(stderr, "replaying: revision %" PRIu64 ", %s", entry->index,
                      time_text_local(entry->time_ms).text);
    }
    struct reply reply;
    replay->pauser = (struct pauser){.pause = never_pause,
                                     .wait_for_memory = on_no_memory,
                                     .budget = INT64_MAX,
                                     .allocations = INT64_MAX};
    replay->entry_ms = 0;
    pause_begin(&replay->pauser);
    replay->entry = entry;
    kv_apply(moment->state.kv, entry->index, entry->time_ms, command, &reply);
    replay->entry = NULL;
    pause_end();
    return true;
}

void log_replay_begin(struct log_replay *replay)
{
    replay->moment.apply = apply;
    replay->progress = progress_of(false);
    replay->memory_max = memory_max();
    replay->guard = (struct io_guard){.on_tick = on_tick, .on_fault = on_fault};
    (void)io_guard_start(&replay->guard);
}

void log_replay_end(struct log_replay *replay)
{
    io_guard_stop(&replay->guard);
    progress_end(&replay->progress);
}

bool log_replay_whole(struct log_replay *replay, struct history *history)
{
    if (history->base_count == 0) {
        return history_fail(history, "%s: no intact snapshot covers the entries before the log",
                            history->name);
    }
    const struct history_base *base = &history->bases[history->base_count - 1];
    const struct history_range *range = &history->ranges[base->range];
    if (!log_replay_check_skipped(replay, range->first.index + 1, range->last.index, history->error,
                                  sizeof history->error)) {
        return false;
    }
    for (size_t i = 0; i < replay->skipped_count; i++) {
        while (base->at.index >= replay->skipped[i].first) {
            base--;
        }
    }
    log_replay_begin(replay);
    const bool is_replayed =
        moment_load(&replay->moment, history,
                    (struct moment_target){.kind = MOMENT_REVISION, .value = base->at.index}) &&
        moment_advance(&replay->moment, (struct moment_target){.kind = MOMENT_END});
    log_replay_end(replay);
    return is_replayed;
}
