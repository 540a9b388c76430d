/*
 * FUNCTION: the commands that change and show libraries (functions.h). Commands that can fail
 * partway take a savepoint first, and roll back to it on error.
 */
#include "scripts/state/functions.h"
#include "store/executor/executor.h"

#include "base/glob.h"
#include "base/pause.h"
#include "scripts/state/publish.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/slots/shared_items.h"
#include "store/values/savepoint.h"
#include "store/values/shared_libraries.h"
#include "types/rdb/write.h"

struct library_limits {
    size_t text_size;
    size_t record_size;
    size_t total_size;
    size_t count;
};

static const struct library_limits *limits_of(const struct store *store)
{
    static const struct library_limits current = {LIBRARY_TEXT_MAX, LIBRARY_SIZE_MAX,
                                                  LIBRARIES_SIZE_MAX, LIBRARIES_MAX};
    static const struct library_limits released = {LIMIT(128 * 1024, 1024), LIMIT(256 * 1024, 2048),
                                                   LIMIT(1024 * 1024, 4096), LIMIT(1000, 6)};
    return executor_has_work_limit(store) ? &current : &released;
}

/* ---- changing several libraries at once ---- */

static bool has_option(const struct store *store, enum library_option option)
{
    return (store->random & option) != 0;
}

static void end_change(struct store *store, struct savepoint *savepoint, bool is_kept)
{
    (is_kept ? savepoint_release : savepoint_rollback)(savepoint, &store->map);
    if (is_kept && has_option(store, LIBRARY_IS_SHARED)) {
        shared_items_update_version(&store->map);
    }
}

static void clear_all(struct store *store)
{
    libraries_clear(&store->map);
    if (has_option(store, LIBRARY_IS_SHARED)) {
        libraries_publish_flush(&store->map);
    }
}

/* Whether a client may load this library again, since it sends each change to every shard. */
static bool is_repeated(const struct store *store, struct slice name, struct slice record)
{
    struct item room;
    const struct item *item = map_find_stored(&store->map, LIBRARIES_DATABASE, name, &room);
    return has_option(store, LIBRARY_MAY_REPEAT) && item != NULL &&
           slice_equal(item->value, record);
}

/* Adds a function, or puts an error if another library has it. */
static bool add_function(struct store *store, struct slice library,
                         const struct library_function *function)
{
    if (!function_name_is_valid(function->name)) {
        return fail(store, "ERR the record of a library is malformed");
    }
    const struct slice owner = function_library(&store->map, function->name);
    if (owner.size > 0 && !slice_equal(owner, library)) {
        return fail_with(store, "ERR Function %.*s already exists", SLICE_ARGS(function->name));
    }
    function_store(&store->map, library, function);
    return true;
}

/* Adds a library: its name, sized, and its record. Puts an error if that is not possible.
 * `replaces_elsewhere` applies to the other shards. */
static bool add_library(struct store *store, struct slice bytes, bool replaces,
                        bool replaces_elsewhere)
{
    struct reader reader = reader_of(bytes);
    const struct slice name = reader_sized(&reader);
    const struct slice record = slice_of(reader.at, reader.left);
    const struct slice text = reader_sized(&reader);
    if (reader.failed || !function_name_is_valid(name) || reader.left == 0) {
        return fail(store, "ERR a library can only be loaded by Redis's protocol: redis-cli -x "
                           "FUNCTION LOAD < FILE");
    }
    const bool is_shared = has_option(store, LIBRARY_IS_SHARED);
    if (text.size > limits_of(store)->text_size || record.size > limits_of(store)->record_size ||
        (is_shared && record.size > SHARED_VALUE_SIZE_MAX - SHARED_LIBRARY_HEADER_SIZE)) {
        note_limit(store);
        return fail(store, "ERR the library is too large");
    }
    if (replaces || is_repeated(store, name, record)) {
        (void)library_delete(&store->map, name);
    } else if (library_exists(&store->map, name)) {
        return fail_with(store, "ERR Library '%.*s' already exists", SLICE_ARGS(name));
    }
    struct library_function function;
    while (library_next_function(&reader, &function)) {
        pause_point(WORK_KEY);
        if (!add_function(store, name, &function)) {
            return false;
        }
    }
    if (reader.failed) {
        return fail(store, "ERR the record of a library is malformed");
    }
    map_put_in(&store->map, LIBRARIES_DATABASE, name, record);
    if (is_shared) {
        library_publish(&store->map, name, record, replaces_elsewhere);
    }
    pause_point(record.size);
    return true;
}

/* Checks how many libraries there are now, and their size. */
static bool fits_limits(struct store *store)
{
    struct slice name = {0};
    struct slice record;
    size_t size = 0;
    size_t count = 0;
    for (; library_next(&store->map, name, &name, &record); count++) {
        size += record.size;
    }
    const struct library_limits *limits = limits_of(store);
    if (count > limits->count || size > limits->total_size) {
        note_limit(store);
        return fail_with(
            store, "ERR there can be %zu libraries, with %zu MiB of text together: delete one",
            limits->count, limits->total_size / 1024 / 1024);
    }
    return true;
}

/* ---- FUNCTION LOAD, RESTORE, DELETE, FLUSH ---- */

/* The server has replaced the text by the library's name and record. */
static void execute_load(struct store *store, struct reader *arguments, struct reply *)
{
    (void)reader_sized(arguments); /* the word LOAD */
    struct slice library = reader_sized(arguments);
    const bool replaces = arguments->left > 0;
    if (replaces) {
        library = reader_sized(arguments);
    }
    struct savepoint before;
    savepoint_begin(&before, &store->map);
    const bool is_added = add_library(store, library, replaces, replaces) && fits_limits(store);
    if (is_added) {
        struct reader reader = reader_of(library);
        reply_put_bytes(&store->page, reader_sized(&reader));
    }
    end_change(store, &before, is_added);
}

/* What RESTORE does with the libraries that there are. */
enum restore_policy { RESTORE_APPEND, RESTORE_REPLACE, RESTORE_FLUSH, RESTORE_POLICIES };

static const char *const policy_names[RESTORE_POLICIES] = {"append", "replace", "flush"};

/* Makes room for a library, or puts an error. */
static bool give_way(struct store *store, enum restore_policy policy, struct slice library)
{
    struct reader reader = reader_of(library);
    const struct slice name = reader_sized(&reader);
    if (policy == RESTORE_REPLACE || is_repeated(store, name, slice_of(reader.at, reader.left))) {
        (void)library_delete(&store->map, name);
    }
    return !library_exists(&store->map, name) ||
           fail_with(store, "ERR Library %.*s already exists", SLICE_ARGS(name));
}

/* Adds libraries as FUNCTION LOAD does, or none. */
static bool restore(struct store *store, enum restore_policy policy, struct reader libraries)
{
    if (policy == RESTORE_FLUSH) {
        clear_all(store);
    }
    for (struct reader reader = libraries; reader.left > 0;) {
        if (!give_way(store, policy, reader_sized(&reader))) {
            return false;
        }
    }
    while (libraries.left > 0) {
        if (!add_library(store, reader_sized(&libraries), false, policy == RESTORE_REPLACE)) {
            return false;
        }
    }
    return fits_limits(store);
}

/* The server has replaced the payload by the policy and the libraries. */
static void execute_restore(struct store *store, struct reader *arguments, struct reply *)
{
    (void)reader_sized(arguments); /* the word RESTORE */
    const struct slice name = reader_sized(arguments);
    const size_t policy = slice_find_word(name, policy_names, RESTORE_POLICIES);
    if (policy == RESTORE_POLICIES) {
        (void)fail(store, "ERR libraries can only be restored by Redis's protocol: redis-cli "
                          "FUNCTION RESTORE");
        return;
    }
    struct savepoint before;
    savepoint_begin(&before, &store->map);
    const bool is_restored = restore(store, (enum restore_policy)policy, *arguments);
    if (is_restored) {
        reply_put_ok(&store->page);
    }
    end_change(store, &before, is_restored);
}

static void execute_delete(struct store *store, struct reader *arguments, struct reply *)
{
    (void)reader_sized(arguments); /* the word DELETE */
    const struct slice name = reader_sized(arguments);
    struct map *map = &store->map;
    const bool is_found = library_delete(map, name) ||
                          (has_option(store, LIBRARY_WAS_FOUND) && function_name_is_valid(name));
    if (is_found && has_option(store, LIBRARY_IS_SHARED)) {
        library_publish(map, name, slice_of(NULL, 0), true);
        shared_items_update_version(map);
    }
    if (is_found || (has_option(store, LIBRARY_MAY_REPEAT) && library_was_deleted(map, name))) {
        reply_put_ok(&store->page);
    } else {
        (void)fail(store, "ERR Library not found");
    }
}

static void execute_flush(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice word = reader_sized(arguments);
    const struct slice mode =
        arguments->left > 0 ? reader_sized(arguments) : slice_of_string("sync");
    if (arguments->left > 0) {
        (void)fail_with(store,
                        "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try "
                        "FUNCTION HELP.",
                        SLICE_ARGS(word));
    } else if (!slice_is_word(mode, "sync") && !slice_is_word(mode, "async")) {
        (void)fail(store, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    } else {
        clear_all(store);
        shared_items_update_version(&store->map);
        reply_put_ok(&store->page);
    }
}

/* ---- FUNCTION DUMP ---- */

static void execute_dump(struct store *store, struct reader *, struct reply *)
{
    struct buf *dump = &store->value;
    struct slice name = {0};
    struct slice record;
    buf_clear(dump);
    while (library_next(&store->map, name, &name, &record)) {
        struct reader reader = reader_of(record);
        buf_put_u8(dump, RDB_FUNCTION);
        rdb_put_string(dump, reader_sized(&reader));
        pause_point(record.size);
    }
    rdb_put_footer(dump, 0, RDB_VERSION_USUAL);
    reply_put_bytes(&store->page, buf_slice(dump));
}

/* ---- FUNCTION LIST ---- */

static void put_name(struct store *store, const char *name)
{
    reply_put_bytes(&store->page, slice_of_string(name));
}

static void put_function(struct store *store, const struct library_function *function)
{
    (void)reply_put_many(&store->page, VALUE_MAP, 3);
    put_name(store, "name");
    reply_put_bytes(&store->page, function->name);
    put_name(store, "description");
    if ((function->flags & FUNCTION_HAS_DESCRIPTION) != 0) {
        reply_put_bytes(&store->page, function->description);
    } else {
        reply_put_null(&store->page);
    }
    put_name(store, "flags");
    const size_t count_at = reply_open(store, VALUE_SET);
    size_t count = 0;
    for (size_t bit = 0; function_flag_name(bit) != NULL; bit++) {
        if ((function->flags >> bit & 1) != 0) {
            reply_put_status(&store->page, function_flag_name(bit));
            count++;
        }
    }
    reply_close(store, count_at, count);
}

static void put_library(struct store *store, struct slice name, struct slice record, bool has_text)
{
    struct reader reader = reader_of(record);
    const struct slice text = reader_sized(&reader);
    (void)reply_put_many(&store->page, VALUE_MAP, has_text ? 4 : 3);
    put_name(store, "library_name");
    reply_put_bytes(&store->page, name);
    put_name(store, "engine");
    put_name(store, "LUA");
    put_name(store, "functions");
    const size_t count_at = reply_open(store, VALUE_ARRAY);
    size_t count = 0;
    struct library_function function;
    for (; library_next_function(&reader, &function); count++) {
        put_function(store, &function);
    }
    reply_close(store, count_at, count);
    if (has_text) {
        put_name(store, "library_code");
        reply_put_bytes(&store->page, text);
    }
}

struct list_request {
    bool has_pattern;
    bool has_text;
    struct slice pattern;
};

static bool parse_list(struct store *store, struct reader *arguments, struct list_request *request)
{
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        if (!request->has_text && slice_is_word(word, "withcode")) {
            request->has_text = true;
        } else if (!request->has_pattern && slice_is_word(word, "libraryname")) {
            if (arguments->left == 0) {
                return fail(store, "ERR library name argument was not given");
            }
            request->has_pattern = true;
            request->pattern = reader_sized(arguments);
        } else {
            return fail_with(store, "ERR Unknown argument %.*s", SLICE_ARGS(word));
        }
    }
    return request->pattern.size <= PATTERN_SIZE_MAX || fail(store, "ERR the pattern is too long");
}

/* Copies a text in lower case: patterns match names in any case of letters. */
static struct slice put_lower(struct slice text, struct buf *out)
{
    buf_clear(out);
    for (size_t i = 0; i < text.size; i++) {
        buf_put_u8(out, function_letter(text.data[i]));
    }
    return buf_slice(out);
}

static void execute_list(struct store *store, struct reader *arguments, struct reply *)
{
    struct list_request request = {0};
    struct buf pattern = {0};
    (void)reader_sized(arguments); /* the word LIST */
    if (!parse_list(store, arguments, &request)) {
        return;
    }
    struct glob *glob = request.has_pattern ? glob_new(put_lower(request.pattern, &pattern)) : NULL;
    const size_t count_at = reply_open(store, VALUE_ARRAY);
    size_t count = 0;
    struct slice name = {0};
    struct slice record;
    while (!reply_is_too_large(store) && library_next(&store->map, name, &name, &record)) {
        if (glob == NULL || glob_fits(glob, put_lower(name, &store->value))) {
            put_library(store, name, record, request.has_text);
            count++;
        }
    }
    reply_close(store, count_at, count);
    glob_free(glob);
    buf_done(&pattern);
}

#define ROW_DEFAULTS .group = "scripting"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("function|delete"),
     .number = 2301,
     .arity = 3,
     .flags = ROW_WRITES | ROW_NOSCRIPT,
     .since = "7.0.0",
     .complexity = "O(N), N functions of the library",
     .summary = "Deletes a library with its functions",
     .syntax = "library-name",
     .execute = ON_SERVER(execute_delete)},
    {.name = WITH_DEFAULTS("function|dump"),
     .number = 2302,
     .arity = 2,
     .flags = ROW_NOSCRIPT,
     .since = "7.0.0",
     .complexity = "O(N), N libraries",
     .summary = "Returns all libraries in Redis's serialized format",
     .execute = ON_SERVER(execute_dump)},
    {.name = WITH_DEFAULTS("function|flush"),
     .number = 2303,
     .arity = -2,
     .flags = ROW_WRITES | ROW_NOSCRIPT,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Deletes all libraries",
     .syntax = "[ASYNC | SYNC]",
     .execute = ON_SERVER(execute_flush)},
    {.name = WITH_DEFAULTS("function|list"),
     .number = 2304,
     .arity = -2,
     .flags = ROW_NOSCRIPT,
     .since = "7.0.0",
     .complexity = "O(N), N functions",
     .summary = "Returns libraries with their functions",
     .syntax = "[LIBRARYNAME library-name-pattern] [WITHCODE]",
     .execute = ON_SERVER(execute_list)},
    {.name = WITH_DEFAULTS("function|load"),
     .number = 2305,
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_NOSCRIPT | ROW_HAS_LIBRARY,
     .since = "7.0.0",
     .complexity = "O(N), N bytes of the text",
     .summary = "Stores a function library",
     .syntax = "[REPLACE] function-code",
     .execute = ON_SERVER(execute_load)},
    {.name = WITH_DEFAULTS("function|restore"),
     .number = 2306,
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_NOSCRIPT | ROW_HAS_LIBRARY,
     .since = "7.0.0",
     .complexity = "O(N), N bytes of the libraries",
     .summary = "Restores libraries from the output of FUNCTION DUMP",
     .syntax = "serialized-value [FLUSH | APPEND | REPLACE]",
     .execute = ON_SERVER(execute_restore)},
};

const struct command_rows function_rows = COMMAND_ROWS(rows);
