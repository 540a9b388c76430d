/*
 * An aggregation across shards. The shards and the coordinator build the same pipeline. A shard
 * runs it up to the first step that keeps rows, and the coordinator runs all of it, with loaders
 * that read from the shard's payload:
 *
 *     SORTBY, LIMIT    The shard sends the hits on its own first pages.
 *     GROUPBY          The shard sends its groups if the reducers can be combined, else all hits.
 *
 *     payload of a hit    the datum of each loader that reads the document
 *                         │ with LOAD *, for each field: its name and its value, as strings
 *
 * A shard cannot know which of its hits a KNN or FT.HYBRID will keep, or their normalized scores.
 * It then sends them all. The functions are declared in step.h.
 */
#include "search/state/aggregate/step.h"

#include "base/pause.h"
#include "search/state/execution/plan.h"
#include "search/state/merge/merge.h"

/* Whether a shard's steps see each row as the coordinator's will. */
static bool shards_run_steps(const struct aggregation *aggregation,
                             const struct aggregate_plan *plan)
{
    const struct query *query = aggregation->query;
    return plan->hybrid == NULL && query->nearest == NULL &&
           !(plan->options.shows_scores && query->scorer == SCORER_BM25STD_NORM);
}

/* Returns the GROUPBY whose groups the shards send, or NULL. */
static struct row_step *find_sent_groups(const struct aggregation *aggregation,
                                         const struct aggregate_plan *plan)
{
    if (!shards_run_steps(aggregation, plan) || aggregation->shard_end == NULL) {
        return NULL;
    }
    for (const struct planned_step *step = plan->steps; step->kind != PLANNED_PAGE;
         step = step->next) {
        if (step->kind == PLANNED_GROUP) {
            return group_step_can_combine(*aggregation->shard_end) ? *aggregation->shard_end : NULL;
        }
    }
    return NULL;
}

/* ---- a shard ---- */

struct send_step {
    struct row_step step;
    struct row_step **loaders;
    size_t loader_count;
};

bool part_append_datum(struct search *search, const struct datum *datum)
{
    const size_t size = datum_encoded_size(datum);
    if (search->store->page.size + size > search->store->room && search_is_running(search)) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    if (search_spend(search, size)) {
        (void)datum_encode(datum, buf_extend(&search->store->page, size));
    }
    return search_is_running(search);
}

static bool on_field(void *context, struct slice name, struct slice text)
{
    const struct datum pair[] = {datum_string(name), datum_string(text)};
    return part_append_datum(context, &pair[0]) && part_append_datum(context, &pair[1]);
}

static struct shard_hit describe_hit(const struct aggregation *aggregation)
{
    const struct search *search = aggregation->search;
    if (aggregation->hybrid == NULL) {
        return part_describe_hit(search, aggregation->hit);
    }
    return (struct shard_hit){
        .key = search_hit_key(search, aggregation->hit),
        .score = search_hit_part_score(search, aggregation->hit, HYBRID_TEXT),
        .distance = search_hit_part_score(search, aggregation->hit, HYBRID_VECTOR),
    };
}

static bool on_send(struct row_step *step, struct aggregation *aggregation)
{
    const struct send_step *send = CONTAINER_OF(step, struct send_step, step);
    struct search *search = aggregation->search;
    const struct shard_hit hit = describe_hit(aggregation);
    const size_t mark = part_begin_hit(search, &hit);
    bool continues = true;
    for (size_t i = 0; continues && i < send->loader_count; i++) {
        struct row_step *loader = send->loaders[i];
        continues = loader->on_row(loader, aggregation) &&
                    part_append_datum(search, &aggregation->row[loader_column(loader)]);
    }
    if (continues && aggregation->loads_all && aggregation_open_hit(aggregation)) {
        source_each_field(&search->source, search->schema, aggregation->form, on_field, search);
    }
    (void)part_end_hit(search, mark);
    return false;
}

static struct send_step *new_send_step(struct aggregation *aggregation)
{
    size_t count = 0;
    for (struct row_step *step = aggregation->steps; step != NULL; step = step->next) {
        count += loader_reads_document(step);
    }
    struct send_step *send = aggregation_allocate(aggregation, sizeof *send);
    struct row_step **loaders = aggregation_allocate(aggregation, (count + 1) * sizeof(void *));
    if (send == NULL || loaders == NULL) {
        return NULL;
    }
    *send = (struct send_step){.step.on_row = on_send, .loaders = loaders};
    for (struct row_step *step = aggregation->steps; step != NULL; step = step->next) {
        if (loader_reads_document(step)) {
            loaders[send->loader_count++] = step;
        }
    }
    return send;
}

void shard_rows_send(struct aggregation *aggregation, const struct aggregate_plan *plan)
{
    struct search *search = aggregation->search;
    const bool runs_steps = shards_run_steps(aggregation, plan);
    struct row_step *groups = find_sent_groups(aggregation, plan);
    struct row_step **end = !runs_steps                      ? &aggregation->steps
                            : aggregation->shard_end != NULL ? aggregation->shard_end
                                                             : aggregation->link;
    for (size_t i = aggregation->first_column; i < aggregation->column_count; i++) {
        column_load(aggregation, i);
    }
    if (groups != NULL) {
        search_revisit_hits(search); /* for the first key of each group */
        if (aggregation_pass_hits(aggregation, plan, true)) {
            group_step_send(groups, aggregation);
        }
        return;
    }
    struct send_step *send = new_send_step(aggregation);
    if (send == NULL) {
        return;
    }
    send->step.next = *end;
    *end = &send->step;
    if (aggregation_pass_hits(aggregation, plan, runs_steps)) {
        aggregation_yield_rows(aggregation, &send->step);
        search->total = aggregation->total;
    }
}

/* ---- the coordinator ---- */

bool merge_take_datum(struct search *search, struct reader *payload, struct datum *ret_datum)
{
    return datum_read(payload, ret_datum) || merge_fail_malformed(search);
}

/* A loader may run long after another one, so each looks for its own value. */
bool shard_rows_load(struct aggregation *aggregation, size_t position, struct datum *ret_datum)
{
    struct search *search = aggregation->search;
    struct merged_row *row = &aggregation->merged_row;
    if (row->hit != aggregation->hit + 1 || row->position > position) {
        *row = (struct merged_row){.hit = aggregation->hit + 1,
                                   .rest = reader_of(merge_payload(search, aggregation->hit))};
    }
    for (; row->position <= position; row->position++) {
        if (!merge_take_datum(search, &row->rest, ret_datum) ||
            !search_spend(search, PAUSE_COMPARE)) {
            return false;
        }
    }
    return true;
}

void shard_rows_each_field(struct aggregation *aggregation, source_field_function *on_merged_field,
                           void *context)
{
    struct datum name;
    struct datum text;
    size_t position = aggregation->merged_loader_count;
    bool continues = position == 0 || shard_rows_load(aggregation, position - 1, &text);
    struct reader rest = position == 0
                             ? reader_of(merge_payload(aggregation->search, aggregation->hit))
                             : aggregation->merged_row.rest;
    while (continues && rest.left > 0) {
        continues = merge_take_datum(aggregation->search, &rest, &name) &&
                    merge_take_datum(aggregation->search, &rest, &text) &&
                    on_merged_field(context, name.bytes, text.bytes);
    }
}

void shard_rows_merge(struct aggregation *aggregation, const struct aggregate_plan *plan)
{
    struct search *search = aggregation->search;
    struct row_step *groups = find_sent_groups(aggregation, plan);
    for (struct row_step *step = aggregation->steps; step != NULL; step = step->next) {
        if (loader_reads_document(step)) {
            loader_use_payload(step, aggregation->merged_loader_count++);
        }
    }
    bool continues;
    if (groups == NULL) {
        continues = aggregation_pass_hits(aggregation, plan, true);
    } else {
        continues = aggregation_begin_rows(aggregation) &&
                    merge_hits(search, aggregation->query, false, UINT64_MAX);
        for (size_t hit = 0; continues && hit < search->hit_count; hit++) {
            continues = group_step_combine(groups, aggregation, merge_payload(search, hit));
        }
    }
    if (continues) {
        aggregation_yield_rows(aggregation, NULL);
    }
}
