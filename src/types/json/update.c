#include "types/json/update.h"

#include "base/amounts.h"
#include "base/number.h"
#include "base/pause.h"
#include "base/sorter.h"
#include "store/records/follow.h"
#include "types/effects/effects.h"
#include "types/json/matcher.h"

/* ---- the order of changes ---- */

/*
 * The order in which Redis 8.8 changes the matches of JSON.ARRINSERT, JSON.ARRPOP and JSON.ARRTRIM.
 * A legacy path gets the result of the last one.
 *
 * A value comes after the values that it contains. Among the children of one container, names come
 * first, in the order of their bytes. Indexes, and names that are numbers, follow in descending
 * order.
 */

enum { STEP_WORK = 20 }; /* to descend one level, or to compare two short names */

static bool name_is_number(struct slice name, uint64_t *ret_number)
{
    const size_t sign_size = name.size > 0 && name.data[0] == '+';
    return number_parse_digits(slice_of(name.data + sign_size, name.size - sign_size), ret_number);
}

static bool name_comes_after(struct slice name, struct slice other)
{
    uint64_t number = 0;
    uint64_t other_number = 0;
    const bool is_number = name_is_number(name, &number);
    if (is_number != name_is_number(other, &other_number)) {
        return is_number;
    }
    return is_number ? number <= other_number : slice_compare(name, other) > 0;
}

static bool comes_after(struct matcher *query, const struct match_sink *sink, const uint64_t *place)
{
    struct document *document = &query->document;
    const uint64_t *other = place + 1;
    size_t depth = 0;
    while (depth < sink->depth && depth < place[0] && sink->positions[depth] == other[depth]) {
        depth++;
    }
    document->work += (depth + 1) * STEP_WORK;
    if (depth == sink->depth || depth == place[0]) {
        return sink->depth < place[0];
    }
    const uint8_t *parent = query->root;
    for (size_t level = 0; level < depth; level++) {
        parent = container_child(document, parent, other[level]).value;
    }
    if (packed_type(parent) == IS_ARRAY) {
        return sink->positions[depth] < other[depth];
    }
    const uint8_t *name = container_child(document, parent, sink->positions[depth]).name;
    const uint8_t *other_name = container_child(document, parent, other[depth]).name;
    document->work += packed_size(name) + packed_size(other_name);
    return name_comes_after(packed_content(name), packed_content(other_name));
}

/* Stores the sink's current match in `last` if that is empty, or if the match comes after it, and
 * returns whether it did. `last` is a place: its depth, then that many positions; all u64. */
static bool array_order_keep_last(struct matcher *query, const struct match_sink *sink,
                                  struct buf *last)
{
    if (last->size > 0 && !comes_after(query, sink, (const uint64_t *)(void *)last->data)) {
        return false;
    }
    const uint64_t depth = sink->depth;
    buf_clear(last);
    buf_append(last, &depth, sizeof depth);
    buf_append(last, sink->positions, depth * sizeof *sink->positions);
    return true;
}

/* ---- updates ---- */

enum {
    /* The matches may take this much memory even if the store is full, so that deleting works. */
    FREE_MEMORY = 4 * VALUE_SIZE_MAX,
    MEMORY_PER_BYTE = 128, /* Beyond that, at most this much for each byte of the document. */
    MATCH_WORK = 300,
    STORED_BYTE_WORK = 4,
};

/* ---- arguments ---- */

void update_clear(struct update *update)
{
    buf_done(&update->operand);
    buf_done(&update->matches);
    buf_done(&update->places);
    buf_done(&update->order);
    buf_done(&update->last_place);
    *update = (struct update){.query = update->query};
}

void update_run(struct store *store, struct reader *arguments, struct reply *reply,
                void run(struct update *update, struct reader *arguments))
{
    struct update update = {.query = {.store = store, .reply = reply}};
    update.query.document.trail = effects_trail(store->effects);
    run(&update, arguments);
    update_clear(&update);
    query_release(&update.query);
}

bool update_open(struct update *update, struct reader *arguments)
{
    struct matcher *query = &update->query;
    return query_open(query, reader_sized(arguments)) &&
           (query->root != NULL || fail(query->store, NO_KEY_ERROR)) &&
           query_path(query, arguments);
}

bool update_add_operand(struct update *update, struct slice argument)
{
    struct buf room = {0};
    struct slice text;
    const struct store *store = update->query.store;
    /* A migration must accept what its source has accepted. */
    update->parsing.keeps_integers = has_exact_rules(store) && !follow_is_source(store);
    const bool is_valid =
        query_text(&update->query, argument, &room, &text) &&
        query_parse_json(&update->query, text, &update->parsing, &update->operand);
    buf_done(&room);
    update->operand_count++;
    return is_valid;
}

/* ---- finding ---- */

struct finder {
    struct match_sink sink;
    struct update *update;
    uint64_t memory_max; /* that has been granted so far */
    bool finds_last_array;
};

static bool has_memory(struct finder *finder)
{
    struct update *update = finder->update;
    struct matcher *query = &update->query;
    /* Sorting takes as much as `matches`, and so does its result. */
    const uint64_t memory = 3 * update->matches.size + update->places.size;
    if (memory <= finder->memory_max) {
        return true;
    }
    if (memory > MEMORY_PER_BYTE * document_size(&query->document)) {
        query->error = too_many_matches_error;
        return false;
    }
    finder->memory_max = memory + memory / 8;
    return growth_fits(query->store, finder->memory_max, query->reply);
}

static bool on_match(struct match_sink *sink, const uint8_t *value)
{
    struct finder *finder = CONTAINER_OF(sink, struct finder, sink);
    struct update *update = finder->update;
    const struct edit *edit = update->edit;
    const enum verdict verdict = edit->check == NULL ? EDIT_CHANGES : edit->check(update, value);
    value = verdict == EDIT_WRONG_TYPE ? NULL : value;
    buf_append(&update->matches, &value, sizeof value);
    if (finder->finds_last_array && value != NULL &&
        array_order_keep_last(&update->query, sink, &update->last_place)) {
        update->last_array = value;
    }
    if (verdict == EDIT_CHANGES && update->query.error == NULL) {
        if (sink->depth + edit->adds_child + update->parsing.depth > PACKED_DEPTH_MAX) {
            update->query.error = "ERR the document would have more than 127 levels of nesting";
        }
        const uint64_t depth = sink->depth;
        buf_append(&update->places, &depth, sizeof depth);
        buf_append(&update->places, sink->positions, depth * sizeof *sink->positions);
        update->query.document.work += MATCH_WORK;
    }
    return update->query.error == NULL && has_memory(finder);
}

/* Returns how many levels two places have in common. */
static uint64_t common_depth(const uint64_t *a, const uint64_t *b)
{
    uint64_t depth = 0;
    while (depth < a[0] && depth < b[0] && a[1 + depth] == b[1 + depth]) {
        depth++;
    }
    return depth;
}

static int compare_places(const void *first, const void *second, void *)
{
    const uint64_t *a = *(const uint64_t *const *)first;
    const uint64_t *b = *(const uint64_t *const *)second;
    const uint64_t depth = common_depth(a, b);
    const size_t at = depth == a[0] || depth == b[0] ? 0 : 1 + depth;
    return (a[at] > b[at]) - (a[at] < b[at]);
}

static void sort_places(struct update *update)
{
    const uint64_t *place = (const uint64_t *)(void *)update->places.data;
    const uint64_t *end = (const uint64_t *)(void *)(update->places.data + update->places.size);
    if (place + 1 + place[0] == end) {
        buf_append(&update->order, &place, sizeof place);
        return;
    }
    struct sorter sorter;
    sorter_init(&sorter, sizeof place, compare_places, NULL, SIZE_MAX);
    for (; place != end; place += 1 + place[0]) {
        sorter_add(&sorter, &place);
    }
    sorter_begin(&sorter);
    const uint64_t *kept = NULL;
    for (const void *entry; (entry = sorter_next(&sorter)) != NULL;) {
        memcpy(&place, entry, sizeof place);
        const bool is_within = kept != NULL && common_depth(kept, place) == kept[0];
        if (!is_within || (place[0] > kept[0] && !update->edit->ignores_content)) {
            buf_append(&update->order, &place, sizeof place);
            kept = place;
        }
    }
    sorter_done(&sorter);
}

bool update_find(struct update *update, const struct edit *edit)
{
    uint64_t positions[PACKED_DEPTH_MAX];
    const struct path *path = &update->query.path;
    struct finder finder = {.sink = {.on_match = on_match, .positions = positions},
                            .update = update,
                            .memory_max = FREE_MEMORY,
                            .finds_last_array = edit->uses_array_order && path->is_legacy &&
                                                !path->is_single && update->query.store->is_newer};
    update->edit = edit;
    buf_clear(&update->matches);
    buf_clear(&update->places);
    buf_clear(&update->order);
    if (!matcher_run(&update->query, &finder.sink)) {
        return false;
    }
    if (update->places.size > 0) {
        sort_places(update);
    }
    update->count = update->order.size / sizeof(const uint64_t *);
    return true;
}

void update_select_root(struct update *update)
{
    update->edit = NULL;
    update->count = 1;
}

const uint8_t *update_select_last(struct update *update, const struct edit *edit, uint64_t depth)
{
    struct document *document = &update->query.document;
    struct child last = {.value = update->query.root};
    buf_append(&update->places, &depth, sizeof depth);
    for (uint64_t level = 0; level < depth; level++) {
        if (!packed_is_container(last.value) || packed_is_empty(last.value)) {
            return NULL;
        }
        struct children children;
        children_begin(&children, document, last.value, container_length(document, last.value) - 1);
        CHECK(children_next(&children, &last));
        buf_append(&update->places, &last.position, sizeof last.position);
    }
    sort_places(update);
    update->edit = edit;
    update->count = 1;
    return last.value;
}

/* ---- changing ---- */

/* The places at or below a value of this depth. */
struct subtree {
    struct update *update;
    const uint64_t *const *first;
    const uint64_t *const *end;
    size_t depth;
};

/* Visits the children of a container that have places at or below them. */
struct descent {
    struct subtree rest; /* the places after those of `child` */
    struct subtree child;
};

/* A position_function for a struct descent. */
static bool next_child(void *context, uint64_t *ret_position)
{
    struct descent *descent = context;
    struct subtree *rest = &descent->rest;
    if (rest->first == rest->end) {
        return false;
    }
    descent->child = *rest;
    const size_t depth = ++descent->child.depth;
    *ret_position = (*rest->first)[depth];
    while (rest->first != rest->end && (*rest->first)[depth] == *ret_position) {
        rest->first++;
    }
    descent->child.end = rest->first;
    return true;
}

static void rewrite(struct subtree subtree, const uint8_t *value, struct buf *out);

/* A child_function for a struct descent. */
static void rewrite_child(void *context, const uint8_t *value, struct buf *out)
{
    rewrite(((const struct descent *)context)->child, value, out);
}

static void rewrite_children(struct subtree subtree, const uint8_t *container, struct buf *out)
{
    struct document *document = &subtree.update->query.document;
    struct descent descent = {.rest = subtree};
    if (packed_is_large(container)) {
        large_edit_children(document, container, next_child, rewrite_child, &descent);
        large_finish(document, container, out);
        return;
    }
    const size_t offset = out->size;
    const uint8_t *copied = container;
    for (uint64_t position; next_child(&descent, &position);) {
        const struct child child = container_child(document, container, position);
        buf_append(out, copied, (size_t)(child.value - copied));
        const size_t value_offset = out->size;
        rewrite(descent.child, child.value, out);
        if (out->size == value_offset && child.name != NULL) {
            out->size -= packed_size(child.name);
        }
        copied = child.value + packed_size(child.value);
    }
    buf_append(out, copied, (size_t)(container + packed_size(container) - copied));
    packed_end(out, offset);
}

/* The recursion ends at PACKED_DEPTH_MAX. */
static void rewrite(struct subtree subtree, const uint8_t *value, struct buf *out)
{
    struct update *update = subtree.update;
    pause_point(MATCH_WORK / 2);
    if ((*subtree.first)[0] > subtree.depth) {
        rewrite_children(subtree, value, out);
    } else if (++subtree.first == subtree.end) {
        update->edit->apply(update, value, out);
    } else {
        struct buf inner = {0};
        rewrite_children(subtree, value, &inner);
        update->edit->apply(update, inner.data, out);
        buf_done(&inner);
    }
}

/* Returns the most bytes that the operand adds to the document. */
static uint64_t growth_of(const struct update *update)
{
    enum { CHILD_SIZE = 32 }; /* the most that a value needs as a child of a large container */
    return update->count * (update->operand.size + update->name_size + update->parsing.overhead +
                            update->operand_count * CHILD_SIZE);
}

static void rewrite_root(struct update *update)
{
    struct document *document = &update->query.document;
    const uint64_t *const *order = (const uint64_t *const *)(void *)update->order.data;
    struct subtree all = {.update = update, .first = order, .end = order + update->count};
    struct slice before = packed_bytes(update->query.root);
    uint8_t copy[PACKED_LARGE_SIZE];
    struct buf after = {0};
    if (packed_is_large(before.data)) {
        before.data = memcpy(copy, before.data, before.size);
    }
    (void)buf_reserve(&after, least(before.size + update->operand.size, VALUE_SIZE_MAX));
    document_begin_write(document, growth_of(update));
    rewrite(all, before.data, &after);
    if (!slice_equal(before, buf_slice(&after))) {
        document_put_root(document, after.data);
    }
    buf_done(&after);
}

/* The executor undoes a small change that exceeds the budget. A large one also needs memory for the
 * operand, and for the copies that an edit makes. */
static bool limits_allow(struct update *update)
{
    struct matcher *query = &update->query;
    const uint64_t growth = growth_of(update);
    const uint64_t copies = (update->edit != NULL ? update->count + 1 : 1) * update->operand.size +
                            2 * update->copied_size;
    if (update->count > 1 && growth > UINT32_MAX / 2) {
        query->error = "ERR one command cannot add more than 2 GiB to a document";
        return false;
    }
    return (growth + update->copied_size <= VALUE_SIZE_MAX ||
            growth_fits(query->store, growth + growth / 4 + copies, query->reply)) &&
           spend_work(query->store, growth * STORED_BYTE_WORK, query->reply);
}

void update_change(struct update *update)
{
    struct document *document = &update->query.document;
    if (update->edit == NULL) {
        document_replace(document, update_operand(update));
    } else {
        rewrite_root(update);
    }
    collection_close(&update->query.store->map, &document->collection);
}

bool update_apply(struct update *update)
{
    if (update->count == 0) {
        return true;
    }
    const bool is_allowed = limits_allow(update);
    if (is_allowed) {
        update_change(update);
    }
    return is_allowed;
}

bool update_commit(struct update *update)
{
    struct matcher *query = &update->query;
    if (!matcher_spend(query) || !limits_allow(update) ||
        !result_fits(query->store, query->reply)) {
        return false;
    }
    if (update->count > 0) {
        update_change(update);
    }
    return true;
}

/* ---- replies ---- */

const uint8_t *update_legacy_match(struct update *update)
{
    if (update->last_array != NULL) {
        return update->last_array;
    }
    const size_t count = update_match_count(update);
    for (size_t i = 0; i < count; i++) {
        const uint8_t *value =
            update_match(update, update->edit->uses_array_order ? i : count - 1 - i);
        if (value != NULL) {
            return value;
        }
    }
    reply_put_error(&update->query.store->page, update->edit->type_error);
    return NULL;
}

struct shortened {
    struct subtree subtree; /* It may be empty. */
    const uint8_t *value;
    removed_function *removed;
};

/* A text_function for a struct shortened. The recursion ends at PACKED_DEPTH_MAX. */
static bool print_shortened(struct printer *printer, void *context)
{
    const struct shortened *self = context;
    struct update *update = self->subtree.update;
    struct descent descent = {.rest = self->subtree};
    if (descent.rest.first == descent.rest.end) {
        print_value(printer, self->value);
        return true;
    }
    const bool is_match = (*descent.rest.first)[0] == descent.rest.depth;
    const uint64_t removed = is_match ? self->removed(update, self->value) : UINT64_MAX;
    uint64_t position = 0;
    uint64_t index = 0;
    uint64_t count = 0;
    struct children children;
    descent.rest.first += is_match;
    bool has_places = next_child(&descent, &position);
    print_open(printer, packed_type(self->value));
    children_begin(&children, printer->document, self->value, 0);
    for (struct child child; !printer->has_stopped && matcher_spend(&update->query) &&
                             children_next(&children, &child);) {
        struct shortened inner = {{.update = update}, child.value, self->removed};
        if (has_places && child.position == position) {
            inner.subtree = descent.child;
            has_places = next_child(&descent, &position);
        }
        if (index++ != removed) {
            print_before_child(printer, count++);
            if (child.name != NULL) {
                print_name(printer, packed_content(child.name));
            }
            (void)print_shortened(printer, &inner);
        }
    }
    print_close(printer, packed_type(self->value), count);
    return true;
}

void update_put_shortened(struct update *update, struct child element, removed_function *removed)
{
    const uint64_t *array = (const uint64_t *)(void *)update->last_place.data;
    const uint64_t *const *order = (const uint64_t *const *)(void *)update->order.data;
    struct subtree within = {.update = update, .depth = array[0] + 1};
    for (const uint64_t *const *at = order; at != order + update->count; at++) {
        if ((*at)[0] > array[0] && common_depth(*at, array) == array[0] &&
            (*at)[within.depth] == element.position) {
            within.first = within.first == NULL ? at : within.first;
            within.end = at + 1;
        }
    }
    (void)put_printed(&update->query, NULL, print_shortened,
                      &(struct shortened){within, element.value, removed});
}

void update_each(struct update *update, const struct edit *edit)
{
    struct store *store = update->query.store;
    if (!update_find(update, edit)) {
        return;
    }
    if (update->query.path.is_legacy) {
        const uint8_t *value = update_legacy_match(update);
        if (value == NULL) {
            return;
        }
        edit->put_result(update, value);
    } else {
        (void)reply_put_many(&store->page, VALUE_ARRAY, update_match_count(update));
        for (size_t i = 0; i < update_match_count(update) && matcher_spend(&update->query) &&
                           !reply_is_finished(store);
             i++) {
            if (update_match(update, i) == NULL) {
                reply_put_null(&store->page);
            } else {
                edit->put_result(update, update_match(update, i));
            }
        }
    }
    (void)update_commit(update);
}
