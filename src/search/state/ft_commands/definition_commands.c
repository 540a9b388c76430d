/*
 * The commands that create, change, list and drop indexes, their aliases and their synonyms. They
 * use only the catalog and the keys, so they are logged like any other write.
 *
 * A Redis primary sends its replicas variants such as FT._CREATEIFNX, which also succeed if their
 * change was made before.
 */
#include "search/state/definitions/catalog.h"
#include "search/state/definitions/drop.h"
#include "search/state/definitions/schema.h"
#include "search/state/ft_commands/catalog_change.h"
#include "search/state/ft_commands/synonym_commands.h"
#include "search/state/merge/search_parts.h"
#include "search/state/source.h"
#include "store/commands/call.h"
#include "store/users/selector.h"

enum { NAMES_MAX = LIMIT(1024, 8) }; /* indexes, and as many aliases */

/* The bits of a row's variant. */
enum { IS_IDEMPOTENT = 1, DELETES_BY_DEFAULT = 2, REPLACES_ALIAS = 4 };

static bool has_variant(const struct store *store, unsigned bit)
{
    return (store->row->variant & bit) != 0;
}

static bool exists(const struct catalog_change *change, enum catalog_kind kind)
{
    struct catalog_entry entry;
    return catalog_get(&change->store->map, kind, change->name, &entry);
}

/* Only a user who may read an index may redirect or remove its alias. */
static bool may_take_alias(struct catalog_change *change)
{
    struct catalog_entry alias;
    return !catalog_get(&change->store->map, CATALOG_ALIAS, change->name, &alias) ||
           change_open_index(change, alias.definition, KEY_READ);
}

static size_t count_names(const struct map *map, enum catalog_kind kind)
{
    size_t count = 0;
    for (struct catalog_entry entry = {0}; catalog_next_of(map, kind, &entry);) {
        count++;
    }
    return count;
}

static bool may_add_name(struct catalog_change *change, enum catalog_kind kind)
{
    if (change->name.size == 0 || change->name.size > INDEX_NAME_SIZE_MAX) {
        return search_fail(&change->error,
                           "ERR the name of an index or alias must have 1 to %d bytes",
                           INDEX_NAME_SIZE_MAX);
    }
    return count_names(&change->store->map, kind) < NAMES_MAX ||
           search_fail(&change->error, "ERR a cluster can have at most %d %s: remove unused ones",
                       NAMES_MAX, kind == CATALOG_INDEX ? "indexes" : "aliases");
}

static void fail_unless_idempotent(struct catalog_change *change, const char *text)
{
    if (!has_variant(change->store, IS_IDEMPOTENT)) {
        search_error_set(&change->error, "%s", text);
    }
}

/* ---- indexes ---- */

static bool accepts_paths(struct catalog_change *change, const struct schema *schema)
{
    return !change->store->is_newest || locators_check(schema, &change->error);
}

static void create_index(struct catalog_change *change, struct reader arguments)
{
    struct map *map = &change->store->map;
    if (exists(change, CATALOG_INDEX)) {
        fail_unless_idempotent(change, "Index already exists");
    } else if (may_add_name(change, CATALOG_INDEX) && may_take_alias(change) &&
               change_use_schema(
                   change,
                   change->store->is_newer
                       ? schema_define(arguments, map->revision, &change->error)
                       : schema_define_older(arguments, map->revision, &change->error),
                   KEY_READ) &&
               accepts_paths(change, change->schema) &&
               shards_accept_definition(map, change->schema, &change->error)) {
        catalog_put(map, CATALOG_INDEX, change->name, change->schema->definition);
    }
}

static void execute_create(struct store *store, struct reader *arguments, struct reply *)
{
    struct catalog_change change;
    if (change_begin(&change, store, arguments, WORK_DEFINITION_BYTE)) {
        create_index(&change, *arguments);
    }
    change_end(&change);
}

static bool take_schema_add(struct reader *arguments, struct search_error *error)
{
    const struct slice word = reader_sized(arguments);
    if (slice_is_word(word, "skipinitialscan")) {
        return search_fail(error, "ERR kvapp does not support SKIPINITIALSCAN in FT.ALTER, because "
                                  "a new field always covers existing keys. Omit the option");
    }
    return (slice_is_word(word, "schema") && slice_is_word(reader_sized(arguments), "add")) ||
           search_fail(error, "ALTER must be followed by SCHEMA ADD");
}

static void execute_alter(struct store *store, struct reader *arguments, struct reply *)
{
    struct catalog_change change;
    if (change_begin(&change, store, arguments, WORK_DEFINITION_BYTE) &&
        change_open_index(&change, change.name, KEY_READ) &&
        take_schema_add(arguments, &change.error)) {
        struct schema *extended = schema_extend(change.schema, *arguments, &change.error);
        if (extended != NULL && accepts_paths(&change, extended) &&
            shards_accept_definition(&store->map, extended, &change.error)) {
            catalog_put(&store->map, CATALOG_INDEX, change.index, extended->definition);
        } else if (has_variant(store, IS_IDEMPOTENT) &&
                   slice_starts_with_word(slice_of_string(change.error.text), "duplicate field")) {
            change.error = (struct search_error){0};
        }
        schema_free(extended);
    }
    change_end(&change);
}

static void drop_index(struct catalog_change *change, struct reader arguments, struct reply *reply)
{
    struct store *store = change->store;
    /* Some versions of redis-py send an empty argument in place of the option. */
    const struct slice option = reader_sized(&arguments);
    const bool deletes =
        option.size == 0 ? has_variant(store, DELETES_BY_DEFAULT) : slice_is_word(option, "dd");
    const bool is_missing = !exists(change, CATALOG_INDEX) && !exists(change, CATALOG_ALIAS);
    if (arguments.left > 0 ||
        (option.size > 0 && !slice_is_one_of(option, "dd keepdocs _forcekeepdocs"))) {
        search_error_set(&change->error, "Unknown argument: the syntax is %s", store->row->syntax);
    } else if (is_missing && !has_variant(store, IS_IDEMPOTENT)) {
        /* Redis OM for Node drops an index before it creates one, and compares the whole text. */
        search_error_set(&change->error, "Unknown Index name");
    } else if (!is_missing && deletes && store->map.shard.is_set) {
        search_error_set(&change->error, "ERR with shards, a batch cannot drop an index with its "
                                         "documents: send the command on its own");
    } else if (!is_missing &&
               change_open_index(change, change->name, deletes ? KEY_READ_WRITE : KEY_READ) &&
               (!deletes || drop_documents(store, change->schema, reply))) {
        catalog_remove(&store->map, CATALOG_INDEX, change->index);
    }
}

static void execute_drop(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct catalog_change change;
    if (store->map.shard.is_set && search_step_of(store->random) == SEARCH_FIRST) {
        search_execute_deletion(store, *arguments, reply);
        return;
    }
    if (change_begin(&change, store, arguments, WORK_DEFINITION_BYTE)) {
        drop_index(&change, *arguments, reply);
    }
    change_end(&change);
}

static void put_words(struct buf *page, struct reader words)
{
    (void)reply_put_many(page, VALUE_ARRAY, reader_count_sized(words));
    while (words.left > 0) {
        reply_put_bytes(page, reader_sized(&words));
    }
}

/* Returns the number of commands. */
static size_t put_commands(struct store *store, enum catalog_kind kind, struct catalog_entry entry)
{
    struct buf commands = {0};
    struct buf room = {0};
    size_t count = 0;
    if (kind == CATALOG_SYNONYMS) {
        entry.definition = catalog_synonyms(&store->map, entry.name, &room);
    }
    catalog_list_commands(kind, &entry, false, &commands);
    buf_done(&room);
    for (struct reader rest = reader_of(buf_slice(&commands));
         rest.left > 0 && !reply_is_too_large(store); count++) {
        const struct slice words = reader_sized(&rest);
        put_words(&store->page, reader_of(words));
        note_work(store, WORK_NAME + words.size);
    }
    buf_done(&commands);
    return count;
}

static void execute_indexes(struct store *store, struct reader *, struct reply *reply)
{
    const size_t mark = reply_open(store, VALUE_ARRAY);
    size_t count = 0;
    for (enum catalog_kind kind = CATALOG_INDEX; kind <= CATALOG_SYNONYMS; kind++) {
        for (struct catalog_entry entry = {0}; catalog_next_of(&store->map, kind, &entry);) {
            const size_t size =
                kind == CATALOG_SYNONYMS ? catalog_synonyms_size(&store->map, entry.name) : 0;
            if (size > 0 && !spend_work(store, 4 * size * WORK_SYNONYM_BYTE, reply)) {
                return;
            }
            count += put_commands(store, kind, entry);
            if (reply_is_too_large(store)) {
                reply->status = KV_ERR_REPLY_TOO_LARGE;
                return;
            }
        }
    }
    reply_close(store, mark, count);
}

static void execute_list(struct store *store, struct reader *, struct reply *reply)
{
    reply_put_many(&store->page, VALUE_SET, count_names(&store->map, CATALOG_INDEX));
    for (struct catalog_entry entry = {0};
         catalog_next(&store->map, &entry) && !reply_is_too_large(store);) {
        note_work(store, 2 * WORK_NAME);
        reply_put_bytes(&store->page, entry.name);
    }
    (void)result_fits(store, reply);
}

/* ---- aliases ---- */

static void set_alias(struct catalog_change *change, struct slice index)
{
    const bool is_new = !exists(change, CATALOG_ALIAS);
    if (!is_new && !has_variant(change->store, REPLACES_ALIAS)) {
        fail_unless_idempotent(change, "Alias already exists");
    } else if ((is_new ? may_add_name(change, CATALOG_ALIAS) : may_take_alias(change)) &&
               change_open_index(change, index, KEY_READ)) {
        if (slice_equal(change->index, index)) {
            catalog_put(&change->store->map, CATALOG_ALIAS, change->name, index);
        } else {
            search_error_set(&change->error, "Unknown index name (or name is an alias itself)");
        }
    }
}

static void execute_set_alias(struct store *store, struct reader *arguments, struct reply *)
{
    struct catalog_change change;
    if (change_begin(&change, store, arguments, WORK_DEFINITION_BYTE)) {
        set_alias(&change, reader_sized(arguments));
    }
    change_end(&change);
}

static void execute_delete_alias(struct store *store, struct reader *arguments, struct reply *)
{
    struct catalog_change change;
    if (change_begin(&change, store, arguments, WORK_DEFINITION_BYTE) && may_take_alias(&change)) {
        if (exists(&change, CATALOG_ALIAS)) {
            catalog_remove(&store->map, CATALOG_ALIAS, change.name);
        } else {
            fail_unless_idempotent(&change, "Alias does not exist");
        }
    }
    change_end(&change);
}

/* ---- rows ---- */

#define FIELDS_SYNTAX                                                                              \
    "{identifier [AS attribute] {TAG | NUMERIC | TEXT | GEO | VECTOR algorithm} [option...]}..."

/* What a command and its variants have in common. */
#define OF_SEARCH .group = "search", .since = "2.0.0"
/* It begins a batch, so that SKIPINITIALSCAN skips what the pipeline has written before. */
#define CREATES                                                                                    \
    OF_SEARCH, .arity = -5, .flags = ROW_WRITES | ROW_DENYOOM | ROW_BEGINS_BATCH,                  \
        .traits = USES_USER,                                                                       \
        .complexity = "O(N), N fields. Existing keys are indexed in the background",               \
        .syntax =                                                                                  \
            "index:string [ON {HASH | JSON}] [{PREFIX count prefix...}] [FILTER filter] "          \
            "[LANGUAGE language] "                                                                 \
            "[LANGUAGE_FIELD field] [SCORE score] [SCORE_FIELD field] [PAYLOAD_FIELD field] "      \
            "[NOOFFSETS] [NOHL] [NOFIELDS] [NOFREQS] [{STOPWORDS count [word...]}] "               \
            "[SKIPINITIALSCAN] "                                                                   \
            "SCHEMA " FIELDS_SYNTAX,                                                               \
        .execute = ON_SERVER(execute_create)
#define ALTERS                                                                                     \
    OF_SEARCH, .arity = -6, .flags = ROW_WRITES | ROW_DENYOOM, .traits = USES_USER,                \
        .complexity = "O(N), N fields. Existing keys are indexed in the background",               \
        .syntax = "index:string SCHEMA ADD " FIELDS_SYNTAX, .execute = ON_SERVER(execute_alter)
#define DROPS                                                                                      \
    OF_SEARCH, .arity = -2, .flags = ROW_WRITES | ROW_SCANS_KEYS,                                  \
        .traits = USES_USER | DELETES_UNNAMED | IS_COSTLY, .categories = "search dangerous",       \
        .complexity = "O(1), or O(N) to delete the documents, N keys with the index's prefixes",   \
        .execute = ON_SERVER(execute_drop)
#define SETS_ALIAS                                                                                 \
    OF_SEARCH, .arity = 3, .flags = ROW_WRITES | ROW_DENYOOM, .traits = USES_USER,                 \
        .complexity = "O(N), N aliases", .syntax = "alias index:string",                           \
        .execute = ON_SERVER(execute_set_alias)
#define DELETES_ALIAS                                                                              \
    OF_SEARCH, .arity = 2, .flags = ROW_WRITES, .traits = USES_USER, .complexity = "O(1)",         \
        .syntax = "alias", .execute = ON_SERVER(execute_delete_alias)
#define OF_SYNONYMS .group = "search", .traits = USES_USER

static const struct command_row rows[] = {
    {.name = "ft._aliasaddifnx",
     .number = 4601,
     .summary = "Adds an alias, unless it exists",
     .variant = IS_IDEMPOTENT,
     SETS_ALIAS},
    {.name = "ft._aliasdelifx",
     .number = 4602,
     .summary = "Deletes an alias, if it exists",
     .variant = IS_IDEMPOTENT,
     DELETES_ALIAS},
    {.name = "ft._alterifnx",
     .number = 4603,
     .newest = {.number = 4630, .level = LEVEL_EXACT_JSON},
     .summary = "Adds fields to an index, unless it has one of them",
     .variant = IS_IDEMPOTENT,
     ALTERS},
    {.name = "ft._createifnx",
     .number = 4604,
     .newer = {.number = 4618},
     .newest = {.number = 4631, .level = LEVEL_EXACT_JSON},
     .summary = "Creates an index, unless it exists",
     .variant = IS_IDEMPOTENT,
     CREATES},
    {.name = "ft._dropifx",
     .number = 4605,
     .newest = {.number = 4620, .level = LEVEL_EXACT_FILTERS},
     .summary = "Drops an index with its documents, if it exists",
     .syntax = "index:string [KEEPDOCS]",
     .variant = IS_IDEMPOTENT | DELETES_BY_DEFAULT,
     DROPS},
    {.name = "ft._dropindexifx",
     .number = 4606,
     .newest = {.number = 4621, .level = LEVEL_EXACT_FILTERS},
     .summary = "Drops an index, if it exists",
     .syntax = "index:string [DD]",
     .variant = IS_IDEMPOTENT,
     DROPS},
    {.name = "ft._list",
     .number = 4607,
     .arity = 1,
     .flags = ROW_READS,
     .complexity = "O(N), N indexes",
     .summary = "Returns the names of all indexes",
     .execute = ON_SERVER(execute_list),
     OF_SEARCH},
    {.name = "ft._synreplace",
     .number = 4617,
     .arity = -2,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .since = "0.8",
     .complexity = "O(N log N), N terms",
     .summary = "Replaces all synonyms of an index",
     .syntax = "index:string [{group term}...]",
     .execute = ON_SERVER(execute_replace_synonyms),
     OF_SYNONYMS},
    {.name = "ft.aliasadd", .number = 4608, .summary = "Adds an alias to an index", SETS_ALIAS},
    {.name = "ft.aliasdel",
     .number = 4609,
     .summary = "Deletes an alias of an index",
     DELETES_ALIAS},
    {.name = "ft.aliasupdate",
     .number = 4610,
     .summary = "Adds an alias, or moves it to another index",
     .variant = REPLACES_ALIAS,
     SETS_ALIAS},
    {.name = "ft.alter",
     .number = 4611,
     .newest = {.number = 4632, .level = LEVEL_EXACT_JSON},
     .summary = "Adds fields to an index",
     ALTERS},
    {.name = "ft.create",
     .number = 4612,
     .newer = {.number = 4619},
     .newest = {.number = 4633, .level = LEVEL_EXACT_JSON},
     .summary = "Creates an index of hashes or JSON documents",
     CREATES},
    {.name = "ft.drop",
     .number = 4613,
     .newest = {.number = 4622, .level = LEVEL_EXACT_FILTERS},
     .summary = "Drops an index and deletes its documents, unless KEEPDOCS is given",
     .syntax = "index:string [KEEPDOCS]",
     .variant = DELETES_BY_DEFAULT,
     DROPS},
    {.name = "ft.dropindex",
     .number = 4614,
     .newest = {.number = 4623, .level = LEVEL_EXACT_FILTERS},
     .summary = "Drops an index. DD also deletes its documents",
     .syntax = "index:string [DD]",
     DROPS},
    {.name = "ft.syndump",
     .number = 4615,
     .arity = 2,
     .flags = ROW_READS,
     .since = "2.0.0",
     .complexity = "O(N), N synonyms of the index",
     .summary = "Returns the synonyms of an index, each with its groups",
     .syntax = "index:string",
     .execute = ON_SERVER(execute_dump_synonyms),
     OF_SYNONYMS},
    {.name = "ft.synupdate",
     .number = 4616,
     .newest = {.number = 4624, .level = LEVEL_SYNONYM_TREES},
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_BEGINS_BATCH, /* as FT.CREATE */
     .since = "2.0.0",
     .complexity = "O(M log N), M terms and N synonyms of the index",
     .summary = "Adds terms to a group of synonyms",
     .syntax = "index:string group [SKIPINITIALSCAN] term...",
     .execute = ON_SERVER(execute_update_synonyms),
     OF_SYNONYMS},
    {.name = "kv.indexes",
     .number = 4690,
     .arity = 1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .group = "server",
     .since = "0.7",
     .complexity = "O(N), N indexes, aliases and synonyms",
     .summary = "Returns the commands that create all search indexes, aliases and synonyms",
     .execute = ON_SERVER(execute_indexes)},
};

const struct command_rows index_definition_rows = COMMAND_ROWS(rows);
