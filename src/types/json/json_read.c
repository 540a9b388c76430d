/* The commands that read JSON documents. */
#include "base/amounts.h"
#include "store/commands/call.h"
#include "types/json/name_index.h"
#include "types/json/packed.h"
#include "types/json/query.h"

static void finish_read(struct matcher *query)
{
    if (matcher_spend(query)) {
        (void)result_fits(query->store, query->reply);
    }
    query_release(query);
}

/* ---- an array with one result for each match ---- */

struct reading;

/* Returns false, and puts nothing, if the value has the wrong type. */
typedef bool put_function(struct reading *reading, const uint8_t *value);

struct reading {
    struct match_sink sink;
    struct matcher query;
    put_function *put;
    uint64_t count;
    /* options */
    enum value_format format;
    struct text_layout layout;
    struct buf wanted;
    int64_t start;
    int64_t stop;
};

static bool on_counted(struct match_sink *sink, const uint8_t *)
{
    CONTAINER_OF(sink, struct reading, sink)->count++;
    return true;
}

static bool on_result(struct match_sink *sink, const uint8_t *value)
{
    struct reading *reading = CONTAINER_OF(sink, struct reading, sink);
    if (!reading->put(reading, value)) {
        reply_put_null(&reading->query.store->page);
    }
    return matcher_spend(&reading->query) && !reply_is_finished(reading->query.store);
}

/* Counts the matches first, so that a path beyond the limits fails before any result is sent. */
static void put_results(struct reading *reading)
{
    struct matcher *query = &reading->query;
    if (query->path.is_single) {
        const uint8_t *value = query_first(query);
        (void)reply_put_many(&query->store->page, VALUE_ARRAY, value != NULL);
        (void)(value != NULL && on_result(&reading->sink, value));
        return;
    }
    reading->count = 0;
    reading->sink.on_match = on_counted;
    if (matcher_run(query, &reading->sink)) {
        (void)reply_put_many(&query->store->page, VALUE_ARRAY, reading->count);
        reading->sink.on_match = on_result;
        (void)matcher_run(query, &reading->sink);
    }
}

static bool put_value(struct reading *reading, const uint8_t *value)
{
    put_formatted(&reading->query, reading->format, &reading->layout, value);
    return true;
}

/* ---- JSON.GET and JSON.MGET ---- */

struct getting {
    struct match_sink sink;
    struct matcher *query;
    struct printer *printer;
    uint64_t count;   /* of printed matches */
    struct buf paths; /* as arguments */
    bool is_legacy;   /* All paths are. */
};

static bool on_printed(struct match_sink *sink, const uint8_t *value)
{
    struct getting *getting = CONTAINER_OF(sink, struct getting, sink);
    print_before_child(getting->printer, getting->count++);
    print_value(getting->printer, value);
    return !getting->printer->has_stopped;
}

/* A text_function for the query's path. */
static bool print_matches(struct printer *printer, void *context)
{
    struct getting *getting = context;
    if (getting->is_legacy) {
        const uint8_t *value = query_first(getting->query);
        if (value != NULL) {
            print_value(printer, value);
        }
        return value != NULL;
    }
    getting->sink.on_match = on_printed;
    getting->printer = printer;
    getting->count = 0;
    print_open(printer, IS_ARRAY);
    (void)matcher_run(getting->query, &getting->sink);
    print_close(printer, IS_ARRAY, getting->count);
    return true;
}

/* A text_function for several valid paths, which become the names of an object. */
static bool print_paths(struct printer *printer, void *context)
{
    struct getting *getting = context;
    struct name_index seen = name_index_new();
    uint64_t count = 0;
    bool exists = true;
    print_open(printer, IS_OBJECT);
    for (struct reader paths = reader_of(buf_slice(&getting->paths));
         paths.left > 0 && exists && !printer->has_stopped && matcher_spend(getting->query);) {
        struct reader path = paths;
        const struct slice text = reader_sized(&paths);
        if (name_index_put(&seen, text, NULL) && query_path(getting->query, &path)) {
            print_before_child(printer, count++);
            print_name(printer, text);
            exists = print_matches(printer, getting);
        }
    }
    print_close(printer, IS_OBJECT, count);
    name_index_done(&seen);
    return exists;
}

/* Options may be anywhere among the paths. */
static bool read_get_options(struct reading *reading, struct reader *arguments, struct buf *paths)
{
    struct store *store = reading->query.store;
    struct text_layout *layout = &reading->layout;
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        if (word.size < strlen("space") || word.data[0] < 'A' ||
            !slice_is_one_of(word, "indent newline space format noescape")) {
            buf_put_sized(paths, word);
        } else if (slice_is_word(word, "noescape")) {
            continue;
        } else if (arguments->left == 0) {
            return fail_arity(store);
        } else if (!slice_is_word(word, "format")) {
            *(slice_is_word(word, "indent")  ? &layout->indent
              : slice_is_word(word, "space") ? &layout->space
                                             : &layout->newline) = reader_sized(arguments);
        } else if (!parse_format(store, reader_sized(arguments), "string", &reading->format)) {
            return false;
        }
    }
    return true;
}

static void put_paths(struct reading *reading, struct getting *getting)
{
    struct matcher *query = &reading->query;
    const struct reader all = reader_of(buf_slice(&getting->paths));
    const size_t count = larger(reader_count_sized(all), 1);
    struct reader paths = all;
    for (size_t i = 0; i < count; i++) {
        if (!matcher_spend(query) || !query_path(query, &paths)) {
            return;
        }
        getting->is_legacy &= query->path.is_legacy;
    }
    if (reading->format != FORMAT_TEXT) {
        (void)reply_put_many(&query->store->page, VALUE_ARRAY, count);
        paths = all;
        for (size_t i = 0; i < count && matcher_spend(query) && !reply_is_finished(query->store);
             i++) {
            CHECK(query_path(query, &paths));
            put_results(reading);
        }
    } else if (!put_printed(query, &reading->layout, count > 1 ? print_paths : print_matches,
                            getting)) {
        reply_put_error(&query->store->page, NO_PATH_ERROR);
    }
}

static void execute_get(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct reading reading = {.query = {.store = store, .reply = reply}, .put = put_value};
    struct getting getting = {.query = &reading.query, .is_legacy = true};
    const struct slice key = reader_sized(arguments);
    if (read_get_options(&reading, arguments, &getting.paths) && query_read(&reading.query, key)) {
        if (reading.query.root == NULL) {
            reply_put_null(&store->page);
        } else {
            put_paths(&reading, &getting);
        }
    }
    buf_done(&getting.paths);
    finish_read(&reading.query);
}

static void execute_mget(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct matcher query = {.store = store, .reply = reply};
    const size_t count = reader_count_sized(*arguments) - 1;
    struct reader keys = take_arguments(arguments, count);
    if (query_path(&query, arguments)) {
        struct getting getting = {.query = &query, .is_legacy = query.path.is_legacy};
        (void)reply_put_many(&store->page, VALUE_ARRAY, count);
        while (keys.left > 0 && matcher_spend(&query) && !reply_is_finished(store)) {
            const bool is_json = collection_read(&store->map, reader_sized(&keys), TYPE_JSON,
                                                 &query.document.collection);
            query.document.work += WORK_ELEMENT;
            query.root = is_json ? document_root(&query.document) : NULL;
            if (query.root == NULL || !put_printed(&query, NULL, print_matches, &getting)) {
                reply_put_null(&store->page);
            }
        }
    }
    finish_read(&query);
}

/* ---- facts about values ---- */

static bool put_type(struct reading *reading, const uint8_t *value)
{
    reply_put_bytes(&reading->query.store->page, slice_of_string(packed_type_name(value)));
    return true;
}

static bool put_length(struct reading *reading, const uint8_t *value, enum packed_type type)
{
    if (packed_type(value) != type) {
        return false;
    }
    const uint64_t length = type == IS_STRING ? packed_content(value).size
                                              : container_length(&reading->query.document, value);
    reply_put_integer(&reading->query.store->page, (int64_t)length);
    return true;
}

static bool put_string_length(struct reading *reading, const uint8_t *value)
{
    return put_length(reading, value, IS_STRING);
}

static bool put_array_length(struct reading *reading, const uint8_t *value)
{
    return put_length(reading, value, IS_ARRAY);
}

static bool put_object_length(struct reading *reading, const uint8_t *value)
{
    return put_length(reading, value, IS_OBJECT);
}

static bool put_names(struct reading *reading, const uint8_t *value)
{
    struct matcher *query = &reading->query;
    if (packed_type(value) != IS_OBJECT) {
        return false;
    }
    struct children children;
    (void)reply_put_many(&query->store->page, VALUE_ARRAY,
                         container_length(&query->document, value));
    children_begin(&children, &query->document, value, 0);
    for (struct child child; matcher_spend(query) && !reply_is_finished(query->store) &&
                             children_next(&children, &child);) {
        reply_put_bytes(&query->store->page, packed_content(child.name));
    }
    return true;
}

static bool put_memory(struct reading *reading, const uint8_t *value)
{
    struct document *document = &reading->query.document;
    const uint64_t size = value == reading->query.root ? document_size(document)
                                                       : document_value_size(document, value);
    reply_put_integer(&reading->query.store->page, (int64_t)size);
    return true;
}

static bool put_index(struct reading *reading, const uint8_t *value)
{
    struct matcher *query = &reading->query;
    if (packed_type(value) != IS_ARRAY) {
        return false;
    }
    const int64_t length = (int64_t)container_length(&query->document, value);
    const int64_t stop = reading->stop <= 0 ? length + reading->stop : reading->stop;
    int64_t index = reading->start < 0        ? length + reading->start
                    : reading->start < length ? reading->start
                                              : length - 1;
    int64_t found = -1;
    struct children children;
    index = index < 0 ? 0 : index;
    children_begin(&children, &query->document, value, (uint64_t)index);
    for (struct child child;
         found < 0 && index < stop && matcher_spend(query) && children_next(&children, &child);
         index++) {
        found = values_are_equal(query, child.value, reading->wanted.data) ? index : -1;
    }
    reply_put_integer(&query->store->page, found);
    return true;
}

/* Redis's replies when a key, a match or the right type is missing. NULL means null. */
struct read_command {
    put_function *put;
    const char *no_key;
    const char *legacy_no_key;
    const char *legacy_no_match;
    const char *legacy_wrong_type;
};

enum { TYPE, STRLEN, ARRLEN, OBJLEN, OBJKEYS, RESP, ARRINDEX, MEMORY };

#define WRONG_TYPE_ERROR "WRONGTYPE wrong type of path value - expected "

static const struct read_command commands[] = {
    [TYPE] = {put_type, NULL, NULL, NULL, NULL},
    [STRLEN] = {put_string_length, NO_KEY_ERROR, NULL, NO_PATH_ERROR, WRONG_TYPE_ERROR "string"},
    [ARRLEN] = {put_array_length, NO_KEY_ERROR, NULL, NO_PATH_ERROR,
                NO_PATH_ERROR " or not an array"},
    [OBJLEN] = {put_object_length, NO_PATH_ERROR " or not an object", NULL, NULL,
                WRONG_TYPE_ERROR "object"},
    [OBJKEYS] = {put_names, NO_KEY_ERROR, NULL, NULL, NO_PATH_ERROR " or not an object"},
    [RESP] = {put_value, NULL, NULL, NO_PATH_ERROR, NULL},
    [ARRINDEX] = {put_index, NO_PATH_ERROR, NO_PATH_ERROR, NO_PATH_ERROR, WRONG_TYPE_ERROR "array"},
    [MEMORY] = {put_memory, NULL, NULL, NO_PATH_ERROR, NULL},
};

static void put_missing(struct store *store, const char *error)
{
    if (error == NULL) {
        reply_put_null(&store->page);
    } else {
        reply_put_error(&store->page, error);
    }
}

static void put_facts(struct reading *reading)
{
    struct matcher *query = &reading->query;
    const struct read_command *command = &commands[query->store->row->variant];
    reading->put = command->put;
    if (query->root == NULL) {
        put_missing(query->store, query->path.is_legacy ? command->legacy_no_key : command->no_key);
    } else if (!query->path.is_legacy) {
        put_results(reading);
    } else {
        const uint8_t *value = query_first(query);
        if (value == NULL || !command->put(reading, value)) {
            put_missing(query->store,
                        value == NULL ? command->legacy_no_match : command->legacy_wrong_type);
        }
    }
}

static bool read_key_and_path(struct matcher *query, struct reader *arguments)
{
    return query_read(query, reader_sized(arguments)) && query_path(query, arguments);
}

static void execute_facts(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct reading reading = {.query = {.store = store, .reply = reply}, .format = FORMAT_RESP};
    if (read_key_and_path(&reading.query, arguments)) {
        if (store->row->variant == TYPE && is_resp3(store)) {
            (void)reply_put_many(&store->page, VALUE_ARRAY, 1);
        }
        put_facts(&reading);
    }
    finish_read(&reading.query);
}

static void execute_arrindex(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct reading reading = {.query = {.store = store, .reply = reply}};
    if (read_key_and_path(&reading.query, arguments) &&
        query_parse_json(&reading.query, reader_sized(arguments), &(struct parsing){0},
                         &reading.wanted) &&
        (arguments->left == 0 || parse_integer(store, reader_sized(arguments), &reading.start)) &&
        (arguments->left == 0 || parse_integer(store, reader_sized(arguments), &reading.stop)) &&
        (arguments->left == 0 || fail_arity(store))) {
        put_facts(&reading);
    }
    buf_done(&reading.wanted);
    finish_read(&reading.query);
}

static void execute_debug(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct reading reading = {.query = {.store = store, .reply = reply}};
    const struct slice subcommand = reader_sized(arguments);
    if (slice_is_word(subcommand, "help")) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
        reply_put_bytes(&store->page,
                        slice_of_string("MEMORY key [path]: a value's size in bytes"));
        reply_put_bytes(&store->page, slice_of_string("HELP: this text"));
    } else if (!slice_is_word(subcommand, "memory")) {
        reply_put_error(&store->page, "ERR unknown subcommand: see JSON.DEBUG HELP");
    } else if ((arguments->left > 0 || fail_arity(store)) &&
               read_key_and_path(&reading.query, arguments)) {
        if (reading.query.root != NULL) {
            put_facts(&reading);
        } else if (reading.query.path.is_legacy) {
            reply_put_integer(&store->page, 0);
        } else {
            (void)reply_put_many(&store->page, VALUE_ARRAY, 0);
        }
    }
    finish_read(&reading.query);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "json"
#define LIKE_TYPE                                                                                  \
    .arity = -2, .flags = ROW_READS, .syntax = "key [path]", .execute = ON_SERVER(execute_facts)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("json.arrindex"),
     .number = 4101,
     .newer = EXACT_JSON(4111),
     .arity = -4,
     .flags = ROW_READS,
     .variant = ARRINDEX,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Returns the first index of a value in arrays",
     .syntax = "key path json [start [stop]]",
     .execute = ON_SERVER(execute_arrindex)},
    {.name = WITH_DEFAULTS("json.arrlen"),
     .number = 4102,
     .newer = EXACT_JSON(4112),
     .variant = ARRLEN,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Returns the length of arrays",
     LIKE_TYPE},
    {.name = WITH_DEFAULTS("json.debug"),
     .number = 4103,
     .newer = EXACT_JSON(4113),
     .arity = -2,
     .flags = ROW_READS,
     .variant = MEMORY,
     .keys = {2, -1, 2},
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Returns the size of values in bytes",
     .syntax = "{MEMORY {key [path]} | HELP}",
     .execute = ON_SERVER(execute_debug)},
    {.name = WITH_DEFAULTS("json.get"),
     .number = 4104,
     .newer = EXACT_JSON(4114),
     .arity = -2,
     .flags = ROW_READS,
     .traits = USES_PROTOCOL,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Returns values as JSON text",
     .syntax = "key [INDENT indent] [NEWLINE newline] [SPACE space] [path...]",
     .execute = ON_SERVER(execute_get)},
    {.name = WITH_DEFAULTS("json.mget"),
     .number = 4105,
     .newer = EXACT_JSON(4115),
     .arity = -3,
     .flags = ROW_READS,
     .keys = {1, -2, 1},
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Returns values from several documents",
     .syntax = "key... path",
     .execute = ON_SERVER(execute_mget)},
    {.name = WITH_DEFAULTS("json.objkeys"),
     .number = 4106,
     .newer = EXACT_JSON(4116),
     .variant = OBJKEYS,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Returns the names in objects",
     LIKE_TYPE},
    {.name = WITH_DEFAULTS("json.objlen"),
     .number = 4107,
     .newer = EXACT_JSON(4117),
     .variant = OBJLEN,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Returns the number of members in objects",
     LIKE_TYPE},
    {.name = WITH_DEFAULTS("json.resp"),
     .number = 4108,
     .newer = EXACT_JSON(4118),
     .variant = RESP,
     .traits = USES_PROTOCOL,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Returns values as nested arrays",
     LIKE_TYPE},
    {.name = WITH_DEFAULTS("json.strlen"),
     .number = 4109,
     .newer = EXACT_JSON(4119),
     .variant = STRLEN,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Returns the length of strings in bytes",
     LIKE_TYPE},
    {.name = WITH_DEFAULTS("json.type"),
     .number = 4110,
     .newer = EXACT_JSON(4120),
     .variant = TYPE,
     .traits = USES_PROTOCOL,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Returns the type of values",
     LIKE_TYPE},
};

const struct command_rows json_read_rows = COMMAND_ROWS(rows);
