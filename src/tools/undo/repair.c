/*
 * Carries out the plan in rounds, until it has nothing left to write:
 *
 *     plan ─► write ─► read the cluster's log ─► plan ─► ...
 *
 * A new conflict ends the rounds. Below LEVEL_TOMBSTONES, a conditional write cannot detect that
 * the application has just deleted something that was already missing. The log shows such a delete,
 * and the next round corrects the key.
 */
#include "tools/undo/writers.h"

#include "base/amounts.h"
#include "base/number.h"
#include "client/client.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "store/values/tombstones.h"
#include "store/values/value_kind.h"
#include "tools/shell/status/info.h"

#include <inttypes.h>
#include <unistd.h>

enum {
    FOLLOW_EVERY_MS = 250,  /* Older plans meet more tombstones of other keys. */
    ATTEMPT_MS = 3000,      /* for one request to one server */
    INTERRUPTED_MS = 10000, /* limits the retries after Ctrl-C */
    RETRY_MS = 50,
    POLL_NS = 1000 * 1000, /* A check for Ctrl-C is a system call, which takes longer than a key. */
    RESERVED_PARTS = 16,   /* of the memory for data stays free */
    LAST_ROUNDS = 2,       /* correct undo's own writes after an error or Ctrl-C */
};

/* Keys are restored in this order. A counter may issue the ids of records, and workers expect to
 * find the records that the elements of a queue name. */
enum phase { PHASE_COUNTERS, PHASE_RECORDS, PHASE_QUEUES, PHASES };

struct repair {
    struct plan *plan;
    struct undo_replay *replay;
    struct key_writer *writer;
    struct redis_writer *redis;
    struct etcd_writer *etcd;
    struct kvapp_client *reader; /* has a short timeout, to move on from a failed server */
    bool follows;
    uint64_t follow_ns;      /* when to read the log during a round */
    uint64_t keep_ns;        /* when to ask for tombstones again */
    uint64_t poll_ns;        /* when to check for Ctrl-C during a round */
    uint64_t conflict_count; /* the tracker's, at the last check */
    bool has_conflict;
    bool is_interrupted; /* at the last check */
    struct progress progress;
    uint64_t written;
    /* the present round */
    uint64_t room;
    uint64_t growth;
    uint64_t count;
    bool is_full;
};

uint64_t repair_room(struct kvapp_client *client)
{
    struct redis_link *link = redis_link_new(client, NULL, ATTEMPT_MS);
    const struct slice words[] = {slice_of_string("INFO"), slice_of_string("memory"),
                                  slice_of_string("migration")};
    struct kvapp_reply info;
    uint64_t room = UINT64_MAX;
    if (redis_link_call_at(link, REDIS_TO_LEADER, 0, words, 3, &info) == 0 &&
        info_text(&info, "migration_free_memory").size > 0) {
        const uint64_t left = info_number(&info, "migration_free_memory");
        room = minus(left, (left + info_number(&info, "used_memory_dataset")) / RESERVED_PARTS);
    }
    redis_link_free(link);
    return room;
}

static bool is_stopping(const struct repair *repair)
{
    return repair->writer->error[0] != '\0' || repair->is_interrupted || repair->has_conflict;
}

/* ---- following the log ---- */

static bool is_transient(int err)
{
    return err == KV_ERR_TIMEOUT || err == KV_ERR_CONNECTION || err == KV_ERR_LOGIN;
}

/* With --allow-log-gap, undo continues without a log that is gone. In the middle of a round, it
 * only waits for the end of the round. */
static void follow(struct repair *repair, bool is_between_rounds)
{
    struct key_writer *writer = repair->writer;
    const uint64_t began_ns = clock_now_ns();
    const bool allows_gap = repair->replay->request->allows_gap;
    int err;
    while (is_transient(err = undo_replay_follow(repair->replay, repair->reader,
                                                 allows_gap && is_between_rounds)) &&
           clock_now_ns() - began_ns <
               (interrupt_pending() ? INTERRUPTED_MS : writer->timeout_ms) * 1000000ULL) {
        (void)usleep(RETRY_MS * 1000);
    }
    const bool has_failed =
        is_transient(err) || err == KV_ERR_MISMATCH || (err != 0 && !allows_gap);
    if (has_failed && writer->error[0] == '\0') {
        (void)snprintf(writer->error, sizeof writer->error,
                       "cannot follow the cluster's log: %.900s", repair->replay->obstacle);
    }
    repair->follows = err == 0 || (!has_failed && !is_between_rounds);
    repair->follow_ns = err == 0 ? clock_now_ns() + FOLLOW_EVERY_MS * 1000000ULL : UINT64_MAX;
    repair->plan->present = kv_map(undo_replay_state(repair->replay));
    repair->plan->is_current = repair->follows;
    if (repair->conflict_count != repair->plan->tracker->conflict_count) {
        repair->conflict_count = repair->plan->tracker->conflict_count;
        repair->has_conflict = repair->has_conflict || plan_is_blocked(repair->plan);
    }
}

/* The commands for users, libraries and indexes take no condition. */
static bool has_guard(struct key_name key)
{
    return key.database < DATABASES || key.database == ETCD_KEYS_DATABASE;
}

/* Any guard makes the cluster keep tombstones. This one names a key that the user may access and
 * the shard owns. Only shard 0 has etcd keys, and it owns all of database 1. */
static void keep_tombstones(struct repair *repair, struct key_name key)
{
    const struct command guard = {.operation = OPERATION_GUARD,
                                  .database =
                                      (uint8_t)(key.database < DATABASES ? key.database : 1),
                                  .key = key.name,
                                  .number = 1,
                                  .last = 1};
    struct buf commands = {0};
    struct kvapp_reply reply;
    command_encode_into_batch(&guard, &commands);
    const struct command batch = command_batch(buf_slice(&commands), true);
    const int err = client_call(repair->writer->client, &batch, NULL, &reply);
    buf_done(&commands);
    repair->keep_ns = clock_now_ns() + TOMBSTONES_KEPT_MS / 10 * 1000000ULL;
    if (err != 0 && err != KV_ERR_CONDITION) {
        (void)key_writer_fail(repair->writer, err);
    }
}

/* Makes sure that the plan is not older than the tombstones. */
static void begin_tombstones(struct repair *repair)
{
    struct plan_cursor cursor = {0};
    struct planned_key key;
    bool has_key = false;
    while (!has_key && plan_next(repair->plan, &cursor, &key)) {
        has_key = outcome_is_write(key.outcome) && has_guard(key.key);
    }
    if (has_key) {
        repair->plan->has_tombstones = true;
        keep_tombstones(repair, key.key);
        follow(repair, true);
    }
    plan_cursor_done(&cursor);
}

/* ---- rounds ---- */

static enum phase phase_of(const struct planned_key *key)
{
    const struct item *item = key->intended;
    int64_t number;
    if (item != NULL && key->key.database < DATABASES && item->type == TYPE_STRING &&
        number_parse(item->value, &number)) {
        return PHASE_COUNTERS;
    }
    return item != NULL && value_kind(item->type)->shape.is_awaited ? PHASE_QUEUES : PHASE_RECORDS;
}

/* The growth is only an estimate, and the application writes too. So a round takes at most half of
 * the room, and the next one measures again. */
static bool take_room(struct repair *repair, const struct planned_key *key)
{
    const uint64_t growth = planned_key_growth(key);
    const uint64_t room = repair->growth == 0 ? repair->room : repair->room / 2;
    repair->is_full = growth > 0 && repair->growth + growth > room;
    repair->growth += repair->is_full ? 0 : growth;
    return !repair->is_full;
}

/* Does what is due after the write of this key. */
static void run_timers(struct repair *repair, struct key_name key)
{
    const uint64_t now_ns = clock_now_ns();
    if (repair->plan->has_tombstones && has_guard(key) && now_ns >= repair->keep_ns) {
        keep_tombstones(repair, key);
    }
    if (repair->follows && now_ns >= repair->follow_ns) {
        follow(repair, false);
    }
    if (now_ns >= repair->poll_ns) {
        repair->poll_ns = now_ns + POLL_NS;
        repair->is_interrupted = interrupt_pending();
        if (progress_is_due(&repair->progress)) {
            (void)fprintf(stderr, "%" PRIu64 " keys", repair->written);
        }
    }
}

/* Returns the next phase that may have keys to write, or PHASES. */
static enum phase write_keys(struct repair *repair, enum phase phase, bool only_corrects)
{
    struct plan_cursor cursor = {0};
    struct planned_key key;
    enum phase next = PHASES;
    bool is_accepted = true;
    while (is_accepted && !repair->is_full && (only_corrects || !is_stopping(repair)) &&
           plan_next(repair->plan, &cursor, &key)) {
        const enum phase found = outcome_is_write(key.outcome) ? phase_of(&key) : PHASES;
        next = phase < found && found < next ? found : next;
        if (found != phase || (only_corrects ? !key.note.has_own : !take_room(repair, &key))) {
            continue;
        }
        const bool is_written = key.key.database == ETCD_KEYS_DATABASE
                                    ? etcd_writer_add(repair->etcd, &key)
                                    : redis_writer_add(repair->redis, &key);
        is_accepted = is_written || (only_corrects && interrupt_pending());
        repair->count++;
        repair->written += key.note.attempts == 0;
        run_timers(repair, key.key);
    }
    plan_cursor_done(&cursor);
    (void)redis_writer_flush(repair->redis);
    (void)etcd_writer_flush(repair->etcd);
    /* After a write, the pass may have ended early, or the log may have changed the plan. */
    return repair->count == 0 ? next : phase + 1;
}

/* Writes the first phase that has anything left, and returns whether there was one. */
static bool run_round(struct repair *repair, bool only_corrects)
{
    repair->plan->now_ms = clock_wall_ms();
    repair->growth = 0;
    repair->count = 0;
    repair->is_full = false;
    repair->is_interrupted = interrupt_pending();
    for (enum phase phase = 0; phase < PHASES && (repair->count == 0 || only_corrects);) {
        phase = write_keys(repair, phase, only_corrects);
    }
    if (repair->count > 0 && repair->follows) {
        follow(repair, true);
    }
    repair->is_interrupted = interrupt_pending();
    return repair->count > 0;
}

static void run_rounds(struct repair *repair)
{
    struct key_writer *writer = repair->writer;
    repair->room = repair_room(repair->reader);
    if (repair->follows && repair->replay->request->selection.level >= LEVEL_TOMBSTONES) {
        begin_tombstones(repair);
    }
    while (run_round(repair, false) && !is_stopping(repair)) {
        repair->room =
            repair->is_full ? repair_room(repair->reader) : minus(repair->room, repair->growth);
    }
    if (writer->error[0] == '\0' && (repair->is_full || repair->is_interrupted)) {
        (void)snprintf(writer->error, sizeof writer->error, "%s",
                       repair->is_interrupted
                           ? "interrupted"
                           : "the remaining keys do not fit into memory beside the "
                             "application's; free memory, or raise the limit");
    }
    for (size_t i = 0; i < LAST_ROUNDS && is_stopping(repair) && repair->follows; i++) {
        (void)run_round(repair, true);
    }
}

bool repair_run(struct plan *plan, struct undo_replay *replay,
                const struct kvapp_client_options *options, struct key_writer *ret_writer)
{
    struct kvapp_client_options brief = *options;
    brief.timeout_ms = (uint32_t)least(options->timeout_ms, ATTEMPT_MS);
    *ret_writer = (struct key_writer){.plan = plan, .timeout_ms = options->timeout_ms};
    struct repair repair = {.plan = plan,
                            .replay = replay,
                            .writer = ret_writer,
                            .follows = plan->is_current && !plan->replaces,
                            .follow_ns = clock_now_ns() + FOLLOW_EVERY_MS * 1000000ULL,
                            .conflict_count = plan->tracker->conflict_count,
                            .progress = progress_of(false)};
    int err = kvapp_client_new(options, &ret_writer->client);
    err = err != 0 ? err : kvapp_client_new(&brief, &repair.reader);
    if (err != 0) {
        (void)snprintf(ret_writer->error, sizeof ret_writer->error, "%s", kvapp_err_sentence(err));
        kvapp_client_free(ret_writer->client);
        return false;
    }
    plan->tracker->is_writing = true;
    repair.redis = redis_writer_new(ret_writer);
    repair.etcd = etcd_writer_new(ret_writer);
    run_rounds(&repair);
    progress_end(&repair.progress);
    etcd_writer_free(repair.etcd);
    kvapp_client_free(repair.reader);
    kvapp_client_free(ret_writer->client);
    redis_writer_free(repair.redis);
    return ret_writer->error[0] == '\0';
}
