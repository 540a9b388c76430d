#include "tools/undo/trial.h"

#include "log/entry.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "store/executor/executor.h"

static void lend_key(struct map *map, struct affected_keys *keys, const struct map *real,
                     struct key_name key)
{
    struct key_note note;
    struct item room;
    const struct item *item = map_find_stored(real, key.database, key.name, &room);
    if (item != NULL && !(affected_keys_get(keys, key, &note) && key_note_is_open(&note))) {
        key_value_store(map, key, item, item->facts.expires_ms);
    }
}

/* A command that changes a search index names no key, but needs its definition and aliases. */
static void lend_definitions(struct map *map, struct affected_keys *keys, const struct map *real)
{
    static const struct map nothing;
    struct changed_keys all = {
        .before = real, .after = &nothing, .databases = 1U << INDEXES_DATABASE};
    for (struct key_name key; changed_keys_next(&all, &key);) {
        lend_key(map, keys, real, key);
    }
}

static void execute(struct store *store, const struct entry *entry, const struct command *command)
{
    struct reply reply;
    struct command logged;
    /* The result needs the same layout as the real one, or their digests differ. */
    if (command_decode(entry_command(entry->kind, entry->payload), &logged) == 0) {
        store->budget.capacity = logged.budget.capacity;
    }
    do {
        reply = (struct reply){0};
        store->room = LOCAL_REPLY_SIZE_MAX;
        store->work = (struct work_budget){.shared = UINT64_MAX};
        store->following = (struct following){0};
        executor_write(store, command, &reply);
    } while (command->operation == OPERATION_DELETE_RANGE && reply.more);
}

static void on_before_write(struct write_observer *, const struct map *, const struct command *)
{
}

static void on_after_write(struct write_observer *observer, const struct map *map,
                           const struct command *command, const struct reply *)
{
    on_before_write(observer, map, command);
}

void trial_begin(struct trial *trial, struct affected_keys *keys)
{
    if (trial->owner == NULL) {
        trial->owner = kv_new(&kv_options_default);
        trial->observer =
            (struct write_observer){.before_write = on_before_write, .after_write = on_after_write};
        kv_note_effects(trial->owner, true);
        effects_observe(kv_store(trial->owner)->effects, &trial->observer);
    }
    struct map *map = &kv_store(trial->owner)->map;
    key_value_drop_fork(map);
    map_fork(&trial->before, &keys->intended->map);
    map_fork(map, &trial->before);
    trial->after = map;
}

/* A trim removes only what it has really found, so the trial of an XADD needs none. It would remove
 * all lost entries, again for each new one. The trim stays if an option lets it change groups. */
static struct slice without_trim(struct slice arguments, struct buf *out)
{
    struct reader rest = reader_of(arguments);
    buf_put_sized(out, reader_sized(&rest));
    while (rest.left > 0) {
        const struct slice word = reader_sized(&rest);
        if (slice_is_one_of(word, "maxlen minid limit")) {
            if (slice_is_one_of(reader_sized(&rest), "= ~")) {
                (void)reader_sized(&rest);
            }
            continue;
        }
        if (slice_is_one_of(word, "delref acked")) {
            return arguments;
        }
        buf_put_sized(out, word);
        if (!slice_is_one_of(word, "nomkstream keepref")) {
            break;
        }
    }
    buf_append(out, rest.at, rest.left);
    return buf_slice(out);
}

void trial_run(struct trial *trial, struct affected_keys *keys, const struct entry *entry,
               const struct command *command, const struct map *before, const struct map *after)
{
    struct store *store = kv_store(trial->owner);
    struct map *map = &store->map;
    for (enum setting_id id = 0; id < SETTINGS; id++) {
        map->settings[id] = (id == SETTING_CHANGES_STREAM ? map : before)->settings[id];
    }
    map->notify = 0;
    if (command_is_internal(command)) {
        return;
    }
    struct command_keys named;
    command_keys_begin_without_position(&named, command);
    for (struct slice name; command_keys_next(&named, &name);) {
        lend_key(map, keys, before, (struct key_name){named.database, name});
    }
    if (map_items_digest(before, INDEXES_DATABASE) != map_items_digest(after, INDEXES_DATABASE) &&
        command_is_call(command->operation)) {
        lend_definitions(map, keys, before);
    }
    if ((command->options & OPTION_UPLOADED) != 0) {
        key_value_share_database(map, UPLOADS_DATABASE, before);
    }
    struct command tried = *command;
    struct buf arguments = {0};
    if (command_has_trait(command, ADDS_ENTRY)) {
        tried.arguments = without_trim(command->arguments, &arguments);
    }
    execute(store, entry, &tried);
    buf_done(&arguments);
}

struct changed_keys trial_changes(const struct trial *trial)
{
    return (struct changed_keys){
        .before = &trial->before, .after = trial->after, .databases = ~(1U << UPLOADS_DATABASE)};
}

struct slice trial_trail(const struct trial *trial)
{
    return buf_slice(effects_trail(kv_store(trial->owner)->effects));
}

void trial_end(struct trial *trial)
{
    key_value_drop_fork(&trial->before);
    key_value_drop_fork(&kv_store(trial->owner)->map);
}

void trial_done(struct trial *trial)
{
    kv_free(trial->owner);
    *trial = (struct trial){0};
}
