/* What the steps of an aggregation share. A function that fails has set the search's error, or the
 * status of its reply. */
#ifndef SEARCH_STATE_AGGREGATE_STEP_H
#define SEARCH_STATE_AGGREGATE_STEP_H

#include "search/state/aggregate/aggregation.h"
#include "search/state/aggregate/property.h"

enum { COLUMNS_MAX = 2048, COLUMN_NAME_SIZE_MAX = FORMULA_SIZE_MAX };

struct aggregation;

/* Each kind of step embeds this struct. */
struct row_step {
    /* Returns whether the current row continues to the next step: false also after a failure. */
    bool (*on_row)(struct row_step *step, struct aggregation *aggregation);
    /* After the input has ended, makes the next kept row current, or returns false. May be NULL. */
    bool (*on_yield)(struct row_step *step, struct aggregation *aggregation);
    void (*on_done)(struct row_step *step); /* may be NULL */
    struct row_step *next;
};

struct row_column {
    struct slice name;
    /* A value is loaded only just before its first use, since most rows may be gone by then. NULL
     * once the step is in the pipeline. */
    struct row_step *loader;
    struct slice path; /* from which the value can be read again; empty: it cannot */
    bool is_hidden;
    /* When the coordinator of a search across shards first needs the value. */
    enum column_need { NEEDED_BY_RESULT, NEEDED_AFTER_PAGE, NEEDED_BEFORE_PAGE } need;
};

/* What the stubs of shards are for: search/state/merge/search_parts.h. */
enum stub_use { STUBS_UNUSED, STUBS_OF_PAGE, STUBS_OF_CURSOR };

/* How far the coordinator has read the payload of a hit. */
struct merged_row {
    size_t hit; /* plus 1; 0: none */
    size_t position;
    struct reader rest;
};

struct aggregation {
    struct search *search;
    const struct query *query;
    enum source_form form;
    struct arena arena; /* steps, formulas and groups */
    struct row_step *steps;
    struct row_step **link; /* to the next step that is added */
    struct row_column *columns;
    size_t column_count;
    size_t column_capacity;
    size_t first_column;                 /* GROUPBY hides the columns before its own. */
    const struct hybrid_request *hybrid; /* or NULL */
    bool is_grouped;
    bool loads_all;
    bool makes_stubs; /* The result needs no stored values any longer. */
    uint64_t total;
    uint64_t reserved; /* memory */

    /* With shards: */
    struct row_step **shard_end; /* the link to the first GROUPBY, or after the first LIMIT */
    bool shards_run_steps;       /* Up to there, they see each row as the coordinator will. */
    bool adds_shard_filter;      /* The FILTER that is being added runs only at the shards. */
    enum stub_use stub_use;
    size_t merged_loader_count;
    struct merged_row merged_row;

    /* The current row: */
    struct datum *row;
    size_t hit;
    bool is_unordered; /* It is a hit, and neither KNN nor SORTBY has ordered it. */
    bool is_open;      /* The search's source has the hit. */
    struct evaluation evaluation;
    uint64_t row_memory; /* in the arena of `evaluation` */
};

/* ---- aggregation.c ---- */

void aggregation_init(struct aggregation *aggregation, struct search *search);

/* Call it after the last step was added. */
bool aggregation_begin_rows(struct aggregation *aggregation);

/* Passes the current row through the steps from `step` on. The last one takes every row. */
bool aggregation_pass_row(struct aggregation *aggregation, struct row_step *step);

/* Begins the rows, finds the hits, and passes each through the steps. With `obeys_limit`, omits the
 * hits that cannot reach the result. */
bool aggregation_pass_hits(struct aggregation *aggregation, const struct aggregate_plan *plan,
                           bool obeys_limit);

/* Lets the steps before `end`, which may be NULL, pass on the rows that they have kept. */
void aggregation_yield_rows(struct aggregation *aggregation, const struct row_step *end);

/* Returns false if the aggregation has failed. */
bool aggregation_done(struct aggregation *aggregation);

/* ---- step.c ---- */

bool aggregation_has_failed(const struct aggregation *aggregation);
void aggregation_add_step(struct aggregation *aggregation, struct row_step *step);
bool aggregation_open_hit(struct aggregation *aggregation);

/* Memory that is not released remains counted until the aggregation ends. */
bool aggregation_reserve(struct aggregation *aggregation, uint64_t size);
void aggregation_release(struct aggregation *aggregation, uint64_t size);

/* As arena_new and buf_extend, but they count memory and work, and return NULL at a limit. */
void *aggregation_allocate(struct aggregation *aggregation, size_t size);
uint8_t *aggregation_extend(struct aggregation *aggregation, struct buf *buf, size_t size);

/* Appends an encoded datum. */
bool aggregation_append(struct aggregation *aggregation, struct buf *buf,
                        const struct datum *datum);

/* ---- columns.c ---- */

/* Which fields of the schema a step may use without LOAD. */
enum implicit_load { LOADS_SORTABLE, LOADS_ANY_FIELD };

/* Removes a leading @. */
struct slice column_name_of(struct slice argument);

bool column_find(const struct aggregation *aggregation, struct slice name, size_t *ret_column);

/* Fails if the name is taken. */
bool column_add(struct aggregation *aggregation, struct slice name, size_t *ret_column);

bool column_add_stored(struct aggregation *aggregation, struct slice path, struct slice name);

/* Finds a column, and makes sure that it has its value in the next step that is added. */
bool column_use(struct aggregation *aggregation, struct slice name, enum implicit_load implicit,
                size_t *ret_column);

/* Adds the loader of a column to the pipeline, unless it is there already. */
void column_load(struct aggregation *aggregation, size_t column);

/* The same for the result, which may not need the value after all. */
void column_load_last(struct aggregation *aggregation, size_t column);

/* Frees the loader of a column whose stored value is not needed. */
void column_drop_loader(struct aggregation *aggregation, size_t column);

/* Whether the step is a loader whose value only the shard of the document knows. */
bool loader_reads_document(const struct row_step *step);
size_t loader_column(struct row_step *loader);

/* Makes such a loader take the datum at this position of the hit's payload. */
void loader_use_payload(struct row_step *loader, size_t position);

/* Adds the columns for vector distances and the score. */
bool columns_add_of_query(struct aggregation *aggregation, bool adds_scores);
bool columns_add_of_hybrid(struct aggregation *aggregation, const struct planned_step *steps);
bool columns_add_loaded(struct aggregation *aggregation, const struct planned_step *planned);

/* ---- one file each ---- */

/* Appends the encoded words and tags of the open hit that the query asks for. */
bool matched_terms_find(struct aggregation *aggregation, struct buf *terms);

/* Also takes the reducers that follow the step. */
bool group_step_add(struct aggregation *aggregation, const struct planned_step *planned);
bool sort_step_add(struct aggregation *aggregation, const struct planned_step *planned);

/* Fails with KV_ERR_REPLY_TOO_LARGE when the rows have more than `size_max` bytes. */
void result_step_add(struct aggregation *aggregation, struct aggregate_result *result,
                     uint64_t size_max);

/* A shard sends each of its groups as a hit, and the coordinator adds the payload to its own. */
bool group_step_can_combine(struct row_step *step);
void group_step_send(struct row_step *step, struct aggregation *aggregation);
bool group_step_combine(struct row_step *step, struct aggregation *aggregation,
                        struct slice payload);

/* ---- shard_rows.c ---- */

/* These run the pipeline for a shard's part, and for the merge. Only the latter has a result. A
 * part with stubs for a cursor has a `layout`. */
void shard_rows_send(struct aggregation *aggregation, const struct aggregate_plan *plan,
                     struct buf *layout);
void shard_rows_merge(struct aggregation *aggregation, const struct aggregate_plan *plan);

/* Returns a step that sends each row as a hit, with the values of all loaders; or NULL. */
struct row_step *shard_rows_new_sender(struct aggregation *aggregation);

/* Makes all loaders read from the payload of the current hit. */
void shard_rows_use_payloads(struct aggregation *aggregation);

/* These read the payload of the current hit: a loader's value, or the fields for LOAD *. */
bool shard_rows_load(struct aggregation *aggregation, size_t position, struct datum *ret_datum);
void shard_rows_each_field(struct aggregation *aggregation, source_field_function *on_merged_field,
                           void *context);

bool part_append_datum(struct search *search, const struct datum *datum);
bool merge_take_datum(struct search *search, struct reader *payload, struct datum *ret_datum);

/* ---- row_stubs.c ---- */

enum { ROW_STUB = UINT8_MAX }; /* No reply value begins with it. */

/* Returns the rank of the current hit's key. */
uint32_t row_stub_rank(struct aggregation *aggregation);

bool row_stubs_are_useful(const struct aggregation *aggregation);
void row_stubs_put_layout(const struct aggregation *aggregation, struct buf *layout);

/* Appends the stub of the current row. */
bool row_stub_encode(struct aggregation *aggregation, struct buf *stub);

#endif
