/* The reply has the form of Redis 8, for one shard. The parser limits the depth of the recursion.
 */
#include "search/state/execution/profile.h"

#include "base/amounts.h"
#include "search/state/execution/plan.h"
#include "search/state/results/reply_pairs.h"

enum { NODE_WORK = 500 };

struct profile {
    bool is_limited;
    struct slice plans[2]; /* their encoded descriptions; FT.HYBRID has two */
    size_t plan_count;
    struct {
        uint64_t work;
        uint64_t count;
    } stages[PROFILE_STAGES];
};

void profile_begin(struct search *search, bool is_limited)
{
    search->profile = arena_new(&search->arena, 1, sizeof *search->profile);
    search->profile->is_limited = is_limited;
}

void profile_note_stage(struct search *search, enum profile_stage stage, uint64_t work_before,
                        uint64_t count)
{
    if (search->profile != NULL) {
        search->profile->stages[stage].work += search->store->work.spent - work_before;
        search->profile->stages[stage].count += count;
    }
}

/* ---- clauses ---- */

static void put_cost(struct reply_pairs *pairs, uint64_t work, uint64_t count)
{
    reply_put_double(pairs_add(pairs, "Time"), search_work_ms(work));
    pairs_put_count(pairs, "Counter", count);
}

static bool has_room(struct search *search, const struct buf *out)
{
    if (search_is_running(search) && out->size > search->store->room) {
        search->reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    return search_spend(search, NODE_WORK);
}

static void put_terms(struct search *search, const struct plan *plan, struct reply_pairs *parent)
{
    struct buf *out = pairs_add(parent, "Child iterators");
    if (search->profile->is_limited) {
        struct search_error text = {0};
        search_error_set(&text, "The number of iterators in the union is %zu", plan->term_count);
        reply_put_bytes(out, slice_of_string(text.text));
        return;
    }
    (void)reply_put_many(out, VALUE_ARRAY, plan->term_count);
    for (size_t i = 0; i < plan->term_count && has_room(search, out); i++) {
        struct reply_pairs pairs = pairs_begin(out);
        reply_put_status(pairs_add(&pairs, "Type"),
                         plan->clause->kind == CLAUSE_TAG ? "TAG" : "TEXT");
        reply_put_bytes(pairs_add(&pairs, "Term"), term_text(plan->terms[i]));
        pairs_put_count(&pairs, "Size", plan->terms[i]->documents);
    }
}

static void put_plan(struct search *search, const struct plan *plan, struct buf *out)
{
    static const char *const types[] = {
        [CLAUSE_NOTHING] = "EMPTY",
        [CLAUSE_ALL] = "WILDCARD",
        [CLAUSE_AND] = "INTERSECT",
        [CLAUSE_OR] = "UNION",
        [CLAUSE_NOT] = "NOT",
        [CLAUSE_OPTIONAL] = "OPTIONAL",
        [CLAUSE_WORD] = "TEXT",
        [CLAUSE_TAG] = "TAG",
        [CLAUSE_RANGE] = "NUMERIC",
        [CLAUSE_CIRCLE] = "GEO",
        [CLAUSE_MISSING] = "MISSING",
        [CLAUSE_KEY] = "ID-LIST",
        [CLAUSE_VECTOR_RANGE] = "VECTOR",
        [CLAUSE_SINCE] = "WRITTEN-SINCE",
    };
    const struct clause *clause = plan->clause;
    struct reply_pairs pairs = pairs_begin(out);
    reply_put_status(pairs_add(&pairs, "Type"),
                     plan->term_count > 1 ? "UNION" : types[clause->kind]);
    if (clause->kind == CLAUSE_WORD || clause->kind == CLAUSE_TAG) {
        reply_put_bytes(pairs_add(&pairs, "Term"), clause->term.text);
    }
    if (clause->field != NULL) {
        reply_put_bytes(pairs_add(&pairs, "Field"), clause->field->name);
    }
    put_cost(&pairs, plan->cost->work, plan->cost->matches);
    pairs_put_count(&pairs, "Size", least(plan->estimate, search->index->document_count));
    if (plan->term_count > 1) {
        put_terms(search, plan, &pairs);
    } else if (plan->child_count > 0) {
        (void)reply_put_many(pairs_add(&pairs, "Child iterators"), VALUE_ARRAY, plan->child_count);
    }
    for (size_t i = 0; i < plan->child_count && has_room(search, out); i++) {
        put_plan(search, plan->children[i], out);
    }
}

void profile_note_plan(struct search *search, const struct plan *plan, uint64_t work_before)
{
    struct profile *profile = search->profile;
    if (profile == NULL) {
        return;
    }
    struct buf out = {0};
    profile_note_stage(search, STAGE_MATCH, work_before, search->matches.count);
    if (search->query->nearest != NULL) {
        struct reply_pairs pairs = pairs_begin(&out);
        reply_put_status(pairs_add(&pairs, "Type"), "VECTOR");
        put_cost(&pairs, search->store->work.spent - work_before, search->matches.count);
        (void)pairs_add(&pairs, "Child iterator");
    }
    put_plan(search, plan, &out);
    if (search_reserve(search, out.size)) {
        CHECK(profile->plan_count < sizeof profile->plans / sizeof profile->plans[0]);
        profile->plans[profile->plan_count++] = arena_copy(&search->arena, buf_slice(&out));
    }
    buf_done(&out);
}

/* ---- the reply ---- */

static void put_stages(const struct search *search, uint64_t work, struct buf *out)
{
    static const char *const types[] = {"Index", "Scorer", "Sorter", "Loader"};
    const struct profile *profile = search->profile;
    (void)reply_put_many(out, VALUE_ARRAY, PROFILE_STAGES + 1);
    for (size_t stage = 0; stage <= PROFILE_STAGES; stage++) {
        struct reply_pairs pairs = pairs_begin(out);
        reply_put_status(pairs_add(&pairs, "Type"), types[stage]);
        if (stage < PROFILE_STAGES) {
            put_cost(&pairs, profile->stages[stage].work, profile->stages[stage].count);
            work = minus(work, profile->stages[stage].work);
        } else { /* It has all the remaining work, such as the steps of an aggregation. */
            put_cost(&pairs, work, search->hit_count);
        }
    }
}

void profile_put(struct search *search)
{
    const struct profile *profile = search->profile;
    const uint64_t work = search->store->work.spent - search->work_before;
    struct buf *out = &search->store->page;
    struct reply_pairs all = pairs_begin(out);
    (void)reply_put_many(pairs_add(&all, "Shards"), VALUE_ARRAY, 1);
    struct reply_pairs shard = pairs_begin(out);
    reply_put_double(pairs_add(&shard, "Total profile time"), search_work_ms(work));
    reply_put_status(pairs_add(&shard, "Warning"), "None");
    (void)pairs_add(&shard, "Iterators profile");
    if (profile->plan_count != 1) {
        (void)reply_put_many(out, VALUE_ARRAY, profile->plan_count);
    }
    for (size_t i = 0; i < profile->plan_count; i++) {
        buf_append_slice(out, profile->plans[i]);
    }
    put_stages(search, work, pairs_add(&shard, "Result processors profile"));
    (void)pairs_begin(pairs_add(&all, "Coordinator"));
}
