/*
 *     NONE ── SPLIT ──► COPYING ── FREEZE ──► FROZEN ── RELEASE ──► RELEASED ── MERGE ──► NONE
 *       ▲                │  ▲                  │  │                  (the child has run)
 *       └──── CANCEL ────┘  └───── ABORT ──────┘  └── OWN, in the child's log ──────────► NONE
 *
 * A step that a leader logs may be late or repeated. It then changes nothing, and replies 0.
 */
#include "store/slots/split.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "store/commands/arguments.h"
#include "store/feature.h"
#include "store/records/archives.h"
#include "store/records/source.h"
#include "store/slots/shared_items.h"
#include "store/values/links.h"

#include <stdlib.h>

enum {
    /* One SWEEP takes about a millisecond. */
    SWEEP_WORK_MAX = LIMIT(4096, 12),
    SWEEP_WORK_OF_DELETE = 4,
    SWEEP_KEY_BYTES_PER_WORK = 64,
};

/* ---- the records ---- */

void split_forget(struct map *map)
{
    const struct shard_split split = shard_stored_split(map);
    if (split.phase != SPLIT_NONE) {
        shard_store_split(map, &(struct shard_split){.ticket = split.ticket});
    }
}

static void clear_database(struct map *map, unsigned database)
{
    if (database < map->database_count) {
        map_select(map, database);
        (void)map_clear(map);
    }
}

/* Drops what a copy of another shard has, but only that shard may have. */
static void drop_inheritance(struct map *map)
{
    static const unsigned internal[] = {
        BACKUPS_DATABASE,      ETCD_KEYS_DATABASE,   ETCD_HISTORY_DATABASE,
        ETCD_CHANGES_DATABASE, ETCD_LEASES_DATABASE, ETCD_FACTS_DATABASE,
        ETCD_AUTH_DATABASE,    UPLOADS_DATABASE,     MIGRATION_DATABASE};
    for (unsigned database = 1; database < DATABASES; database++) {
        clear_database(map, database);
    }
    for (size_t i = 0; i < sizeof internal / sizeof internal[0]; i++) {
        clear_database(map, internal[i]);
    }
    CHECK(links_load(map));
    struct item room;
    if (map_has_change_stream(map) && map_find_stored(map, 0, changes_name(map), &room) != NULL) {
        map_select(map, 0);
        map_delete(map, &(struct item){.key = changes_name(map)});
    }
}

static bool has_child_run(const struct map *map, const struct shard_directory *directory)
{
    const struct shard_split split = shard_stored_split(map);
    if (split.phase != SPLIT_RELEASED) {
        return false;
    }
    struct shard_directory *after = shard_directory_decode(split.directory);
    const struct shard_row *row = &directory->rows[after->count - 1];
    free(after);
    return row->revision > 0 || row->epoch > 1;
}

void split_store_directory(struct map *map, const struct shard_directory *directory,
                           struct shard_own own)
{
    struct shard_directory *old = shard_directory_decode(shard_stored_directory(map));
    const struct shard_own old_own = shard_stored_own(map);
    if (old != NULL && !shard_directory_covers(directory, own.number, old, old_own.number)) {
        shard_store_sweep_cursor(map, &(struct slice){0});
    }
    if (old != NULL && old_own.number != own.number) {
        drop_inheritance(map);
    }
    if (old == NULL || old_own.number != own.number || old_own.identity != own.identity) {
        shard_store_own(map, own);
    }
    free(old);
    shard_store_directory(map, directory);
    if (has_child_run(map, directory)) {
        split_forget(map);
    }
}

/* ---- the operator's steps ---- */

/* What a subcommand gets. */
struct step {
    struct store *store;
    struct map *map;
    struct shard_split split;
    uint64_t numbers[2];
    struct slice bytes;
    struct shard_directory *stored; /* NULL without shards */
    struct shard_directory *given;  /* decoded from `bytes` */
};

/* A step returns whether it has changed the state. If it has put an error, that is its reply. */
typedef bool step_function(struct step *step);

static const char overtaken[] = "ERR another split has begun meanwhile: run the command again";

static bool may_begin(const struct step *step)
{
    if (step->given == NULL ||
        (step->stored != NULL && !shard_directory_is_related(step->stored, step->given))) {
        return fail(step->store, "ERR the directory is malformed, or belongs to another cluster");
    }
    return step->split.phase == SPLIT_NONE || fail(step->store, overtaken);
}

static bool prepare(struct step *step)
{
    if (!may_begin(step)) {
        return false;
    }
    if (step->stored == NULL || step->numbers[0] <= step->split.ticket ||
        step->stored->count > step->given->count) {
        return fail(step->store, overtaken);
    }
    shard_store_split(step->map, &(struct shard_split){.ticket = step->numbers[0]});
    (void)shard_directory_merge(step->stored, step->given);
    split_store_directory(step->map, step->stored, shard_stored_own(step->map));
    return true;
}

/* Whether the last shard of `after` takes some, but not all, of the parent's slots. */
static bool divides(const struct shard_directory *before, unsigned parent,
                    const struct shard_directory *after)
{
    const unsigned child = (unsigned)before->count;
    bool is_valid = after->count == child + 1 && after->rows[child].has_parent &&
                    after->rows[child].parent == parent && after->rows[child].revision == 0 &&
                    after->rows[child].epoch == 1 &&
                    shard_directory_count_slots(after, parent) > 0 &&
                    shard_directory_count_slots(after, child) > 0;
    for (unsigned slot = 0; is_valid && slot < SLOTS; slot++) {
        is_valid =
            before->owners[slot] == (after->owners[slot] == child ? parent : after->owners[slot]);
    }
    return is_valid;
}

/* A cluster without shards becomes shard 0, and owns all slots until RELEASE. */
static bool become_first_shard(struct step *step)
{
    struct shard_directory *first = step->stored = shard_directory_decode(step->bytes);
    first->count = 1;
    memset(first->owners, 0, sizeof first->owners);
    first->rows[0].users_min = 0;
    if (!shared_items_fit_pages(step->map)) {
        return fail(step->store,
                    "ERR the synonyms of an index are too large for shards: remove some");
    }
    return stream_name_suits_shards(changes_name(step->map)) ||
           fail(step->store, "ERR " LOCAL_STREAM_RULE);
}

static bool begin(struct step *step)
{
    struct map *map = step->map;
    const bool is_first = step->stored == NULL;
    if (!may_begin(step) || (is_first && !become_first_shard(step))) {
        return false;
    }
    const struct shard_own own =
        is_first ? (struct shard_own){0, step->stored->rows[0].identity} : shard_stored_own(map);
    if (!is_first && (step->numbers[0] != step->split.ticket || !map->shard.is_ready)) {
        return fail(step->store, overtaken);
    }
    if (!divides(step->stored, own.number, step->given)) {
        return fail(
            step->store,
            "ERR the new shard must take some, but not all, of this shard's slots, and no others");
    }
    if (!links_allow_split(map)) {
        return fail(step->store,
                    "ERR a migration or a standby site is following its source: end that first");
    }
    split_store_directory(map, step->stored, own);
    shard_store_split(map, &(struct shard_split){.ticket = step->numbers[0],
                                                 .phase = SPLIT_COPYING,
                                                 .directory = step->bytes});
    return true;
}

static bool cancel(struct step *step)
{
    if (step->split.phase == SPLIT_NONE) {
        return false;
    }
    if (step->split.phase != SPLIT_COPYING) {
        return fail(step->store, step->split.phase == SPLIT_FROZEN
                                     ? "ERR the slots are being handed over: try again"
                                     : "ERR the slots have already moved to the new shard");
    }
    if (step->stored->count == 1) {
        clear_database(step->map, SHARDS_DATABASE); /* The cluster has no shards again. */
    } else {
        split_forget(step->map);
    }
    return true;
}

/* ---- the leaders' steps ---- */

/* The numbers are the child's identity, and the generation of the leader's term. */
static bool freeze(struct step *step)
{
    struct shard_split *split = &step->split;
    step->given = shard_directory_decode(split->directory);
    if (split->phase != SPLIT_COPYING || !links_allow_split(step->map) ||
        links_are_being_cut_over(step->map) || !step->map->shard.is_ready ||
        step->given->rows[step->given->count - 1].identity != step->numbers[0]) {
        return false;
    }
    split->phase = SPLIT_FROZEN;
    split->generation = step->numbers[1];
    split->index = step->store->index;
    shard_store_split(step->map, split);
    return true;
}

/* Only the first outcome for a FREEZE counts. */
static bool decides(const struct step *step)
{
    return step->split.index == step->numbers[0] &&
           (step->split.phase == SPLIT_FROZEN ||
            (MUTATION(both_outcomes) && step->split.phase == SPLIT_RELEASED));
}

static bool abort_freeze(struct step *step)
{
    if (!decides(step)) {
        return false;
    }
    step->split.phase = SPLIT_COPYING;
    shard_store_split(step->map, &step->split);
    return true;
}

static bool release(struct step *step)
{
    if (!decides(step)) {
        return false;
    }
    step->given = shard_directory_decode(step->split.directory);
    step->split.phase = SPLIT_RELEASED;
    step->split.time_ms = step->map->time_ms;
    shard_store_split(step->map, &step->split);
    (void)shard_directory_merge(step->stored, step->given);
    split_store_directory(step->map, step->stored, shard_stored_own(step->map));
    links_revoke(step->map);
    return true;
}

/* Links and a history id exist here only from feature level 12. */
static bool own(struct step *step)
{
    if (!decides(step)) {
        return false;
    }
    step->given = shard_directory_decode(step->split.directory);
    const unsigned child = (unsigned)step->given->count - 1;
    struct archives archives;
    struct buf links = {0};
    const bool has_standby = links_have_history_id(step->map) && source_of(step->map).id[0] != '\0';
    archives_load(step->map, &archives);
    links_save_for_child(step->map, &links);
    split_forget(step->map);
    (void)shard_directory_merge(step->stored, step->given);
    split_store_directory(step->map, step->stored,
                          (struct shard_own){child, step->given->rows[child].identity});
    archives_inherit(step->store, &archives, step->split.index);
    links_inherit(step->map, MUTATION(child_without_links) ? slice_of(NULL, 0) : buf_slice(&links));
    buf_done(&links);
    if (has_standby) {
        source_begin_for_child(step->store, step->given);
    }
    return true;
}

bool split_sweep_keys(struct map *map, struct slice cursor,
                      bool (*is_doomed)(const struct map *map, struct slice key,
                                        const void *context),
                      const void *context, struct buf *next)
{
    struct buf doomed = {0};
    struct elements_place place;
    struct item room;
    map_select(map, 0);
    items_seek(&map->database->items, cursor, &place);
    const struct item *item = items_next(&map->database->items, &place, &room);
    for (size_t work = 0; item != NULL && work < SWEEP_WORK_MAX;
         item = items_next(&map->database->items, &place, &room)) {
        work += 1 + item->key.size / SWEEP_KEY_BYTES_PER_WORK;
        if (is_doomed(map, item->key, context)) {
            work += SWEEP_WORK_OF_DELETE;
            buf_put_sized(&doomed, item->key);
        }
    }
    const bool continues = item != NULL;
    if (continues) {
        buf_append_slice(next, item->key);
    }
    for (struct reader keys = reader_of(buf_slice(&doomed)); keys.left > 0;) {
        map_delete(map, &(struct item){.key = reader_sized(&keys)});
    }
    buf_done(&doomed);
    return continues;
}

static bool is_foreign(const struct map *map, struct slice key, const void *)
{
    return map_is_foreign(map, map->databases, key);
}

static bool sweep(struct step *step)
{
    struct map *map = step->map;
    if (!map->shard.has_foreign_keys || step->split.phase == SPLIT_FROZEN) {
        return false;
    }
    struct buf next = {0};
    const bool continues = split_sweep_keys(map, shard_sweep_cursor(map), is_foreign, NULL, &next);
    const struct slice cursor = buf_slice(&next);
    shard_store_sweep_cursor(map, continues ? &cursor : NULL);
    buf_done(&next);
    return true;
}

/* ---- the subcommands ---- */

static const struct {
    const char *word;
    step_function *execute;
    size_t number_count;
    bool has_directory;
} steps[] = {
    {"prepare", prepare, 1, true},
    {"split", begin, 1, true},
    {"cancel", cancel, 0, false},
    {"freeze", freeze, 2, false},
    {"abort", abort_freeze, 1, false},
    {"release", release, 1, false},
    {"own", own, 1, false},
    {"sweep", sweep, 0, false},
};

bool split_execute(struct store *store, struct slice word, struct reader *arguments)
{
    size_t kind = 0;
    while (kind < sizeof steps / sizeof steps[0] && !slice_is_word(word, steps[kind].word)) {
        kind++;
    }
    if (kind == sizeof steps / sizeof steps[0] ||
        reader_count_sized(*arguments) != steps[kind].number_count + steps[kind].has_directory) {
        return false;
    }
    struct map *map = &store->map;
    struct step step = {.store = store, .map = map, .split = shard_stored_split(map)};
    for (size_t i = 0; i < steps[kind].number_count; i++) {
        int64_t number;
        if (!parse_integer(store, reader_sized(arguments), &number)) {
            return true;
        }
        step.numbers[i] = (uint64_t)number;
    }
    if (steps[kind].has_directory) {
        step.bytes = reader_sized(arguments);
        step.given = shard_directory_decode(step.bytes);
    }
    step.stored = shard_directory_decode(shard_stored_directory(map));
    const bool has_changed = steps[kind].execute(&step);
    if (store->page.size == 0) {
        reply_put_integer(&store->page, has_changed);
    }
    free(step.stored);
    free(step.given);
    return true;
}
