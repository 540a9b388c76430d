/* A state machine whose entries go through a tracker, and an undo that writes to it directly. */
#ifndef TEST_UNDO_DRIVER_H
#define TEST_UNDO_DRIVER_H

#include "../../etcd/state/etcd_driver.h"
#include "etcd/state/versions.h"
#include "store/commands/call.h"
#include "store/commands/translation.h"
#include "tools/undo/etcd_operations.h"
#include "tools/undo/patch.h"
#include "tools/undo/plan.h"
#include "types/dump/dump.h"
#include "types/rdb/write.h"

#include <inttypes.h>
#include <stdio.h>

struct site {
    struct driver driver;
    struct buf log; /* for each entry: time u64, command sized */
    struct mistake mistake;
    struct tracker tracker;
    struct plan plan;
    uint64_t session; /* of undo */
    uint64_t sequence;
    struct buf planned; /* undo's writes, each sized, until they are applied */
};

/* The mistake is every write of this command. */
static inline void site_init(struct site *site, const char *command)
{
    *site = (struct site){.driver = driver_with(&kv_options_default),
                          .mistake = {.first = 1,
                                      .last = UINT64_MAX,
                                      .until_ms = UINT64_MAX,
                                      .is_search = true,
                                      .filter.command = command,
                                      .databases = REDIS_DATABASES | 1U << ETCD_KEYS_DATABASE}};
    tracker_init(&site->tracker, &site->mistake);
    tracker_attach(&site->tracker, site->driver.kv);
    site->plan = (struct plan){
        .tracker = &site->tracker, .present = kv_map(site->driver.kv), .is_current = true};
}

static inline void site_done(struct site *site)
{
    map_check(&site->tracker.keys.intended->map);
    tracker_done(&site->tracker);
    driver_done(&site->driver);
    buf_done(&site->log);
    buf_done(&site->planned);
}

static inline uint64_t site_next_index(const struct site *site)
{
    return kv_applied_index(site->driver.kv) + 1;
}

static inline struct reply site_apply_bytes(struct site *site, struct slice bytes)
{
    const struct entry entry = {.index = site_next_index(site),
                                .time_ms = site->driver.time_ms,
                                .kind = ENTRY_COMMAND,
                                .payload = bytes};
    buf_put_u64(&site->log, entry.time_ms);
    buf_put_sized(&site->log, bytes);
    tracker_begin_entry(&site->tracker, site->driver.kv, &entry);
    const struct reply reply = apply_bytes(&site->driver, bytes);
    tracker_end_entry(&site->tracker);
    return reply;
}

static inline struct reply site_apply(struct site *site, struct command command)
{
    buf_clear(&site->driver.bytes);
    command_encode(&command, &site->driver.bytes);
    return site_apply_bytes(site, buf_slice(&site->driver.bytes));
}

/* Appends the commands for a request, as in a batch. Returns false if it is invalid. */
static inline bool translate(const struct command_row *row, const struct slice *words, size_t count,
                             struct translation_context context, struct buf *commands)
{
    struct buf notes = {0};
    context.level = LEVEL_NEWEST;
    struct translation translation = {.row = row,
                                      .arguments = words,
                                      .count = count,
                                      .context = &context,
                                      .commands = commands,
                                      .notes = &notes};
    const bool is_valid = command_row_fits_arity(row, count) && command_translate(&translation);
    buf_done(&translation.error);
    buf_done(&notes);
    return is_valid;
}

/* ---- undo ---- */

static inline bool plan_batch(void *context, const struct command *batch)
{
    struct site *site = context;
    struct command command = *batch;
    command.session = site->session;
    command.sequence = ++site->sequence;
    command.acknowledged = site->sequence - 1;
    command_encode_into_batch(&command, &site->planned);
    return true;
}

static inline void plan_etcd_put(struct site *site, const struct planned_key *key)
{
    struct buf request = {0};
    struct buf arguments = {0};
    char mark[64];
    (void)snprintf(mark, sizeof mark, "1{1=3 2=2 3='k' 6=%" PRIu64 "}", OWN_TXN_MARK);
    (void)encode_text(mark, &request);
    const size_t success = protobuf_begin(&request, 2);
    const size_t operation = protobuf_begin(&request, 2);
    protobuf_put_bytes(&request, 1, key->key.name);
    protobuf_put_bytes(&request, 2, etcd_version_of(key->intended).value);
    protobuf_put_number(&request, 3, (uint64_t)etcd_version_of(key->intended).lease);
    protobuf_end(&request, operation);
    protobuf_end(&request, success);
    const struct command put = etcd_call_make(ETCD_CALL_TXN, buf_slice(&request), 0, &arguments);
    command_encode_into_batch(&put, &site->planned);
    buf_done(&request);
    buf_done(&arguments);
}

/* Restores or deletes the key if it still has its revision. */
static inline void plan_whole_value(struct site *site, const struct planned_key *key)
{
    const struct translation_context context = {.database = (uint8_t)key->key.database};
    struct buf commands = {0};
    struct buf dump = {0};
    char expiry[24] = "";
    struct command guard = command_guard(
        key->key.name, key->present == NULL ? 0 : key->present->facts.modify, BATCH_COUNT_MAX);
    guard.database = context.database;
    command_encode_into_batch(&guard, &commands);
    if (key->intended != NULL) {
        const enum rdb_type type = dump_type(key->intended, site->plan.now_ms);
        buf_put_u8(&dump, (uint8_t)type);
        dump_value(key->intended, site->plan.now_ms, type, &dump);
        rdb_put_footer(&dump, 0, RDB_VERSION_FIELDS);
        (void)snprintf(expiry, sizeof expiry, "%" PRIu64, key->intended->facts.expires_ms);
    }
    const struct slice words[] = {text(key->intended != NULL ? "restore" : "del"),
                                  key->key.name,
                                  text(expiry),
                                  buf_slice(&dump),
                                  text("replace"),
                                  text("absttl")};
    assert_true(translate(command_row_named(words[0]), words, key->intended != NULL ? 6 : 2,
                          context, &commands));
    const struct command batch = command_batch(buf_slice(&commands), true);
    (void)plan_batch(site, &batch);
    buf_done(&commands);
    buf_done(&dump);
}

/* Collects the writes of one round in site->planned, and returns the number of keys. */
static inline size_t site_plan_round(struct site *site, bool patches)
{
    if (site->session == 0) {
        site->mistake.last = site->tracker.found.last;
        site->session =
            site_apply(site, (struct command){.operation = OPERATION_OPEN_SESSION}).revision;
        site->tracker.is_writing = true;
        tracker_own_session(&site->tracker, site->session);
    }
    size_t count = 0;
    struct plan_cursor cursor = {0};
    site->plan.now_ms = site->driver.time_ms;
    for (struct planned_key key; plan_next(&site->plan, &cursor, &key);) {
        if (!outcome_is_write(key.outcome)) {
            continue;
        }
        count++;
        if (key.key.database == ETCD_KEYS_DATABASE) {
            plan_etcd_put(site, &key);
        } else if (patches && key.intended != NULL &&
                   patch_is_possible(key.intended, key.present)) {
            assert_true(patch_send(&(struct patch){key.key, &key.note, key.intended, key.present,
                                                   site->plan.now_ms, plan_batch, site, 0}));
        } else {
            plan_whole_value(site, &key);
        }
        plan_note_send(&site->plan, key.key, SEND_ACCEPTED);
    }
    plan_cursor_done(&cursor);
    return count;
}

static inline void site_apply_round(struct site *site)
{
    for (struct reader writes = reader_of(buf_slice(&site->planned)); writes.left > 0;) {
        (void)site_apply_bytes(site, reader_sized(&writes));
    }
    buf_clear(&site->planned);
}

/* Returns how many keys another process would write, which knows only the log. */
static inline size_t site_second_run(const struct site *site)
{
    struct site second;
    site_init(&second, NULL);
    second.mistake = site->mistake;
    for (struct reader log = reader_of(buf_slice(&site->log)); log.left > 0;) {
        second.driver.time_ms = reader_u64(&log);
        (void)site_apply_bytes(&second, reader_sized(&log));
    }
    const size_t count = site_plan_round(&second, false);
    site_done(&second);
    return count;
}

/* Returns OUTCOMES for a key that the plan does not mention. */
static inline enum outcome site_outcome(const struct site *site, struct key_name name)
{
    struct plan_cursor cursor = {0};
    struct planned_key key;
    key_cursor_seek(&cursor.notes, name);
    const bool is_found = plan_next(&site->plan, &cursor, &key) &&
                          key.key.database == name.database && slice_equal(key.key.name, name.name);
    plan_cursor_done(&cursor);
    return is_found ? key.outcome : OUTCOMES;
}

#endif
