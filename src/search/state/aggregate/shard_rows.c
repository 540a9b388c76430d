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
 * A stub has only the values that the coordinator needs to select the page, or to compute the
 * columns of a cursor. The others are absent.
 *
 * A shard cannot know which of its hits a KNN or FT.HYBRID will keep, or their normalized scores.
 * It then sends them all. The functions are declared in step.h.
 */
#include "search/state/aggregate/step.h"

#include "base/pause.h"
#include "search/state/execution/plan.h"
#include "search/state/merge/merge.h"

#include <math.h>

/* A shard holds a cursor only if its part would be larger than this. */
enum { COPIED_SIZE_MAX = LIMIT(1024 * 1024, 64) };

/* Returns the first step that needs all rows, or NULL. */
static const struct planned_step *find_shard_end(const struct aggregate_plan *plan)
{
    const struct planned_step *step = plan->steps;
    while (step != NULL && step->kind != PLANNED_PAGE && step->kind != PLANNED_GROUP) {
        step = step->next;
    }
    return step;
}

/* Returns the GROUPBY whose groups the shards send, or NULL. */
static struct row_step *find_sent_groups(const struct aggregation *aggregation,
                                         const struct aggregate_plan *plan)
{
    const struct planned_step *end = find_shard_end(plan);
    const bool sends_groups = aggregation->shards_run_steps && end != NULL &&
                              end->kind == PLANNED_GROUP &&
                              group_step_can_combine(*aggregation->shard_end);
    return sends_groups ? *aggregation->shard_end : NULL;
}

/* ---- stubs ---- */

/* Returns the SORTBY or LIMIT that selects the hits of the result. Without one, only a KNN or the
 * windows of FT.HYBRID may select them, before the first step. */
static const struct planned_step *find_page(const struct aggregate_plan *plan)
{
    const struct planned_step *end = find_shard_end(plan);
    return end != NULL && end->kind == PLANNED_PAGE ? end : NULL;
}

static bool stub_omits(const struct aggregation *aggregation, struct row_step *loader,
                       enum stub_use use, const struct planned_step *page)
{
    const struct row_column *column = &aggregation->columns[loader_column(loader)];
    return use == STUBS_OF_CURSOR ? column->need == NEEDED_BY_RESULT && column->path.size > 0
                                  : column->need != NEEDED_BEFORE_PAGE || page == NULL;
}

static bool stubs_are_smaller(const struct aggregation *aggregation, enum stub_use use,
                              const struct planned_step *page)
{
    bool omits = aggregation->loads_all;
    for (struct row_step *step = aggregation->steps; !omits && step != NULL; step = step->next) {
        omits = loader_reads_document(step) && stub_omits(aggregation, step, use, page);
    }
    return omits;
}

/* Call it once all loaders are in the pipeline. The shards and the coordinator must agree. */
static enum stub_use choose_stub_use(const struct aggregation *aggregation,
                                     const struct aggregate_plan *plan)
{
    const struct planned_step *page = find_page(plan);
    if (plan->has_cursor && !aggregation->is_grouped &&
        stubs_are_smaller(aggregation, STUBS_OF_CURSOR, page)) {
        return STUBS_OF_CURSOR;
    }
    const bool selects =
        page != NULL || plan->hybrid != NULL || aggregation->query->nearest != NULL;
    return selects && stubs_are_smaller(aggregation, STUBS_OF_PAGE, page) ? STUBS_OF_PAGE
                                                                          : STUBS_UNUSED;
}

/* ---- a shard ---- */

struct send_step {
    struct row_step step;
    struct row_step **loaders;
    size_t loader_count;
    const struct planned_step *page; /* or NULL */
    size_t sent_count;
    bool has_stubs;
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
    if (aggregation->query == NULL) { /* It is read from a held cursor. */
        return (struct shard_hit){
            .key = search_hit_key(search, aggregation->hit), .score = NAN, .distance = NAN};
    }
    if (aggregation->hybrid == NULL) {
        return part_describe_hit(search, aggregation->hit);
    }
    return (struct shard_hit){
        .key = search_hit_key(search, aggregation->hit),
        .score = search_hit_part_score(search, aggregation->hit, HYBRID_TEXT),
        .distance = search_hit_part_score(search, aggregation->hit, HYBRID_VECTOR),
    };
}

static bool sends_stub(const struct send_step *send, const struct aggregation *aggregation)
{
    const struct search *search = aggregation->search;
    if (aggregation->stub_use == STUBS_OF_CURSOR) {
        return choice_kind_of(search->part->choice) == CHOICE_GUESS_OR_HOLD &&
               search->store->page.size >= PART_HEADER_SIZE + COPIED_SIZE_MAX &&
               row_stubs_are_useful(aggregation);
    }
    const struct planned_step *page = send->page;
    return aggregation->stub_use == STUBS_OF_PAGE &&
           !part_is_chosen(search, send->sent_count, page == NULL ? 0 : page->offset,
                           page == NULL ? search->hit_count : page->count);
}

static bool on_send(struct row_step *step, struct aggregation *aggregation)
{
    static const struct datum absent = {.kind = DATUM_ABSENT};
    struct send_step *send = CONTAINER_OF(step, struct send_step, step);
    struct search *search = aggregation->search;
    struct shard_hit hit = describe_hit(aggregation);
    hit.is_stub = sends_stub(send, aggregation);
    if (hit.is_stub && aggregation->stub_use == STUBS_OF_CURSOR) {
        hit.key_rank = row_stub_rank(aggregation);
    }
    send->sent_count++;
    send->has_stubs |= hit.is_stub;
    const size_t mark = part_begin_hit(search, &hit);
    bool continues = true;
    for (size_t i = 0; continues && i < send->loader_count; i++) {
        struct row_step *loader = send->loaders[i];
        continues =
            hit.is_stub && stub_omits(aggregation, loader, aggregation->stub_use, send->page)
                ? part_append_datum(search, &absent)
                : loader->on_row(loader, aggregation) &&
                      part_append_datum(search, &aggregation->row[loader_column(loader)]);
    }
    if (continues && !hit.is_stub && aggregation->loads_all && aggregation_open_hit(aggregation)) {
        source_each_field(&search->source, search->schema, aggregation->form, on_field, search);
    }
    (void)part_end_hit(search, mark);
    return false;
}

struct row_step *shard_rows_new_sender(struct aggregation *aggregation)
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
    return &send->step;
}

void shard_rows_send(struct aggregation *aggregation, const struct aggregate_plan *plan,
                     struct buf *layout)
{
    struct search *search = aggregation->search;
    const bool runs_steps = aggregation->shards_run_steps;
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
    struct row_step *sender = shard_rows_new_sender(aggregation);
    if (sender == NULL) {
        return;
    }
    struct send_step *send = CONTAINER_OF(sender, struct send_step, step);
    aggregation->stub_use = choose_stub_use(aggregation, plan);
    send->page = find_page(plan);
    send->step.next = *end;
    *end = &send->step;
    if (aggregation_pass_hits(aggregation, plan, runs_steps)) {
        aggregation_yield_rows(aggregation, &send->step);
        search->total = aggregation->total;
    }
    if (send->has_stubs && aggregation->stub_use == STUBS_OF_CURSOR) {
        row_stubs_put_layout(aggregation, layout);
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

void shard_rows_use_payloads(struct aggregation *aggregation)
{
    for (struct row_step *step = aggregation->steps; step != NULL; step = step->next) {
        if (loader_reads_document(step)) {
            loader_use_payload(step, aggregation->merged_loader_count++);
        }
    }
}

static bool on_selected(struct row_step *, struct aggregation *aggregation)
{
    return merge_want(aggregation->search, aggregation->hit);
}

static bool on_selection_end(struct row_step *, struct aggregation *aggregation)
{
    (void)merge_has_contents(aggregation->search);
    return false;
}

void shard_rows_merge(struct aggregation *aggregation, const struct aggregate_plan *plan)
{
    struct search *search = aggregation->search;
    struct row_step *groups = find_sent_groups(aggregation, plan);
    aggregation->stub_use = choose_stub_use(aggregation, plan);
    shard_rows_use_payloads(aggregation);
    if (aggregation->stub_use == STUBS_OF_PAGE) { /* No stub may get past the selection. */
        struct row_step **link =
            find_page(plan) != NULL ? aggregation->shard_end : &aggregation->steps;
        struct row_step *gate = arena_new(&aggregation->arena, 1, sizeof *gate);
        *gate =
            (struct row_step){.on_row = on_selected, .on_yield = on_selection_end, .next = *link};
        *link = gate;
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
