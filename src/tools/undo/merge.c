#include "tools/undo/merge.h"

#include "base/number.h"
#include "state/commands/call.h"
#include "state/commands/dump/load.h"
#include "state/commands/executor/executor.h"
#include "state/search/definitions/catalog.h"
#include "state/search/definitions/synonym_list.h"
#include "state/types/sorted_set/sorted_set.h"
#include "state/types/stream/stream.h"
#include "state/values/modules.h"
#include "state/values/savepoint.h"
#include "storage/entry.h"

enum action {
    ACTION_UNKNOWN,
    ACTION_REPLACE, /* the keys that it changes */
    ACTION_STORE,   /* replaces its first key, even with nothing */
    ACTION_DELETE,
    ACTION_EXPIRE,
    ACTION_WIDE, /* deletes keys that it does not name one by one */
    /* These work on elements: */
    ACTION_ADD,
    ACTION_REMOVE,
    ACTION_EXPIRE_FIELDS,
    ACTION_COUNT, /* The new value depends on the old one. */
    ACTION_POP,
    ACTION_MOVE,
    ACTION_TRIM, /* by position */
    ACTION_LIST_ENDS,
    ACTION_INSERT,
    ACTION_APPEND_ENTRY,
    ACTION_WHOLE, /* any command of a module */
    ACTIONS,
};

/* The names of operations and calls. Others with an "OW" key replace it. */
static const char *const action_names[ACTIONS] = {
    [ACTION_REPLACE] = "put rename copy kv.swap swapdb",
    [ACTION_STORE] = "bitop geosearchstore sdiffstore sinterstore sunionstore zdiffstore "
                     "zinterstore zrangestore zunionstore",
    [ACTION_DELETE] = "delete delex delifeq",
    [ACTION_EXPIRE] = "expire",
    [ACTION_WIDE] = "clear delete-range acl|deluser function|delete function|flush "
                    "function|restore ft.drop ft.dropindex ft._dropifx ft._dropindexifx "
                    "ft.aliasdel ft._aliasdelifx",
    [ACTION_ADD] = "hset sadd zadd geoadd hmset hsetex hsetnx",
    [ACTION_REMOVE] = "hdel hgetdel lrem srem zrem zremrangebylex zremrangebyscore xack xackdel "
                      "xdel xdelex xgroup|delconsumer xgroup|destroy xtrim",
    [ACTION_EXPIRE_FIELDS] = "hexpire hexpireat hgetex hpersist hpexpire hpexpireat",
    [ACTION_COUNT] = "hincrby hincrbyfloat zincrby",
    [ACTION_POP] = "bzmpop bzpopmax bzpopmin spop zmpop zpopmax zpopmin",
    [ACTION_MOVE] = "smove",
    [ACTION_TRIM] = "ltrim zremrangebyrank",
    [ACTION_LIST_ENDS] = "blmove blmpop blpop brpop brpoplpush lmove lmpop lpop lpush lpushx rpop "
                         "rpoplpush rpush rpushx",
    [ACTION_INSERT] = "linsert",
    [ACTION_APPEND_ENTRY] = "xadd",
    [ACTION_WHOLE] = "",
};

/* One key of a later write. The items are NULL where the key does not exist. */
struct merging {
    const struct later_write *write;
    struct key_name key;
    uint64_t time_ms;
    const struct item *before;
    const struct item *after;
    bool has_changed;
    enum value_type type;
};

/* ---- commands ---- */

/* The key has place 0. */
static struct slice argument_at(const struct command *command, size_t place)
{
    struct reader arguments = reader_of(command->arguments);
    for (; place > 0; place--) {
        (void)reader_sized(&arguments);
    }
    return reader_sized(&arguments);
}

static bool zadd_uses_scores(const struct command *command)
{
    size_t place = 1;
    while (slice_is_one_of(argument_at(command, place), "nx xx ch")) {
        place++;
    }
    return slice_is_one_of(argument_at(command, place), "gt lt incr");
}

static enum action action_of(const struct command *command)
{
    const struct command_row *row = command_row(command);
    CHECK(row != NULL);
    const struct slice name = slice_of_string(row->name);
    if (slice_is_one_of(name, "zadd") && zadd_uses_scores(command)) {
        return ACTION_COUNT;
    }
    if (row->number == LOAD_NUMBER && load_is_continuation(reader_of(command->arguments))) {
        return ACTION_UNKNOWN;
    }
    for (enum action action = ACTION_UNKNOWN + 1; action < ACTIONS; action++) {
        if (slice_is_one_of(name, action_names[action])) {
            return action;
        }
    }
    for (size_t i = 0; i < 2; i++) {
        if (row->key_uses[i] != NULL && strncmp(row->key_uses[i], "OW", 2) == 0) {
            return ACTION_REPLACE;
        }
    }
    return module_kind_of_group(row->group) != NULL ? ACTION_WHOLE : ACTION_UNKNOWN;
}

static bool is_first_key(const struct merging *merging)
{
    struct slice first;
    return command_first_key(merging->write->command, &first) &&
           slice_equal(first, merging->key.name);
}

/* Lends the uploads to which the command refers. */
static void share_uploads(struct map *map, const struct map *from)
{
    map_create_databases(map, UPLOADS_DATABASE + 1);
    if (from->database_count > UPLOADS_DATABASE) {
        struct database *uploads = &map->databases[UPLOADS_DATABASE];
        elements_drop(uploads->items.elements.root, &map->garbage);
        *uploads = from->databases[UPLOADS_DATABASE];
        uploads->items.known.is_found = false;
        elements_share(uploads->items.elements.root);
    }
}

/* Executes a command on the intended values. */
static void execute(const struct later_write *write, const struct command *command)
{
    struct store *store = write->intended;
    struct reply reply;
    struct command logged;
    /* The intended value needs the same layout as the real one, or their digests differ. */
    if (command_decode(entry_command(write->entry->kind, write->entry->payload), &logged) == 0) {
        store->budget.capacity = logged.budget.capacity;
    }
    if ((command->options & OPTION_UPLOADED) != 0) {
        share_uploads(&store->map, write->before);
    }
    do {
        reply = (struct reply){0};
        store->room = LOCAL_REPLY_SIZE_MAX;
        store->work = (struct work_budget){.shared = UINT64_MAX};
        executor_write(store, command, &reply);
    } while (command->operation == OPERATION_DELETE_RANGE && reply.more);
}

/* FT.DROPINDEX DD also deletes the lost keys that the index would have covered, so the intended
 * state needs the real definition. The command then removes it again. */
static void share_dropped_index(const struct later_write *write)
{
    struct catalog_entry index;
    if (write->has_failed ||
        !slice_starts_with_word(slice_of_string(command_name(write->command)), "ft.") ||
        !command_has_trait(write->command, DELETES_UNNAMED)) {
        return;
    }
    const struct slice name = argument_at(write->command, 0);
    if (catalog_find(write->before, name, &index)) {
        catalog_put(&write->intended->map, CATALOG_INDEX, index.name, index.definition);
        catalog_put(&write->intended->map, CATALOG_ALIAS, name, index.name);
    }
}

void merge_wide_removal(const struct later_write *write)
{
    const struct command *command = write->command;
    if (command->operation != OPERATION_CALL || command->number != SWAPDB_NUMBER) {
        const bool is_refused = write->has_failed && command_has(command, ROW_DENYOOM);
        if (action_of(command) == ACTION_WIDE && !is_refused) {
            share_dropped_index(write);
            execute(write, command);
        }
        return;
    }
    int64_t numbers[2];
    if (!write->has_failed && number_parse(argument_at(command, 0), &numbers[0]) &&
        number_parse(argument_at(command, 1), &numbers[1]) && numbers[0] != numbers[1]) {
        for (size_t i = 0; i < 2; i++) {
            execute(write, &(struct command){.operation = OPERATION_CLEAR,
                                             .database = (uint8_t)numbers[i]});
        }
    }
}

/* ---- elements ---- */

static const struct item *find_intended(const struct merging *merging, struct item *room)
{
    return key_value_find(&merging->write->intended->map, merging->key, merging->time_ms, room);
}

static struct collection collection_in(const struct merging *merging, const struct item *item)
{
    return key_value_collection(item, merging->type, merging->time_ms);
}

static struct collection read_intended(const struct merging *merging)
{
    struct item room;
    return collection_in(merging, find_intended(merging, &room));
}

static struct collection open_intended(const struct merging *merging)
{
    struct map *map = &merging->write->intended->map;
    struct collection intended;
    map_select(map, merging->key.database);
    CHECK(collection_open(map, merging->key.name, merging->type, &intended));
    return intended;
}

/* Copies the elements that the write has changed, and the one that is `named`, unless NULL. */
static void copy_elements(const struct merging *merging, const struct slice *named)
{
    if (merging->type == TYPE_LIST || merging->type == TYPE_STREAM) {
        return;
    }
    const struct collection before = collection_in(merging, merging->before);
    const struct collection after = collection_in(merging, merging->after);
    struct collection intended = open_intended(merging);
    struct elements_diff diff;
    elements_diff_begin(&diff, &before.elements, &after.elements);
    for (struct slice name; named_elements_next(&diff, merging->type, &name);) {
        const struct named_element element = named_element_get(&after, name);
        named_element_set(&intended, name, &element);
    }
    if (named != NULL) {
        const struct named_element element = named_element_get(&after, *named);
        named_element_set(&intended, *named, &element);
    }
    collection_close(&merging->write->intended->map, &intended);
}

/* Whether the elements that the write has changed had their intended values. */
static bool has_used_intact_elements(const struct merging *merging)
{
    const struct collection before = collection_in(merging, merging->before);
    const struct collection after = collection_in(merging, merging->after);
    const struct collection intended = read_intended(merging);
    struct elements_diff diff;
    elements_diff_begin(&diff, &before.elements, &after.elements);
    for (struct slice name; named_elements_next(&diff, merging->type, &name);) {
        const struct named_element used = named_element_get(&before, name);
        const struct named_element wanted = named_element_get(&intended, name);
        if (!named_elements_are_equal(&used, &wanted)) {
            return false;
        }
    }
    return true;
}

static bool has_member_of_rank(const struct collection *set, const struct collection *other,
                               uint64_t rank)
{
    const struct element element = elements_nth(&other->elements, rank);
    return named_element_get(set, sorted_set_decode(&element).member).exists;
}

/* A trim that caps the size means the same for any content. Any other range may stand for the
 * elements that the client has just read, or for a position, so it cannot be merged. */
static bool merge_trim(struct merging *merging)
{
    const struct command *command = merging->write->command;
    int64_t start;
    int64_t stop;
    struct item room;
    const struct item *item = find_intended(merging, &room);
    const bool is_list = strcmp(command_name(command), "ltrim") == 0;
    if (item == NULL || key_value_type(item) != (is_list ? TYPE_LIST : TYPE_SORTED_SET) ||
        !number_parse(argument_at(command, 1), &start) ||
        !number_parse(argument_at(command, 2), &stop)) {
        return true;
    }
    const bool is_empty_range = start > stop && (start < 0) == (stop < 0);
    const bool is_cap = is_list ? (start == 0 && stop >= 0) || (start <= 0 && stop == -1)
                                : (start == 0 && stop < 0) || (start >= 0 && stop == -1);
    if (!is_cap && !is_empty_range) {
        return false;
    }
    merging->type = key_value_type(item);
    struct collection intended = read_intended(merging);
    const uint64_t count = elements_count(&intended.elements);
    execute(merging->write, command);
    if (merging->has_changed) {
        copy_elements(merging, NULL);
    }
    intended = read_intended(merging);
    if (merging->after == NULL || merging->write->has_failed ||
        (!merging->has_changed && elements_count(&intended.elements) == count)) {
        return true;
    }
    /* Lost elements must not displace those that the real key has kept. */
    const struct collection after = collection_in(merging, merging->after);
    return is_list ? list_has_at_end(&intended, &after, start == 0)
                   : has_member_of_rank(&intended, &after, 0) &&
                         has_member_of_rank(&intended, &after, elements_count(&after.elements) - 1);
}

/* If the member was lost, the client was told that it did not move. */
static bool merge_move(const struct merging *merging)
{
    const struct slice member = argument_at(merging->write->command, 2);
    struct item room;
    const struct item *item = find_intended(merging, &room);
    if (item != NULL && key_value_type(item) != TYPE_SET) {
        return !merging->write->has_changed;
    }
    if (merging->write->has_changed) {
        copy_elements(merging, &member);
        return true;
    }
    const struct collection intended = key_value_collection(item, TYPE_SET, 0);
    return merging->write->has_failed || !is_first_key(merging) ||
           !named_element_get(&intended, member).exists;
}

/* The entry must get the same id, since the client may have stored it. */
static bool merge_entry(const struct merging *merging)
{
    struct item room;
    const struct item *item = find_intended(merging, &room);
    const struct collection after = collection_in(merging, merging->after);
    const struct stream_id id = stream_of(&after).last;
    struct collection intended = collection_in(merging, item);
    if (item != NULL && stream_id_compare(stream_of(&intended).last, id) >= 0) {
        return false;
    }
    execute(merging->write, merging->write->command);
    item = find_intended(merging, &room);
    intended = collection_in(merging, item);
    return item != NULL && stream_id_compare(stream_of(&intended).last, id) == 0;
}

static bool merge_insert(const struct merging *merging)
{
    struct collection intended = read_intended(merging);
    const uint64_t count = elements_count(&intended.elements);
    execute(merging->write, merging->write->command);
    intended = read_intended(merging);
    return elements_count(&intended.elements) > count;
}

static void merge_ends(const struct merging *merging, struct key_note *note)
{
    const struct collection before = collection_in(merging, merging->before);
    const struct collection after = collection_in(merging, merging->after);
    struct collection intended = open_intended(merging);
    merge_list_ends(merging->write->command, &before, &after, &intended, note);
    collection_close(&merging->write->intended->map, &intended);
}

/* Returns false for a conflict. */
static bool merge_elements(struct merging *merging, enum action action, struct key_note *note)
{
    const struct later_write *write = merging->write;
    if (action == ACTION_TRIM) {
        return merge_trim(merging);
    }
    if (action == ACTION_MOVE) {
        return merge_move(merging);
    }
    if (action == ACTION_REMOVE || action == ACTION_EXPIRE_FIELDS ||
        (action == ACTION_ADD && !write->has_failed)) {
        execute(write, write->command);
    }
    if (!merging->has_changed || action == ACTION_EXPIRE_FIELDS) {
        return true;
    }
    switch (action) {
    case ACTION_LIST_ENDS:
        merge_ends(merging, note);
        return true;
    case ACTION_INSERT:
        return merge_insert(merging);
    case ACTION_APPEND_ENTRY:
        return merge_entry(merging);
    case ACTION_UNKNOWN:
        return false;
    default:
        if (action == ACTION_COUNT && !has_used_intact_elements(merging)) {
            return false;
        }
        copy_elements(merging, NULL);
        return true;
    }
}

/* ---- keys ---- */

/* A renewal also revives an intended value that has expired: the key has lived on. */
static enum merge_result merge_expiry(const struct merging *merging)
{
    struct map *map = &merging->write->intended->map;
    struct item room;
    const struct item *stored = key_value_find(map, merging->key, 0, &room);
    if (!merging->has_changed) {
        execute(merging->write, merging->write->command);
    } else if (merging->after == NULL) {
        return MERGE_REPLACED;
    } else if (stored != NULL) {
        key_value_store(map, merging->key, stored, merging->after->facts.expires_ms);
    }
    return MERGE_DONE;
}

/* The mistake has changed only the TTL, so the write has seen the right value. */
static void adopt_value(const struct merging *merging, uint64_t intended_ms)
{
    struct map *map = &merging->write->intended->map;
    if (merging->after == NULL) {
        key_value_remove(map, merging->key);
        return;
    }
    const uint64_t after_ms = merging->after->facts.expires_ms;
    key_value_store(map, merging->key, merging->after,
                    after_ms != merging->before->facts.expires_ms ? after_ms : intended_ms);
}

/* Either item may be NULL. */
static bool are_same_values(const struct item *a, const struct item *b, uint64_t time_ms)
{
    return a == NULL || b == NULL
               ? a == b
               : !key_values_compare_slowly(a, b) && key_values_are_equal(a, b, time_ms, true);
}

/* The value of a module is never merged. The write is only tried on the intended value: if that
 * gives the real result, the write did not depend on the old value, and has replaced it. */
static enum merge_result merge_whole_value(const struct merging *merging)
{
    if (merging->write->has_failed) {
        return MERGE_DONE;
    }
    struct map *map = &merging->write->intended->map;
    struct savepoint savepoint;
    struct item rooms[2];
    savepoint_begin(&savepoint, map);
    const struct item *old = find_intended(merging, &rooms[0]);
    execute(merging->write, merging->write->command);
    const struct item *new = find_intended(merging, &rooms[1]);
    const enum merge_result result =
        !merging->has_changed && are_same_values(old, new, merging->time_ms) ? MERGE_DONE
        : are_same_values(new, merging->after, merging->time_ms)             ? MERGE_REPLACED
                                                                             : MERGE_CONFLICT;
    savepoint_rollback(&savepoint, map);
    return result;
}

static enum merge_result merge_value(struct merging *merging, enum action action,
                                     struct key_note *note)
{
    struct item room;
    const struct map *map = &merging->write->intended->map;
    const struct item *intended = find_intended(merging, &room);
    if (intended == NULL && key_value_find(map, merging->key, 0, &room) != NULL) {
        return merging->has_changed ? MERGE_EXPIRED : MERGE_DONE;
    }
    if (intended != NULL && merging->before != NULL &&
        key_values_are_identical(intended, merging->before)) {
        adopt_value(merging, intended->facts.expires_ms);
    } else if (action == ACTION_WHOLE) {
        return merge_whole_value(merging);
    } else if ((merging->has_changed && intended != NULL &&
                key_value_type(intended) != merging->type) ||
               !merge_elements(merging, action, note)) {
        return MERGE_CONFLICT;
    }
    return merging->has_changed && action != ACTION_EXPIRE_FIELDS ? MERGE_USED : MERGE_DONE;
}

/* Adds the terms of a later FT.SYNUPDATE, as HSET adds fields. The command itself cannot run,
 * because the intended state may lack the index. */
static enum merge_result merge_synonyms(const struct merging *merging)
{
    struct map *map = &merging->write->intended->map;
    struct reader arguments = reader_of(merging->write->command->arguments);
    struct item room;
    struct buf list = {0};
    const struct item *intended = find_intended(merging, &room);
    (void)reader_sized(&arguments);
    const bool fits =
        synonym_list_update(intended != NULL ? intended->value : slice_of(NULL, 0), arguments,
                            map->revision, &list, &(struct search_error){0});
    if (fits) {
        catalog_put(map, CATALOG_SYNONYMS, catalog_name_of(merging->key.name), buf_slice(&list));
    }
    buf_done(&list);
    return fits ? MERGE_USED : MERGE_CONFLICT;
}

enum merge_result merge_write(const struct later_write *write, struct key_name key,
                              struct key_note *note)
{
    struct item rooms[2];
    const uint64_t time_ms = write->after->time_ms;
    struct merging merging = {.write = write,
                              .key = key,
                              .time_ms = time_ms,
                              .before = key_value_find(write->before, key, time_ms, &rooms[0]),
                              .after = key_value_find(write->after, key, time_ms, &rooms[1])};
    const struct item *either = merging.after != NULL ? merging.after : merging.before;
    merging.has_changed = key_value_has_changed(merging.before, merging.after);
    merging.type = either != NULL ? key_value_type(either) : TYPE_STRING;
    if (key_is_synonym_list(key) && strcmp(command_name(write->command), "ft.synupdate") == 0) {
        return note->state == KEY_CONFLICT ? MERGE_DONE : merge_synonyms(&merging);
    }
    const enum action action =
        key.database >= DATABASES ? ACTION_REPLACE : action_of(write->command);
    const bool is_overwritten =
        !write->has_failed && (write->command->operation == OPERATION_PUT ||
                               (action == ACTION_STORE && is_first_key(&merging)));
    switch (action) {
    case ACTION_REPLACE:
    case ACTION_STORE:
    case ACTION_WIDE:
        return merging.has_changed || is_overwritten ? MERGE_REPLACED : MERGE_DONE;
    case ACTION_DELETE:
        if (merging.has_changed) {
            return MERGE_REPLACED;
        }
        execute(write, write->command);
        return MERGE_DONE;
    case ACTION_EXPIRE:
        return merge_expiry(&merging);
    case ACTION_WHOLE:
        return note->state == KEY_CONFLICT ? merge_whole_value(&merging)
                                           : merge_value(&merging, action, note);
    default:
        return note->state == KEY_CONFLICT ? MERGE_DONE : merge_value(&merging, action, note);
    }
}
