/* FT.INFO and FT.TAGVALS, which describe an index. */
#include "base/sorter.h"
#include "state/commands/arguments.h"
#include "state/commands/call.h"
#include "state/search/commands/index_info.h"
#include "state/search/execution/search.h"
#include "state/search/index/terms.h"

enum { TAG_WORK = 1000 };

static void execute_info(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct search search;
    if (search_begin(&search, store, reader_sized(arguments), reply)) {
        index_info_put(store, search.index);
    }
    search_done(&search);
}

static int compare_tags(const void *a, const void *b, void *context)
{
    (void)context;
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void put_tags(struct search *search, const struct schema_field *field)
{
    const struct sorted_list *terms = terms_in_order(search->index, field->number);
    struct sorted_place place = {0};
    struct sorter tags; /* The list orders them only by their first bytes. */
    sorter_init(&tags, sizeof(struct slice), compare_tags, NULL, SIZE_MAX);
    for (const uint64_t *entry; (entry = sorted_list_next(terms, 2, &place)) != NULL &&
                                search_spend(search, TAG_WORK) &&
                                search_reserve(search, sizeof(struct slice));) {
        const struct slice tag = term_text(term_at(search->index, (uint32_t)entry[1]));
        sorter_add(&tags, &tag);
    }
    (void)reply_put_many(&search->store->page, VALUE_SET, tags.count);
    sorter_begin(&tags);
    for (const struct slice *tag; (tag = sorter_next(&tags)) != NULL &&
                                  search_spend(search, tag->size) &&
                                  !reply_is_too_large(search->store);) {
        reply_put_bytes(&search->store->page, *tag);
    }
    sorter_done(&tags);
}

static void execute_tagvals(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct search search;
    if (search_begin(&search, store, reader_sized(arguments), reply)) {
        const struct schema_field *field =
            schema_field_named(search.schema, reader_sized(arguments));
        if (field == NULL || field->type != FIELD_TAG) {
            search_error_set(&search.error, field == NULL ? "No such field" : "Not a tag field");
        } else if (search_may_use(&search, field)) {
            put_tags(&search, field);
        }
    }
    search_done(&search);
}

static const struct command_row rows[] = {
    {.name = "ft.info",
     .number = 4900,
     .level = LEVEL_SEARCH,
     .arity = 2,
     .flags = ROW_READS,
     .traits = READS_INDEX | TAKES_PARTIAL_INDEX | USES_USER | USES_PROTOCOL,
     .group = "search",
     .since = "8.0.0",
     .complexity = "O(N) for N fields",
     .summary = "Returns the definition, size, progress and failures of an index",
     .syntax = "index:string",
     .execute = ON_SERVER(execute_info)},
    {.name = "ft.tagvals",
     .number = 4901,
     .level = LEVEL_SEARCH,
     .arity = 3,
     .flags = ROW_READS,
     .traits = READS_INDEX | USES_USER,
     .group = "search",
     .since = "8.0.0",
     .complexity = "O(N log N) for N tags",
     .summary = "Returns the distinct tags of a field",
     .syntax = "index:string field",
     .execute = ON_SERVER(execute_tagvals)},
};

const struct command_rows index_info_rows = COMMAND_ROWS(rows);
