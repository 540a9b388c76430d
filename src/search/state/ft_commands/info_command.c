/* FT.INFO and FT.TAGVALS, which describe an index. */
#include "base/amounts.h"
#include "base/sorter.h"
#include "search/state/aggregate/cursors.h"
#include "search/state/ft_commands/answers.h"
#include "search/state/index/engine.h"
#include "search/state/index/index.h"
#include "search/state/index/terms.h"
#include "search/state/merge/foreign_documents.h"
#include "search/state/merge/merge.h"
#include "search/state/results/reply_pairs.h"
#include "search/state/vector/vector_index.h"
#include "search/state/words.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"

#include <math.h>

/* ---- the reply to FT.INFO ---- */

/*
 * Libraries rebuild schemas from the reply, so it has all of Redis's fields. Those that describe
 * structures which kvapp lacks, such as a garbage collector, are 0 or empty. Maps are flat arrays
 * in RESP2, where a field's flags also follow its pairs directly.
 */

static void put_ratio(struct reply_pairs *pairs, const char *name, uint64_t amount, uint64_t per)
{
    reply_put_double(pairs_add(pairs, name), (double)amount / (double)larger(per, 1));
}

static void put_if_set(struct reply_pairs *pairs, const char *name, struct slice text)
{
    if (text.size > 0) {
        reply_put_bytes(pairs_add(pairs, name), text);
    }
}

static void put_texts(struct buf *out, const struct slice *texts, size_t count)
{
    (void)reply_put_many(out, VALUE_ARRAY, count);
    for (size_t i = 0; i < count; i++) {
        reply_put_bytes(out, texts[i]);
    }
}

/* Puts the words that the bits select. */
static void put_words(struct buf *out, const char *words, unsigned bits)
{
    for (struct slice word; slice_next_word(&words, &word); bits >>= 1) {
        if ((bits & 1) != 0) {
            reply_put_bytes(out, word);
        }
    }
}

/* ---- the definition ---- */

static void put_definition(struct buf *out, const struct schema *schema)
{
    struct reply_pairs pairs = pairs_begin(out);
    reply_put_status(pairs_add(&pairs, "key_type"),
                     schema->key_type == TYPE_JSON ? "JSON" : "HASH");
    put_texts(pairs_add(&pairs, "prefixes"), schema->prefixes, schema->prefix_count);
    put_if_set(&pairs, "filter", schema->filter_text);
    if (schema->language != LANGUAGE_DEFAULT) {
        reply_put_status(pairs_add(&pairs, "default_language"), language_name(schema->language));
    }
    put_if_set(&pairs, "language_field", schema->language_field.identifier);
    reply_put_double(pairs_add(&pairs, "default_score"), schema->score);
    put_if_set(&pairs, "score_field", schema->score_field.identifier);
    put_if_set(&pairs, "payload_field", schema->payload_field.identifier);
    reply_put_status(pairs_add(&pairs, "indexes_all"), "false");
}

static void put_vector_options(struct reply_pairs *pairs, const struct vector_options *options)
{
    reply_put_status(pairs_add(pairs, "algorithm"), options->has_graph ? "HNSW" : "FLAT");
    put_words(pairs_add(pairs, "data_type"), VECTOR_TYPE_NAMES, 1U << options->type);
    pairs_put_count(pairs, "dim", options->dimensions);
    put_words(pairs_add(pairs, "distance_metric"), VECTOR_METRIC_NAMES, 1U << options->metric);
    if (options->has_graph) {
        pairs_put_count(pairs, "M", options->m);
        pairs_put_count(pairs, "ef_construction", options->ef_construction);
    }
}

static struct reply_pairs begin_field(struct buf *out, const struct schema_field *field)
{
    struct reply_pairs pairs = pairs_begin(out);
    reply_put_bytes(pairs_add(&pairs, "identifier"), field->locator.identifier);
    reply_put_bytes(pairs_add(&pairs, "attribute"), field->name);
    return pairs;
}

static void put_field(struct store *store, const struct schema_field *field)
{
    struct buf *out = &store->page;
    struct reply_pairs pairs = begin_field(out, field);
    put_words(pairs_add(&pairs, "type"), "TAG NUMERIC TEXT GEO VECTOR", 1U << field->type);
    if (field->type == FIELD_TAG) {
        reply_put_bytes(pairs_add(&pairs, "SEPARATOR"),
                        slice_of(&field->separator, field->separator != 0));
    } else if (field->type == FIELD_TEXT) {
        reply_put_double(pairs_add(&pairs, "WEIGHT"), field->weight);
    } else if (field->type == FIELD_VECTOR) {
        put_vector_options(&pairs, &field->vector);
    }
    const size_t flag_count = (size_t)__builtin_popcount(field->flags);
    if (is_resp3(store)) {
        (void)reply_put_many(pairs_add(&pairs, "flags"), VALUE_ARRAY, flag_count);
    } else {
        out->data[pairs.count_at - 1] = VALUE_ARRAY;
        reply_set_count(out, pairs.count_at, 2 * pairs.count + flag_count);
    }
    put_words(out,
              "CASESENSITIVE SORTABLE UNF NOSTEM NOINDEX WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING",
              field->flags);
}

/* ---- the contents ---- */

static void put_sizes(struct reply_pairs *pairs, const struct search_index *index,
                      const struct index_figures *figures)
{
    static const char *const absent[] = {
        "offset_vectors_sz_mb", "sortable_values_size_mb", "key_table_size_mb",
        "tag_overhead_sz_mb",   "text_overhead_sz_mb",
    };
    enum { MIB = 1024 * 1024 };
    const uint64_t inverted = index->memory - index->record_memory;
    pairs_put_count(pairs, "num_docs", index->document_count);
    pairs_put_count(pairs, "max_doc_id", index->records.end);
    pairs_put_count(pairs, "num_terms", index->word_count);
    pairs_put_count(pairs, "num_records", index->posting_count);
    put_ratio(pairs, "inverted_sz_mb", inverted, MIB);
    put_ratio(pairs, "vector_index_sz_mb", figures->vector_memory, MIB);
    pairs_put_count(pairs, "total_inverted_index_blocks", 0);
    reply_put_double(pairs_add(pairs, absent[0]), 0);
    put_ratio(pairs, "doc_table_size_mb", index->record_memory, MIB);
    for (size_t i = 1; i < sizeof absent / sizeof absent[0]; i++) {
        reply_put_double(pairs_add(pairs, absent[i]), 0);
    }
    put_ratio(pairs, "total_index_memory_sz_mb", figures->memory, MIB);
    reply_put_double(pairs_add(pairs, "geoshapes_sz_mb"), 0);
    put_ratio(pairs, "records_per_doc_avg", index->posting_count, index->document_count);
    put_ratio(pairs, "bytes_per_record_avg", inverted, index->posting_count);
    reply_put_double(pairs_add(pairs, "offsets_per_term_avg"), 0);
    reply_put_double(pairs_add(pairs, "offset_bits_per_record_avg"), 0);
}

static void put_collector(struct buf *out)
{
    static const char *const names[] = {
        "bytes_collected",       "total_ms_run",     "total_cycles",
        "average_cycle_time_ms", "last_run_time_ms", "gc_numeric_trees_missed",
        "gc_blocks_denied",
    };
    struct reply_pairs pairs = pairs_begin(out);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        reply_put_double(pairs_add(&pairs, names[i]), 0);
    }
}

static void put_cursors(struct buf *out, const struct cursors *cursors, struct slice name)
{
    struct reply_pairs pairs = pairs_begin(out);
    const size_t all = cursors_count(cursors, slice_of("", 0));
    pairs_put_count(&pairs, "global_idle", all);
    pairs_put_count(&pairs, "global_total", all);
    pairs_put_count(&pairs, "index_capacity", CURSORS_MAX);
    pairs_put_count(&pairs, "index_total", cursors_count(cursors, name));
}

static struct reply_pairs put_failures(struct reply_pairs *parent,
                                       const struct index_failures *failures)
{
    const bool has_one = failures->count > 0;
    struct reply_pairs pairs = pairs_begin(pairs_add(parent, "Index Errors"));
    pairs_put_count(&pairs, "indexing failures", failures->count);
    reply_put_bytes(pairs_add(&pairs, "last indexing error"),
                    slice_of_string(has_one ? failures->error.text : "N/A"));
    reply_put_bytes(pairs_add(&pairs, "last indexing error key"),
                    has_one ? slice_of(failures->key, failures->key_size) : slice_of_string("N/A"));
    return pairs;
}

static void put_field_statistics(struct buf *out, const struct search_index *index)
{
    (void)reply_put_many(out, VALUE_ARRAY, index->schema->field_count);
    for (size_t i = 0; i < index->schema->field_count; i++) {
        struct reply_pairs pairs = begin_field(out, &index->schema->fields[i]);
        (void)put_failures(&pairs, &index->fields[i].failures);
        if (index->fields[i].vectors != NULL) {
            const struct vector_figures figures = vector_index_figures(index->fields[i].vectors);
            pairs_put_count(&pairs, "memory", figures.memory);
            pairs_put_count(&pairs, "marked_deleted", figures.deleted);
        }
    }
}

static void index_info_put(struct store *store, const struct search_index *index)
{
    const struct schema *schema = index->schema;
    const struct index_figures figures = index_figures(index);
    const unsigned options = schema->flags & ~(unsigned)(SCHEMA_SKIPINITIALSCAN | SCHEMA_STOPWORDS);
    struct reply_pairs pairs = pairs_begin(&store->page);
    reply_put_bytes(pairs_add(&pairs, "index_name"), index->name);
    (void)reply_put_many(pairs_add(&pairs, "index_options"), VALUE_ARRAY,
                         (size_t)__builtin_popcount(options));
    put_words(pairs.out, "NOOFFSETS NOHL NOFIELDS NOFREQS MAXTEXTFIELDS", options);
    put_definition(pairs_add(&pairs, "index_definition"), schema);
    (void)reply_put_many(pairs_add(&pairs, "attributes"), VALUE_ARRAY, schema->field_count);
    for (size_t i = 0; i < schema->field_count; i++) {
        put_field(store, &schema->fields[i]);
    }
    put_sizes(&pairs, index, &figures);
    pairs_put_count(&pairs, "hash_indexing_failures", index->failures.count);
    put_ratio(&pairs, "total_indexing_time", index->work, WORK_PER_MS);
    pairs_put_count(&pairs, "indexing", figures.progress < 1 && !index_has_failed(index));
    reply_put_double(pairs_add(&pairs, "percent_indexed"), figures.progress);
    pairs_put_count(&pairs, "number_of_uses", index->uses);
    pairs_put_count(&pairs, "cleaning", !list_empty(&store->search->dropped));
    put_collector(pairs_add(&pairs, "gc_stats"));
    put_cursors(pairs_add(&pairs, "cursor_stats"), store->search->cursors, index->name);
    if ((schema->flags & SCHEMA_STOPWORDS) != 0) {
        put_texts(pairs_add(&pairs, "stopwords_list"), schema->stop_words, schema->stop_word_count);
    }
    (void)pairs_begin(pairs_add(&pairs, "dialect_stats"));
    struct reply_pairs failures = put_failures(&pairs, &index->failures);
    reply_put_status(pairs_add(&failures, "background indexing status"),
                     index->state == INDEX_OUT_OF_MEMORY ? "OOM failure"
                     : index->state == INDEX_QUARANTINED ? "quarantined"
                                                         : "OK");
    put_field_statistics(pairs_add(&pairs, "field statistics"), index);
}

/* ---- the commands ---- */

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

static void answer_info(struct search *search, struct reader *)
{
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

static int compare_tags(const void *a, const void *b, void *)
{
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
