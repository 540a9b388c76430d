/*
 * Executes requests on a fork as a script does, and logs the fork's effects. Afterwards the store
 * must have the keys that the script has seen. A command that exceeds a limit must refuse the whole
 * script.
 */
#include "state.h"

#include "search/state/definitions/catalog.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/kv/fork_result.h"
#include "store/large_values/uploads.h"
#include "types/dump/dump.h"
#include "types/effects/effects.h"
#include "types/hash/hash_fields.h"

#include <stdio.h>

/* ---- comparing keys ---- */

static bool has_only_expired_fields(const struct map *map, const struct item *item)
{
    if ((item->type & ITEM_TYPE) != TYPE_HASH) {
        return false;
    }
    const struct collection hash = collection_of_item(item, map->time_ms);
    return fields_count(&hash) == 0;
}

/* Appends a key's value as clients see it; nothing if it has expired. */
static void describe(const struct map *map, unsigned database, const struct item *item,
                     struct buf *out)
{
    if (item != NULL && database == INDEXES_DATABASE) { /* SKIPINITIALSCAN stores a revision. */
        const struct catalog_entry entry = {catalog_name_of(item->key), item->value};
        catalog_list_commands((enum catalog_kind)item->key.data[0], &entry, true, out);
    } else if (item != NULL && database == TRUST_DATABASE && item->key.data[0] == 'd') {
        buf_put_u8(out, 1); /* KV.TRUST DISCONNECT stores only a revision. */
    } else if (item != NULL && !map_is_expired(map, item) && !has_only_expired_fields(map, item)) {
        buf_put_u8(out, item->type & ITEM_TYPE);
        buf_put_u64(out, item->facts.expires_ms);
        /* The usual form of a hash depends on fields that have expired but are still stored. */
        const bool is_hash = (item->type & ITEM_TYPE) == TYPE_HASH;
        dump_value(item, map->time_ms, is_hash ? RDB_HASH_EXPIRING : dump_type(item, map->time_ms),
                   out);
    }
}

/* Revisions may differ, since the fork cannot know how many entries its effects will take. */
static bool has_same_key(const struct map *map, unsigned database, const struct item *item)
{
    struct item room;
    const struct item *other = database < map->database_count
                                   ? items_get(&map->databases[database].items, item->key, &room)
                                   : NULL;
    struct buf expected = {0};
    struct buf found = {0};
    describe(map, database, item, &expected);
    describe(map, database, other, &found);
    const bool is_same = slice_equal(buf_slice(&expected), buf_slice(&found));
    buf_done(&expected);
    buf_done(&found);
    return is_same;
}

/* Checks that `other` has each key of `map`. The fork's change stream lags behind. */
static void check_keys(const struct run *run, const struct map *map, const struct map *other)
{
    for (unsigned i = 0; i < map->database_count; i++) {
        const struct items *items = &map->databases[i].items;
        if (i == UPLOADS_DATABASE ||
            (i < other->database_count &&
             map->databases[i].items_digest == other->databases[i].items_digest)) {
            continue;
        }
        struct elements_place place;
        struct item room;
        items_seek(items, slice_of(NULL, 0), &place);
        for (const struct item *item; (item = items_next(items, &place, &room)) != NULL;) {
            const bool is_stored_as_seen =
                changes_is_stream(map, i, item->key) || has_same_key(other, i, item);
            if (!is_stored_as_seen && run->traces) {
                printf("# differs: db %u, %.*s\n", i, (int)item->key.size, item->key.data);
            }
            CHECK(is_stored_as_seen);
        }
    }
}

static uint64_t settings_digest(const struct map *map)
{
    return map->databases[SETTINGS_DATABASE].items_digest;
}

/* `before` is a copy of the leader without the entry. Adopting must be the same as executing. */
static void check_adoption(struct run *run, struct kv *fork, struct kv *before)
{
    fork_result_end_entry(fork, kv_applied_index(run->leader));
    struct fork_result *result = fork_result_take(fork);
    if (result == NULL) {
        return;
    }
    if (kv_adopt(before, result)) {
        CHECK(map_digest(kv_map(before)) == map_digest(kv_map(run->leader)));
        CHECK(kv_weight(before) == kv_weight(run->leader));
        CHECK(kv_revision(before) == kv_revision(run->leader));
        CHECK(kv_time_ms(before) == kv_time_ms(run->leader));
        CHECK(kv_last_counts(before)->expired == kv_last_counts(run->leader)->expired);
        kv_report_adopted(before);
        CHECK(kv_has_new_changes(before) == kv_has_new_changes(run->leader));
        CHECK(slice_equal(kv_last_events(before), kv_last_events(run->leader)));
        CHECK(kv_store(before)->effects == NULL ||
              slice_equal(effects_bytes(kv_store(before)->effects),
                          effects_bytes(kv_store(run->leader)->effects)));
        CHECK(slice_equal(kv_journal_take(before, JOURNAL_TRACKING),
                          kv_journal_take(run->leader, JOURNAL_TRACKING)));
        run_reached(run, EVENT_SCRIPT_ADOPTED);
        if (kv_has_new_changes(before)) {
            run_reached(run, EVENT_CHANGES_ADOPTED);
        }
    }
    fork_result_free(result);
}

/* ---- logging the effects, as scripts/state/script.c does ---- */

static bool fits_series(struct slice effects)
{
    struct reader batches = reader_of(effects);
    bool fits = effects.size <= SERIES_SIZE_MAX && reader_count_sized(batches) <= SERIES_COUNT_MAX;
    while (fits && batches.left > 0) {
        const struct command batch = {.operation = OPERATION_BATCH,
                                      .commands = reader_sized(&batches)};
        fits = batch.commands.size <= COMMAND_SIZE_MAX - BATCH_HEADER_MAX &&
               command_check_logged(&batch) == 0;
    }
    return fits;
}

static void log_series(struct run *run, const struct entry_budget *budget, struct slice effects)
{
    struct reader batches = reader_of(effects);
    for (size_t count = 0; batches.left > 0; count++) {
        struct command batch = {.operation = OPERATION_BATCH, .commands = reader_sized(&batches)};
        batch.budget = *budget;
        batch.options =
            (batches.left > 0 ? OPTION_CONTINUED : 0) | (count > 0 ? OPTION_CONTINUES : 0);
        CHECK(apply_effects(run, &batch).status == 0);
        if (count == 1) {
            run_reached(run, EVENT_SCRIPT_SERIES);
        }
    }
}

/* Returns false if the effects are too large. */
static bool log_joined(struct run *run, const struct entry_budget *budget, struct slice effects)
{
    struct buf bytes = {0};
    uint32_t count = 0;
    for (struct reader batches = reader_of(effects); batches.left > 0; count++) {
        const struct command batch = {.operation = OPERATION_BATCH,
                                      .commands = reader_sized(&batches)};
        (batches.left > 0 ? command_encode_into_batch : command_encode)(&batch, &bytes);
    }
    struct upload upload;
    const bool fits = upload_bytes(run, buf_slice(&bytes), &upload);
    if (fits) {
        upload.has_effects = true;
        buf_clear(&bytes);
        upload_encode_join(&upload, count, run->level, &bytes);
        struct command join;
        CHECK(command_decode(buf_slice(&bytes), &join) == 0);
        join.budget = *budget;
        CHECK(apply_effects(run, &join).status == 0);
        run_reached(run, EVENT_SCRIPT_JOINED);
    }
    buf_done(&bytes);
    return fits;
}

/* Returns false if the effects are discarded. */
static bool log_effects(struct run *run, const struct kv *fork)
{
    const struct slice effects = kv_fork_effects(fork);
    const struct entry_budget budget = kv_fork_effects_budget(fork);
    if (fits_series(effects)) {
        log_series(run, &budget, effects);
        return effects.size > 0;
    }
    return log_joined(run, &budget, effects);
}

/* ---- a script ---- */

static bool is_limit(const struct reply *reply)
{
    return reply->status == KV_ERR_REPLY_TOO_LARGE || reply->status == KV_ERR_TOO_MUCH_WORK ||
           reply->status == KV_ERR_KEY_TOO_LARGE || reply_lacks_memory(reply);
}

/* Otherwise a later command could delete what a limit has kept this one from returning. */
static void check_all_or_nothing(const struct kv *fork, const struct reply *batch)
{
    bool has_hit_limit = is_limit(batch);
    for (struct reader replies = reader_of(batch->data); replies.left > 0;) {
        struct reply reply;
        CHECK(reply_decode(reader_sized(&replies), &reply) == 0);
        has_hit_limit = has_hit_limit || is_limit(&reply);
    }
    CHECK(!has_hit_limit || kv_fork_refusal(fork) != NULL);
}

/* Returns the size of the reply. */
static size_t call(struct run *run, struct kv *fork, enum origin origin)
{
    struct batch batch = {0};
    struct reply reply = {0};
    batch_add_request(run, &batch, fork, origin);
    if (batch.count > 0) {
        const struct command command = batch_command(&batch, 0);
        const uint64_t before = map_digest(kv_map(fork));
        kv_fork_limit_replies(fork, generate_one_in(&run->generator, 8) ? REPLY_SIZE_MAX
                                                                        : LOCAL_REPLY_SIZE_MAX);
        kv_fork_execute(fork, command.commands, origin == FROM_SCRIPT, &reply);
        const bool may_change = check_reply(run, &command, &reply, LOCAL_REPLY_SIZE_MAX);
        CHECK(may_change || kv_fork_refusal(fork) != NULL || map_digest(kv_map(fork)) == before);
        check_all_or_nothing(fork, &reply);
        batch_render(run, &batch, &command, &reply);
    }
    batch_done(&batch);
    return reply.data.size;
}

/* Returns the size of all replies. */
static size_t run_script(struct run *run, struct kv *fork)
{
    struct generator *generator = &run->generator;
    /* A transaction that contains a script also runs its other commands on the fork. */
    const bool is_in_transaction = generate_one_in(generator, 4);
    size_t size = 0;
    const size_t most = generate_one_in(generator, 6) ? 3 * BATCH_COUNT_MAX : 6;
    for (size_t left = 1 + generate_below(generator, most); left > 0; left--) {
        const bool is_own = !is_in_transaction || generate_one_in(generator, 2);
        size += call(run, fork, is_own ? FROM_SCRIPT : FROM_CLIENT_WITHOUT_UPLOADS);
    }
    return size;
}

void step_script(struct run *run)
{
    const uint64_t digest = kv_digest(run->leader);
    struct entry_budget budget = choose_budget(run);
    budget.work_max = run->level >= LEVEL_WORK ? WORK_TRANSACTION_MAX * WORK_SINGLE_FACTOR : 0;
    budget.replies = REPLIES_BOUNDED;
    budget.capacity = choose_capacity(run);
    struct kv *fork = kv_fork(run->leader);
    struct kv *before = kv_fork(run->leader);
    kv_note_effects(before, kv_store(run->leader)->effects != NULL);
    kv_journal_switch(before, JOURNAL_TRACKING, true);
    kv_store(before)->map.notify = kv_map(run->leader)->notify;
    kv_journal_switch(run->leader, JOURNAL_TRACKING, true);
    kv_fork_limit(fork, &budget);
    fork_result_prepare(fork, run->leader);
    kv_fork_begin(fork, run->time_ms);
    const size_t replies_size = run_script(run, fork);
    CHECK(kv_digest(run->leader) == digest);
    if (kv_fork_refusal(fork) != NULL) {
        run_reached(run, EVENT_SCRIPT_REFUSED);
        kv_free(before);
        kv_free(fork);
        return;
    }
    check_growth(&budget, kv_weight(run->leader), kv_weight(fork),
                 kv_fork_effects(fork).size + replies_size);
    /* A renamed change stream gets entries that the fork lacks. */
    const bool may_rename = settings_digest(kv_map(fork)) != settings_digest(kv_map(run->leader));
    if (log_effects(run, fork) && !may_rename) {
        check_keys(run, kv_map(fork), kv_map(run->leader));
        check_keys(run, kv_map(run->leader), kv_map(fork));
        check_adoption(run, fork, before);
    }
    kv_free(before);
    kv_free(fork);
}
