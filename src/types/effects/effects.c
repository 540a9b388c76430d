#include "types/effects/effects.h"

#include "base/memory.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "store/encoding/reply_value.h"
#include "store/executor/executor.h"
#include "store/records/source.h"
#include "store/slots/records.h"
#include "store/values/links.h"
#include "store/values/savepoint.h"
#include "types/dump/load.h"
#include "types/effects/compare.h"
#include "types/effects/verbatim.h"

#include <stdio.h>
#include <stdlib.h>

struct effects {
    struct journal *journal;
    struct write_observer *observer; /* If set, the fields below are unused. */
    struct emitter out;
    struct emitter_state transaction; /* at the start of the transaction */
    uint64_t observed_count;          /* of the current entry's finished writes, with an observer */
    /* the current write */
    verbatim_function *emit; /* NULL: the states are compared */
    uint64_t digest_before;  /* with `emit` */
    struct savepoint before; /* without it */
    bool was_frozen;         /* by a split */
    /* A large RESTORE is several KV.LOAD calls. They share `before` and are compared as one write,
     * so that a long stream can be sent whole. */
    bool is_loading;
};

/* The emitter's buffer moves here at the end of an entry. Its first byte says where the effects
 * begin, because the emitter leaves room in front of them. */
static struct buf *finished(const struct effects *effects)
{
    return &effects->journal->sections[JOURNAL_EFFECTS];
}

static void effects_start(struct store *store)
{
    if (store->effects == NULL) {
        store->effects = memory_new(1, sizeof *store->effects);
        store->effects->journal = &store->map.journal;
        store->effects->out.limit = EFFECTS_LIMIT_DEFAULT;
        journal_switch(&store->map.journal, JOURNAL_EFFECTS, true);
    }
}

static void effects_stop(struct store *store)
{
    struct effects *effects = store->effects;
    if (effects->is_loading) {
        savepoint_release(&effects->before, &store->map);
    }
    emitter_done(&effects->out);
    buf_done(finished(effects));
    journal_switch(effects->journal, JOURNAL_EFFECTS, false);
    free(effects);
    store->effects = NULL;
}

static void effects_set_limit(struct effects *effects, size_t size)
{
    effects->out.limit = size;
}

void effects_observe(struct effects *effects, struct write_observer *observer)
{
    effects->observer = observer;
}

uint64_t effects_observed_position(const struct effects *effects)
{
    return effects->observed_count;
}

struct slice effects_bytes(const struct effects *effects)
{
    if (effects == NULL || finished(effects)->size == 0) {
        return slice_of(NULL, 0);
    }
    const struct buf *bytes = finished(effects);
    return slice_of(bytes->data + bytes->data[0], bytes->size - bytes->data[0]);
}

bool effects_are_lost(const struct effects *effects)
{
    return effects != NULL && journal_has_gap(effects->journal, JOURNAL_EFFECTS);
}

uint32_t effects_needs(const struct effects *effects)
{
    return effects->out.state.needs;
}

struct buf effects_take(struct effects *effects)
{
    struct buf bytes = {0};
    buf_move(&bytes, finished(effects));
    return bytes;
}

/* ---- entries and transactions ---- */

static void effects_after_change(struct store *store);

static void end_loading(struct store *store)
{
    if (store->effects->is_loading) {
        store->effects->is_loading = false;
        effects_after_change(store);
    }
}

void effects_begin_entry(struct effects *effects)
{
    buf_move(&effects->out.bytes, finished(effects));
    emitter_begin_entry(&effects->out);
    effects->observed_count = 0;
}

void effects_end_entry(struct store *store)
{
    end_loading(store);
    struct emitter *out = &store->effects->out;
    emitter_end_entry(out, &store->map);
    journal_set_gap(&store->map.journal, JOURNAL_EFFECTS, out->state.is_lost);
    if (out->bytes.size > out->start) {
        CHECK(out->start > 0 && out->start <= UINT8_MAX);
        out->bytes.data[0] = (uint8_t)out->start;
    } else {
        buf_clear(&out->bytes);
    }
    buf_move(finished(store->effects), &out->bytes);
}

static size_t effects_size(const struct effects *effects)
{
    return effects->out.bytes.size + effects->out.fields.size;
}

static void effects_begin_transaction(struct store *store)
{
    if (store->effects->observer != NULL) {
        store->effects->observer->begin_transaction(store->effects->observer);
        return;
    }
    end_loading(store);
    store->effects->transaction = emitter_mark(&store->effects->out);
}

static void effects_roll_back(struct store *store)
{
    struct effects *effects = store->effects;
    if (effects->observer != NULL) {
        effects->observer->roll_back(effects->observer);
        return;
    }
    if (effects->is_loading) {
        effects->is_loading = false;
        savepoint_release(&effects->before, &store->map);
    }
    emitter_rewind(&effects->out, &effects->transaction);
}

/* ---- comparing states ---- */

/* The keys that a replica has in each database, borrowed from the savepoint. */
struct replica {
    struct replicated_database databases[STORED_DATABASES];
};

static const struct items no_items = {
    .elements = {.is_sorted = true, .has_values = true, .has_items = true}};

static struct replicated_database replicated(const struct database databases[], unsigned number,
                                             const struct setting settings[])
{
    struct replicated_database database = {.items = &databases[number].items};
    const struct setting *setting = &settings[SETTING_CHANGES_STREAM];
    if (number == 0 && setting->number > 0) {
        const struct slice name = slice_of(setting->text, (size_t)setting->number);
        struct item room;
        const struct item *item = items_get(database.items, name, &room);
        if (item != NULL && (item->type & ITEM_TYPE) == TYPE_STREAM) {
            database.omitted = name;
        }
    }
    return database;
}

static struct replica replica_of(const struct savepoint *before)
{
    struct replica replica;
    for (unsigned i = 0; i < STORED_DATABASES; i++) {
        replica.databases[i] = i < before->database_count
                                   ? replicated(before->databases, i, before->settings)
                                   : (struct replicated_database){.items = &no_items};
    }
    return replica;
}

/* Emits whatever the replica still lacks, and releases the savepoint. */
static void end_comparison(struct store *store, const struct replica *replica)
{
    struct map *map = &store->map;
    for (unsigned i = 0; i < map->database_count; i++) {
        struct replicated_database after = replicated(map->databases, i, map->settings);
        after.owner = i == 0 && map->shard.is_set && map->shard.is_ready ? &map->shard : NULL;
        const bool is_foreign =
            i > 0 && i < DATABASES && map->shard.is_set && map->shard.number != 0;
        if (!is_foreign) {
            compare_database(&store->effects->out, i, &replica->databases[i], &after);
        }
    }
    savepoint_release(&store->effects->before, map);
}

struct buf *effects_trail(struct effects *effects)
{
    return effects == NULL ? NULL : &effects->out.trail;
}

static void effects_before_change(struct store *store)
{
    if (store->effects->observer == NULL) {
        end_loading(store);
        buf_clear(&store->effects->out.trail);
        savepoint_begin(&store->effects->before, &store->map);
    }
}

static void effects_after_change(struct store *store)
{
    if (store->effects->observer == NULL) {
        const struct replica replica = replica_of(&store->effects->before);
        end_comparison(store, &replica);
    }
}

/* ---- whole databases ---- */

static void emit_flush(struct emitter *out, uint8_t database, struct replica *replica)
{
    if (database == ALL_DATABASES) {
        emitter_command(out, "FLUSHALL");
    } else {
        emitter_command_in(out, database, "FLUSHDB");
    }
    for (unsigned i = 0; i < DATABASES; i++) {
        if (database == ALL_DATABASES || database == i) {
            replica->databases[i] = (struct replicated_database){.items = &no_items};
        }
    }
}

static bool has_swapped(const struct command *command, const struct reply *reply)
{
    return command->operation == OPERATION_CALL && command->number == SWAPDB_NUMBER &&
           reply->status == 0 && reply->data.data[0] == VALUE_OK;
}

/* SWAPDB leaves keys with the change stream's name in place here, but not at a replica. The
 * comparison that follows it corrects that. */
static void emit_swap(struct emitter *out, struct reader arguments, struct replica *replica)
{
    int64_t numbers[2];
    emitter_command(out, "SWAPDB");
    for (size_t i = 0; i < 2; i++) {
        CHECK(number_parse(reader_sized(&arguments), &numbers[i]));
        emitter_number(out, numbers[i]);
    }
    emitter_note_swap(out, (uint8_t)numbers[0], (uint8_t)numbers[1]);
    const struct replicated_database first = replica->databases[numbers[0]];
    replica->databases[numbers[0]] = replica->databases[numbers[1]];
    replica->databases[numbers[1]] = first;
}

/* ---- splits ---- */

static void emit_split(struct emitter *out, const struct map *map)
{
    struct shard_directory *after = shard_directory_decode(shard_stored_split(map).directory);
    char id[SOURCE_ID_SIZE + 1];
    char text[sizeof LINK_SPLIT_NAME + 24 + SOURCE_ID_SIZE];
    source_id_of_child(after, id);
    (void)snprintf(text, sizeof text, LINK_SPLIT_NAME " %zu %s", after->count - 1, id);
    emitter_command(out, "PING");
    emitter_word(out, text);
    free(after);
}

/* ---- writes ---- */

/* Whether the write is to uploads or to etcd's keyspace. */
static bool is_invisible(const struct command *command)
{
    return operation_has(command->operation, CHANGES_UPLOAD) || command_is_internal(command);
}

static bool is_load(const struct command *command)
{
    return command->operation == OPERATION_CALL && call_row(command->number)->number == LOAD_NUMBER;
}

/* Returns a number that changes if the command changes a key. */
static uint64_t digest_of_keys(const struct map *map, const struct command *command)
{
    const uint8_t target = command_target_database(command);
    return map->databases[command->database].items_digest +
           (target != command->database ? 2 * map->databases[target].items_digest : 0);
}

static void effects_note_guard(struct effects *effects, const struct command *guard)
{
    if (effects->observer != NULL) {
        effects->observer->on_guard(effects->observer, guard);
    }
}

void effects_before_write(struct store *store, const struct command *command)
{
    struct effects *effects = store->effects;
    if (effects->observer != NULL) {
        buf_clear(&effects->out.trail);
        effects->observer->before_write(effects->observer, &store->map, command);
        return;
    }
    const bool continues = is_load(command) && load_is_continuation(reader_of(command->arguments));
    if (effects->is_loading && continues) {
        return;
    }
    end_loading(store);
    effects->was_frozen = store->map.shard.phase == SPLIT_FROZEN;
    effects->emit = verbatim_find(&store->map, command);
    if (effects->emit != NULL) {
        effects->digest_before = digest_of_keys(&store->map, command);
    } else if (!is_invisible(command)) {
        effects_before_change(store);
        effects->is_loading = is_load(command) && !continues;
    }
}

void effects_after_write(struct store *store, const struct command *command,
                         const struct reply *reply)
{
    struct effects *effects = store->effects;
    if (effects->observer != NULL) {
        effects->observer->after_write(effects->observer, &store->map, command, reply);
        effects->observed_count++;
    } else if (effects->emit != NULL) {
        /* A write that lacks memory may have changed keys, but its transaction is rolled back. */
        if (digest_of_keys(&store->map, command) != effects->digest_before &&
            !reply_lacks_memory(reply)) {
            effects->emit(&effects->out, &(struct executed_write){&store->map, command, reply});
        }
    } else if (!is_invisible(command) && !effects->is_loading) {
        struct replica replica = replica_of(&effects->before);
        if (command->operation == OPERATION_CLEAR && reply->status == 0) {
            emit_flush(&effects->out, command->database, &replica);
        } else if (has_swapped(command, reply)) {
            emit_swap(&effects->out, reader_of(command->arguments), &replica);
        } else if (effects->was_frozen && store->map.shard.phase == SPLIT_RELEASED) {
            emit_split(&effects->out, &store->map);
        }
        end_comparison(store, &replica);
    }
}

const struct effects_hooks effects_hooks = {
    .start = effects_start,
    .stop = effects_stop,
    .set_limit = effects_set_limit,
    .size = effects_size,
    .before_change = effects_before_change,
    .after_change = effects_after_change,
    .note_guard = effects_note_guard,
    .begin_transaction = effects_begin_transaction,
    .roll_back = effects_roll_back,
};
