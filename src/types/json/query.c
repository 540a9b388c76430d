#include "types/json/query.h"

#include "base/amounts.h"
#include "store/large_values/large_elements.h"
#include "store/large_values/uploads.h"

enum {
    PARSED_BYTE_WORK = 12,
    PATH_BYTE_WORK = 40,
    /* The parser may always use this much memory, even if the store is full. */
    FREE_MEMORY = 4 * VALUE_SIZE_MAX,
};

void query_release(struct matcher *query)
{
    struct store *store = query->store;
    note_work(store, query->document.work);
    path_done(&query->path);
    if (query->error == NULL || query->reply->status != 0) {
        return;
    }
    if (store->drain != NULL && store->drain->has_overflowed) {
        query->reply->status = KV_ERR_TOO_MUCH_WORK; /* A part of the reply has been sent. */
    } else {
        buf_clear(&store->page);
        reply_put_error(&store->page, query->error);
    }
}

bool query_read(struct matcher *query, struct slice key)
{
    const bool fits = read_collection(query->store, key, TYPE_JSON, &query->document.collection);
    query->root = fits ? document_root(&query->document) : NULL;
    return fits;
}

bool query_open(struct matcher *query, struct slice key)
{
    query->document.is_compact = uses_compact_layout(query->store);
    const bool fits = open_collection(query->store, key, TYPE_JSON, &query->document.collection);
    query->root = fits ? document_root(&query->document) : NULL;
    return fits;
}

bool query_path(struct matcher *query, struct reader *arguments)
{
    const struct slice text = arguments->left > 0 ? reader_sized(arguments) : slice_of(".", 1);
    query->document.work += PATH_BYTE_WORK * least(text.size, PATH_SIZE_MAX);
    query->dialect = has_exact_rules(query->store) ? REGEX_UNICODE : REGEX_OLD_DIALECT;
    if (path_parse(&query->path, text) &&
        (query->dialect == REGEX_OLD_DIALECT ||
         path_check_patterns(&query->path, REGEX_UNICODE, &query->document.work))) {
        return true;
    }
    buf_clear(&query->store->page);
    return fail_with(query->store, "ERR invalid path: %s at position %zu", query->path.error,
                     query->path.error_at + 1);
}

bool query_needs_exact_rules(struct reader arguments)
{
    struct path path = {0};
    uint64_t work = 0;
    bool is_needed = false;
    (void)reader_sized(&arguments); /* the key */
    while (arguments.left > 0 && !arguments.failed && !is_needed) {
        const struct slice text = reader_sized(&arguments);
        is_needed = text.size > 0 && text.size <= PATH_SIZE_MAX &&
                    memchr(text.data, '~', text.size) != NULL && path_parse(&path, text) &&
                    !path_check_patterns(&path, REGEX_OLD_DIALECT, &work);
    }
    path_done(&path);
    return is_needed;
}

bool query_text(struct matcher *query, struct slice argument, struct buf *room,
                struct slice *ret_text)
{
    struct element_value value = {.bytes = argument};
    if (argument.size == UPLOAD_REFERENCE_SIZE) {
        value = element_argument(query->store, argument);
    }
    /* The upload has left the state, but its blocks are freed only after the command. */
    if (value.is_large &&
        !growth_fits(query->store, 2 * (uint64_t)element_value_size(value), query->reply)) {
        return false;
    }
    *ret_text = element_value_flatten(value, room);
    return true;
}

bool query_parse_json(struct matcher *query, struct slice text, struct parsing *parsing,
                      struct buf *out)
{
    struct store *store = query->store;
    if (!spend_work(store, PARSED_BYTE_WORK * (uint64_t)text.size, query->reply)) {
        return false;
    }
    /* A large text is in memory twice: in its upload or log entry, and as one flat copy. */
    const uint64_t text_memory = text.size > VALUE_SIZE_MAX ? 2 * (uint64_t)text.size : 0;
    parsing->memory_max = larger(minus(growth_left(store), text_memory), FREE_MEMORY);
    parsing->is_compact = uses_compact_layout(store);
    if (parse_json(text, parsing, out)) {
        return true;
    }
    if (parsing->memory_wanted != 0) {
        CHECK(!growth_fits(store, text_memory + parsing->memory_wanted, query->reply));
        return false;
    }
    struct buf explanation = {0};
    parsing_explain(parsing, text, &explanation);
    put_error(store, "ERR invalid JSON: %.*s", SLICE_ARGS(explanation));
    buf_done(&explanation);
    return false;
}

struct first_match {
    struct match_sink sink;
    const uint8_t *value;
};

static bool on_first_match(struct match_sink *sink, const uint8_t *value)
{
    CONTAINER_OF(sink, struct first_match, sink)->value = value;
    return false;
}

const uint8_t *query_first(struct matcher *query)
{
    struct first_match first = {.sink.on_match = on_first_match};
    return matcher_run(query, &first.sink) ? first.value : NULL;
}
