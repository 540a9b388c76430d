/* FT.INFO and FT.TAGVALS, which describe an index. */
#include "base/sorter.h"
#include "search/state/ft_commands/answers.h"
#include "search/state/ft_commands/index_info.h"
#include "search/state/index/terms.h"
#include "search/state/merge/foreign_documents.h"
#include "search/state/merge/merge.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"

#include <math.h>

enum { TAG_WORK = 1000 };

/* The merge takes most fields from the first reply, which should be one that shows a problem. */
static void put_info_part(struct search *search)
{
    const struct search_index *index = search->index;
    const struct shard_hit hit = {
        .score = NAN,
        .distance = NAN,
        .rank.value = index_has_failed(index)     ? 0
                      : index->failures.count > 0 ? 1
                                                  : 3,
    };
    search->total = search_has_foreign_documents(search) ? search_count_owned(search).count
                                                         : index->document_count;
    const size_t mark = part_begin_hit(search, &hit);
    index_info_put(search->store, index);
    (void)part_end_hit(search, mark);
}

static void answer_info(struct search *search, struct reader *arguments)
{
    (void)arguments;
    if (search->merge != NULL) {
        merge_put_info(search);
    } else if (search->part != NULL) {
        put_info_part(search);
    } else {
        index_info_put(search->store, search->index);
    }
}

static void execute_info(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_execute(store, arguments, reply, answer_info);
}

static int compare_tags(const void *a, const void *b, void *context)
{
    (void)context;
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void put_tag(struct search *search, struct slice tag)
{
    if (search->part == NULL) {
        reply_put_bytes(&search->store->page, tag);
    } else {
        const struct shard_hit hit = {.key = tag, .score = NAN, .distance = NAN};
        (void)part_end_hit(search, part_begin_hit(search, &hit));
    }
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
        const struct term *term = term_at(search->index, (uint32_t)entry[1]);
        const struct slice tag = term_text(term);
        if (!search_has_foreign_documents(search) || term_count_owned(search, term, 1) > 0) {
            sorter_add(&tags, &tag);
        }
    }
    if (search->part == NULL) {
        (void)reply_put_many(&search->store->page, VALUE_SET, tags.count);
    }
    sorter_begin(&tags);
    for (const struct slice *tag; (tag = sorter_next(&tags)) != NULL &&
                                  search_spend(search, tag->size) &&
                                  !reply_is_too_large(search->store);) {
        put_tag(search, *tag);
    }
    sorter_done(&tags);
}

static void put_merged_tags(struct search *search)
{
    struct buf *page = &search->store->page;
    const size_t count_at = reply_put_many(page, VALUE_SET, 0);
    size_t count = 0;
    bool continues = merge_hits(search, NULL, false, UINT64_MAX);
    for (size_t hit = 0; continues && hit < search->hit_count; hit++) {
        const struct slice tag = search_hit_key(search, hit);
        if (hit == 0 || !slice_equal(tag, search_hit_key(search, hit - 1))) {
            reply_put_bytes(page, tag);
            reply_set_count(page, count_at, ++count);
        }
        continues = search_spend(search, WORK_KEY + tag.size) && page->size <= search->store->room;
    }
}

static void answer_tagvals(struct search *search, struct reader *arguments)
{
    const struct schema_field *field = schema_field_named(search->schema, reader_sized(arguments));
    if (field == NULL || field->type != FIELD_TAG) {
        search_error_set(&search->error, field == NULL ? "No such field" : "Not a tag field");
    } else if (search->merge != NULL) {
        put_merged_tags(search);
    } else if (search_may_use(search, field)) {
        put_tags(search, field);
    }
}

static void execute_tagvals(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_execute(store, arguments, reply, answer_tagvals);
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
