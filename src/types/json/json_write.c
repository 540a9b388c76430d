/* The commands that set, merge and delete the values of JSON documents. */
#include "store/commands/call.h"
#include "store/values/savepoint.h"
#include "types/json/merge.h"
#include "types/json/update.h"

#include <float.h>

/* ---- JSON.SET, JSON.MERGE and JSON.MSET ---- */

static void replace_value(struct update *update, const uint8_t *value, struct buf *out)
{
    document_drop(&update->query.document, value);
    packed_append(out, packed_bytes(update_operand(update)));
}

static void merge_value(struct update *update, const uint8_t *value, struct buf *out)
{
    merge_patch(&update->query.document, value, update_operand(update), out);
}

static enum verdict check_parent(struct update *update, const uint8_t *value)
{
    struct child child;
    const bool lacks_name =
        packed_type(value) == IS_OBJECT &&
        !object_find(&update->query.document, value, packed_content(update->operand.data), &child);
    return lacks_name ? EDIT_CHANGES : EDIT_KEEPS;
}

static void add_member(struct update *update, const uint8_t *value, struct buf *out)
{
    object_add(&update->query.document, value, update->operand.data, out);
}

static const struct edit replacing = {.apply = replace_value, .ignores_content = true};
static const struct edit merging = {.apply = merge_value};
static const struct edit adding = {.check = check_parent, .apply = add_member, .adds_child = true};

enum condition { ALWAYS, IF_MISSING, IF_PRESENT };

/* Finds the parent of the path's last member, for a path without matches. */
static bool find_parent(struct update *update, enum condition condition)
{
    struct matcher *query = &update->query;
    struct path *path = &query->path;
    if (!path->is_single) {
        return fail(query->store, "ERR wrong static path: only a path of names and indexes can "
                                  "create a member");
    }
    if (update->name_size == 0) {
        return (condition == IF_MISSING && query_first(query) != NULL) ||
               fail(query->store, "ERR array index out of range");
    }
    uint32_t *link = &path->first;
    while (*link != path->last) {
        link = &path_node(path, *link)->next;
    }
    *link = 0;
    return update_find(update, &adding);
}

/* Reads "key path value", and finds what changes. Returns false if the command has failed. */
static bool prepare_set(struct update *update, struct reader arguments, const struct edit *edit,
                        enum condition condition)
{
    struct matcher *query = &update->query;
    const struct path *path = &query->path;
    if (!query_open(query, reader_sized(&arguments)) || !query_path(query, &arguments)) {
        return false;
    }
    if (path->last != 0) {
        const struct path_node *selector = path_node(path, path_node(path, path->last)->child);
        if (selector->kind == PATH_NAME) {
            buf_append_slice(&update->operand, packed_bytes(path->values.data + selector->value));
            update->name_size = update->operand.size;
        }
    }
    if (!update_add_operand(update, reader_sized(&arguments))) {
        return false;
    }
    const bool exists = query->root != NULL;
    if (!exists && condition != IF_PRESENT && path->first != 0) {
        return fail(query->store, "ERR new objects must be created at the root");
    }
    if (!exists || (path->first == 0 && edit == &replacing)) {
        if (condition != (exists ? IF_MISSING : IF_PRESENT)) {
            update_select_root(update);
        }
        return true;
    }
    if (condition != IF_MISSING && !update_find(update, edit)) {
        return false;
    }
    return update->count > 0 || condition == IF_PRESENT || find_parent(update, condition);
}

/* FPHA asks Redis to store arrays of numbers with less precision. Here they keep all of it. */
static bool read_precision(struct update *update, struct slice word)
{
    static const struct {
        const char *word;
        double max;
    } types[] = {{"fp16", 65504}, {"bf16", 0x1.fep127}, {"fp32", FLT_MAX}, {"fp64", DBL_MAX}};
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (slice_is_word(word, types[i].word)) {
            update->parsing.element_max = types[i].max;
            return true;
        }
    }
    return fail(update->query.store, "ERR invalid FPHA type: use FP16, BF16, FP32 or FP64");
}

static bool read_set_options(struct update *update, struct reader *options, bool is_merge,
                             enum condition *condition)
{
    struct store *store = update->query.store;
    bool is_valid = true;
    while (is_valid && options->left > 0) {
        const struct slice word = reader_sized(options);
        if (!is_merge && *condition == ALWAYS && slice_is_one_of(word, "nx xx")) {
            *condition = slice_is_word(word, "nx") ? IF_MISSING : IF_PRESENT;
        } else if (!is_merge && slice_is_word(word, "fpha") && options->left > 0) {
            is_valid = read_precision(update, reader_sized(options));
        } else if (slice_is_word(word, "format") && options->left > 0) {
            is_valid = slice_is_one_of(reader_sized(options), "json string") ||
                       fail(store, "ERR wrong format: the value must be JSON text");
        } else {
            is_valid = fail_syntax(store);
        }
    }
    return is_valid;
}

static void run_set(struct update *update, struct reader *arguments)
{
    struct store *store = update->query.store;
    const bool is_merge = store->row->variant != 0;
    const struct reader triple = take_arguments(arguments, 3);
    enum condition condition = ALWAYS;
    if (read_set_options(update, arguments, is_merge, &condition) &&
        prepare_set(update, triple, is_merge ? &merging : &replacing, condition)) {
        buf_put_u8(&store->page, update->count > 0 ? VALUE_OK : VALUE_NULL);
        (void)update_commit(update);
    }
}

/* Each triple sees the ones before it. If one fails, all are undone. */
static void run_mset(struct update *update, struct reader *arguments)
{
    struct store *store = update->query.store;
    if (reader_count_sized(*arguments) % 3 != 0) {
        (void)fail_arity(store);
        return;
    }
    struct savepoint savepoint;
    savepoint_begin(&savepoint, &store->map);
    const uint64_t weight = map_weight(&store->map);
    bool is_done = true;
    while (is_done && arguments->left > 0) {
        update_clear(update);
        is_done = prepare_set(update, take_arguments(arguments, 3), &replacing, ALWAYS) &&
                  update_apply(update) && matcher_spend(&update->query) &&
                  (map_weight(&store->map) <= weight + VALUE_SIZE_MAX ||
                   growth_fits(store, 1, update->query.reply));
    }
    if (is_done) {
        savepoint_release(&savepoint, &store->map);
        reply_put_ok(&store->page);
    } else {
        savepoint_rollback(&savepoint, &store->map);
    }
}

/* ---- JSON.DEL and JSON.CLEAR ---- */

static void delete_value(struct update *update, const uint8_t *value, struct buf *)
{
    document_drop(&update->query.document, value);
}

/* Subscribers get the command's event, and no "del". */
static void delete_key(struct map *map, struct slice key)
{
    struct item room;
    event_begin(map, NULL, "json.del", 0);
    event_silence(map);
    map_delete(map, map_find(map, key, &room));
}

static bool deletes_empty_documents(const struct map *map)
{
    return map->settings[SETTING_JSON_EMPTY_DOCUMENTS].number == EMPTY_DOCUMENTS_DELETED;
}

static void run_del(struct update *update, struct reader *arguments)
{
    static const struct edit deleting = {.apply = delete_value, .ignores_content = true};
    struct matcher *query = &update->query;
    struct store *store = query->store;
    const struct slice key = reader_sized(arguments);
    if (!query_open(query, key) || !query_path(query, arguments)) {
        return;
    }
    if (query->root == NULL || query->path.first == 0) {
        reply_put_integer(&store->page, query->root != NULL);
        if (query->root != NULL && result_fits(store, query->reply)) {
            event_note(&store->map, EVENT_MODULE, "json.del", key);
            delete_key(&store->map, key);
        }
    } else if (update_find(update, &deleting)) {
        reply_put_integer(&store->page, (int64_t)update->count);
        if (update_commit(update) && update->count > 0 && deletes_empty_documents(&store->map) &&
            query_open(query, key) && packed_is_empty(query->root)) {
            delete_key(&store->map, key);
        }
    }
}

static enum verdict check_clear(struct update *, const uint8_t *value)
{
    const bool changes = packed_is_number(value)
                             ? packed_double_of(value) != 0
                             : packed_is_container(value) && !packed_is_empty(value);
    return changes ? EDIT_CHANGES : EDIT_KEEPS;
}

static void clear_value(struct update *update, const uint8_t *value, struct buf *out)
{
    if (packed_is_number(value)) {
        packed_put_integer(out, 0, update->query.document.is_compact);
    } else {
        document_drop(&update->query.document, value);
        packed_end(out, packed_begin(out, packed_type(value)));
    }
}

static void run_clear(struct update *update, struct reader *arguments)
{
    static const struct edit clearing = {
        .check = check_clear, .apply = clear_value, .ignores_content = true};
    struct store *store = update->query.store;
    if (update_open(update, arguments) && (arguments->left == 0 || fail_arity(store)) &&
        update_find(update, &clearing)) {
        reply_put_integer(&store->page, (int64_t)update->count);
        (void)update_commit(update);
    }
}

static void execute_set(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_set);
}

static void execute_mset(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_mset);
}

static void execute_del(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_del);
}

static void execute_clear(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_clear);
}

/* ---- rows ---- */

/* An index, a wildcard or a filter selects whatever happens to be there. */
static bool has_path_of_names(struct reader arguments)
{
    struct path path = {0};
    (void)reader_sized(&arguments);
    bool has_only_names =
        arguments.left == 0 || (path_parse(&path, reader_sized(&arguments)) && path.is_single);
    for (uint32_t at = path.first; has_only_names && at != 0; at = path_node(&path, at)->next) {
        has_only_names = path_node(&path, path_node(&path, at)->child)->kind == PATH_NAME;
    }
    path_done(&path);
    return has_only_names;
}

#define ROW_DEFAULTS .group = "json"
#define LIKE_DEL                                                                                   \
    .arity = -2, .flags = ROW_WRITES, .complexity = "O(n)", .syntax = "key [path]",                \
    .traits = IS_REMOVAL, .key_uses = {"RW access delete"},                                        \
    .names_removal = ON_SERVER(has_path_of_names), .execute = ON_SERVER(execute_del)
#define LIKE_SET                                                                                   \
    .arity = -4, .flags = ROW_WRITES | ROW_DENYOOM,                                                \
    .elements = {.first = 3, .layout = ELEMENTS_IN_TRIPLES}, .complexity = "O(n)",                 \
    .execute = ON_SERVER(execute_set)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("json.clear"),
     .number = 4201,
     .newer = EXACT_JSON(4207),
     .arity = -2,
     .flags = ROW_WRITES,
     .since = "2.0.0",
     .complexity = "O(n)",
     .summary = "Empties containers and sets numbers to 0",
     .syntax = "key [path]",
     .traits = IS_REMOVAL,
     .key_uses = {"RW access delete"},
     .names_removal = ON_SERVER(has_path_of_names),
     .execute = ON_SERVER(execute_clear)},
    {.name = WITH_DEFAULTS("json.del"),
     .number = 4202,
     .newer = EXACT_JSON(4208),
     .since = "1.0.0",
     .summary = "Deletes values",
     LIKE_DEL},
    {.name = WITH_DEFAULTS("json.forget"),
     .number = 4203,
     .newer = EXACT_JSON(4209),
     .event = "json.del",
     .since = "1.0.0",
     .summary = "The same as JSON.DEL",
     LIKE_DEL},
    {.name = WITH_DEFAULTS("json.merge"),
     .number = 4204,
     .newer = EXACT_JSON(4210),
     .variant = 1,
     .since = "2.6.0",
     .summary = "Applies a JSON Merge Patch to values",
     .syntax = "key path json",
     LIKE_SET},
    {.name = WITH_DEFAULTS("json.mset"),
     .number = 4205,
     .newer = EXACT_JSON(4211),
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .elements = {.first = 3, .layout = ELEMENTS_IN_TRIPLES},
     .keys = {1, -1, 3},
     .since = "2.6.0",
     .complexity = "O(n)",
     .summary = "Sets values in several documents, atomically",
     .syntax = "{key path json}...",
     .execute = ON_SERVER(execute_mset)},
    {.name = WITH_DEFAULTS("json.set"),
     .number = 4206,
     .newer = EXACT_JSON(4212),
     .since = "1.0.0",
     .summary = "Sets values, or creates a document",
     .syntax = "key path json [NX | XX] [FPHA {FP16 | BF16 | FP32 | FP64}]",
     LIKE_SET},
};

const struct command_rows json_write_rows = COMMAND_ROWS(rows);
