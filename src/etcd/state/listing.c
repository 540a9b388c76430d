#include "etcd/state/listing.h"

#include "base/limits.h"
#include "base/protobuf.h"
#include "etcd/state/view.h"

/* A Txn fails if it has too much work (txn.c), so old entries depend on how work is counted. */
enum {
    STEP_WORK = LIMIT(16 * 1024, 16), /* A unit is a key of a walk, which takes about 50 ns. */
    WORK_OF_SORTING = 16,             /* for each time that a key is offered, sorted or taken */
    BYTES_PER_WORK = 256,
    SELECTION_SIZE_MAX = LIMIT(8 * 1024 * 1024, 16 * 1024),
};

/* The fields of a RangeResponse. */
enum { FIELD_KVS = 2, FIELD_MORE = 3, FIELD_COUNT = 4 };

/* What one step works with. */
struct step {
    const struct keyspace *keyspace;
    struct buf *out;
    uint64_t size_end; /* The step ends when the answer has this size. */
    uint64_t work;
};

bool range_request_sorts(const struct range_request *request)
{
    return request->target != BY_KEY || request->order == ORDER_DESCEND;
}

bool range_request_filters(const struct range_request *request)
{
    return request->modify_min != 0 || request->modify_max != 0 || request->create_min != 0 ||
           request->create_max != 0;
}

static bool is_within(int64_t number, int64_t min, int64_t max)
{
    return number >= min && (max == 0 || number <= max);
}

static bool passes_filters(const struct range_request *request, const struct pair *pair)
{
    return is_within(pair->modify, request->modify_min, request->modify_max) &&
           is_within(pair->create, request->create_min, request->create_max);
}

static uint64_t keys_wanted(const struct listing *listing)
{
    const int64_t limit = listing->request->limit;
    return limit == 0 ? UINT64_MAX : (uint64_t)(limit - listing->listed);
}

static bool is_over(const struct listing *listing, const struct step *step)
{
    return step->work >= STEP_WORK || listing->size >= step->size_end;
}

static void list(struct listing *listing, struct step *step, struct pair pair)
{
    if (listing->request->keys_only) {
        pair.value.size = 0;
        pair.lease = listing->request->omits_leases ? 0 : pair.lease;
    }
    if (step->out != NULL) {
        pair_put(&pair, FIELD_KVS, step->out);
        step->work += pair.value.size / BYTES_PER_WORK;
    }
    listing->size += protobuf_message_size(FIELD_KVS, pair_size(&pair));
    listing->listed++;
}

/* ---- counting ---- */

/* Nothing more is listed. Chooses the cheapest way to the count. */
static void begin_counting(struct listing *listing, const struct keyspace *keyspace)
{
    const uint64_t newest = view_count_newest(keyspace->map, listing->request->span);
    listing->only_counts = true;
    if (listing->revision == keyspace->revision) {
        listing->count = (int64_t)newest;
        listing->phase = LISTING_DONE;
        return;
    }
    const struct elements *changes = &map_items(keyspace->map, ETCD_CHANGES_DATABASE)->elements;
    struct elements_place place;
    change_seek(keyspace->map, listing->revision + 1, 0, &place);
    if (elements_count(changes) - elements_rank(changes, &place) <= newest) {
        listing->count = (int64_t)newest;
        listing->change_revision = listing->revision + 1;
        listing->counted_revision = keyspace->revision;
        listing->phase = LISTING_CORRECTING;
    }
}

static void correct_count(struct listing *listing, struct step *step)
{
    const struct map *map = step->keyspace->map;
    const struct span span = listing->request->span;
    struct elements_place place;
    struct change change;
    change_seek(map, listing->change_revision, listing->change_sub, &place);
    for (; !is_over(listing, step); step->work++) {
        if (!change_next(map, &place, &change) || change.revision > listing->counted_revision) {
            listing->phase = LISTING_DONE;
            return;
        }
        if (change.kind != CHANGE_REPLACES &&
            etcd_range_has(span.key, span.range_end, change.key)) {
            listing->count += change.kind == CHANGE_DELETES ? 1 : -1;
        }
        listing->change_revision = change.revision;
        listing->change_sub = change.sub + 1;
    }
}

/* ---- walking ---- */

/* Without an order and without filters, etcd sorts only the first keys: one more than the limit. */
static bool is_beyond_sorting(const struct listing *listing)
{
    const struct range_request *request = listing->request;
    return request->order == ORDER_NONE && request->limit != 0 &&
           listing->matches > request->limit && !range_request_filters(request);
}

static void take_pair(struct listing *listing, struct step *step, const struct pair *pair)
{
    listing->count++;
    if (listing->only_counts || !passes_filters(listing->request, pair) ||
        (listing->sorts && is_beyond_sorting(listing))) {
        return;
    }
    listing->matches++;
    if (listing->sorts) {
        selection_offer(&listing->selection, pair);
        step->work += WORK_OF_SORTING;
        step->work += listing->request->target == BY_VALUE ? pair->value.size / BYTES_PER_WORK : 0;
    } else if (keys_wanted(listing) > 0) {
        list(listing, step, *pair);
    } else {
        begin_counting(listing, step->keyspace);
    }
}

static void walk(struct listing *listing, struct step *step)
{
    const struct span span = listing->request->span;
    struct view view;
    struct pair pair;
    view_begin(&view, step->keyspace, span, listing->revision, buf_slice(&listing->last_key));
    while (listing->phase == LISTING_WALKING) {
        const uint64_t work = view.work;
        const enum view_step found = view_next(&view, &pair);
        step->work += view.work - work;
        if (found == VIEW_PAIR) {
            take_pair(listing, step, &pair);
        }
        if (found == VIEW_END || (span_is_one_key(span) && listing->phase == LISTING_WALKING)) {
            listing->phase = listing->sorts ? LISTING_SORTING : LISTING_DONE;
        } else if (is_over(listing, step)) {
            buf_set(&listing->last_key, pair.key);
            return;
        }
    }
}

/* ---- sorting ---- */

static void begin_pass(struct listing *listing)
{
    selection_begin_pass(&listing->selection, keys_wanted(listing));
    buf_clear(&listing->last_key);
    listing->count = 0;
    listing->matches = 0;
    listing->phase = LISTING_WALKING;
}

static void take_sorted(struct listing *listing, struct step *step)
{
    struct slice key;
    struct pair pair;
    if (selection_next(&listing->selection, &key)) {
        if (pair_find(step->keyspace->map, key, listing->revision, &pair)) {
            list(listing, step, pair);
        }
    } else if (listing->selection.is_cut && keys_wanted(listing) > 0) {
        begin_pass(listing);
    } else {
        listing->phase = LISTING_DONE;
    }
}

/* ---- steps ---- */

void listing_init(struct listing *listing, const struct range_request *request, int64_t revision,
                  bool needs_order)
{
    *listing = (struct listing){
        .request = request,
        .revision = revision,
        .sorts = range_request_sorts(request) && !request->count_only &&
                 (needs_order || request->limit != 0),
        .selection = {.target = (enum range_target)request->target,
                      .descends = request->order == ORDER_DESCEND,
                      .size_max = SELECTION_SIZE_MAX},
    };
    begin_pass(listing);
}

void listing_done(struct listing *listing)
{
    buf_done(&listing->last_key);
    selection_done(&listing->selection);
}

static void end_answer(struct listing *listing, struct buf *out)
{
    const bool more = listing->matches > listing->listed;
    listing->size += protobuf_number_size(FIELD_MORE, more) +
                     protobuf_number_size(FIELD_COUNT, (uint64_t)listing->count);
    if (out != NULL) {
        protobuf_put_number(out, FIELD_MORE, more);
        protobuf_put_number(out, FIELD_COUNT, (uint64_t)listing->count);
    }
}

bool listing_step(struct listing *listing, const struct keyspace *keyspace, size_t size_max,
                  struct buf *out)
{
    struct step step = {.keyspace = keyspace, .out = out, .size_end = UINT64_MAX};
    if (size_max < UINT64_MAX - listing->size) {
        step.size_end = listing->size + (size_max == 0 ? 1 : size_max);
    }
    if (listing->phase == LISTING_DONE) {
        return true;
    }
    if (listing->request->count_only && !listing->only_counts) {
        begin_counting(listing, keyspace);
    }
    while (listing->phase != LISTING_DONE && !is_over(listing, &step)) {
        if (listing->phase == LISTING_WALKING) {
            walk(listing, &step);
        } else if (listing->phase == LISTING_CORRECTING) {
            correct_count(listing, &step);
        } else if (listing->phase == LISTING_TAKING) {
            take_sorted(listing, &step);
        } else if (selection_sort_step(&listing->selection)) {
            listing->phase = LISTING_TAKING;
        }
        step.work += WORK_OF_SORTING;
    }
    listing->work += step.work;
    if (listing->phase == LISTING_DONE) {
        end_answer(listing, out);
    }
    return listing->phase == LISTING_DONE;
}
