/*
 * The values of Redis keys. Collections are paged by rank, which takes O(log n) for all types. With
 * order=desc, ranks count from the end, so that writes to the other end of a queue do not shift
 * them.
 *
 * The cursor of a search in sorted elements is a colon followed by the next element's key, so that
 * concurrent writes cannot make it skip an element. Lists and very long keys use the rank.
 */
#include "base/amounts.h"
#include "base/glob.h"
#include "base/hash.h"
#include "base/json.h"
#include "base/number.h"
#include "console/browse/query.h"
#include "server/connections/front.h"
#include "store/values/expiry.h"
#include "store/values/value_kind.h"

#include <inttypes.h>
#include <stdio.h>

static enum value_type type_of(const struct item *item)
{
    return (enum value_type)(item->type & ITEM_TYPE);
}

void values_put_facts(struct query *query, const struct item *item)
{
    const struct viewer *viewer = &query->viewer;
    struct buf *out = &query->out;
    json_put_text(out, "type", value_type_name(type_of(item)));
    if (!viewer_may_run(viewer, value_kind(type_of(item))->read_command, item->key)) {
        return;
    }
    if (item_is_string(item)) {
        json_put_number(out, "size", string_value_of(item).size);
    } else {
        const struct collection collection = collection_of_item(item, query->map->time_ms);
        json_put_number(out, "size", item_weight(item));
        json_put_number(out, "length", value_kind(item->type)->length(&collection));
    }
    json_put_number(out, "revision", item->facts.modify);
    if (item->facts.expires_ms != 0 && viewer_may_run(viewer, "ttl", item->key)) {
        reply_put_expiry(query, item->facts.expires_ms);
    }
}

const struct item *values_find(struct query *query, struct item *room)
{
    const struct viewer *viewer = &query->viewer;
    const struct slice key = query_text(query, PARAMETER_KEY);
    const struct item *item = map_find_stored(query->map, viewer->database, key, room);
    const bool exists =
        item != NULL &&
        !map_is_expired_in(query->map, &query->map->databases[viewer->database], item);
    /* A user who can read no type of value here must not learn whether the key exists. */
    bool may_read_some = false;
    for (size_t type = 0; type < VALUE_TYPES && !may_read_some; type++) {
        may_read_some = viewer_may_run(viewer, value_kinds[type]->read_command, key);
    }
    if (!may_read_some || exists) {
        const char *command = value_kind(may_read_some ? type_of(item) : TYPE_STRING)->read_command;
        return reply_needs(query, command, key) ? item : NULL;
    }
    reply_fail(query, 404, "this key does not exist");
    return NULL;
}

/* ---- the types whose row has `show` ---- */

/* Returns what identifies an element: its name if it has one. */
static struct string_value text_of(const struct shown_element *shown)
{
    return shown->has_name ? string_value_of_bytes(shown->name) : shown->content;
}

/* Lets the page notice that another element has taken a rank. A hash field is identified by its
 * name. To bound the work, the hash covers only the size and the first bytes. */
static uint64_t fingerprint_of(const struct shown_element *shown)
{
    const struct string_value value = text_of(shown);
    const size_t end = value.size < RANGE_SIZE_MAX ? value.size : RANGE_SIZE_MAX;
    uint64_t hash = value.size;
    for (size_t at = 0; at < end;) {
        const struct slice chunk = string_value_piece(&value, at, end);
        hash = hash_bytes_seeded(chunk.data, chunk.size, hash);
        at += chunk.size;
    }
    return hash;
}

/* Appends what an element has besides its content. */
static void put_label(struct query *query, const struct shown_element *shown)
{
    json_put_hash(&query->out, "fingerprint", fingerprint_of(shown));
    if (shown->has_name) {
        reply_put_preview(&query->out, "name", string_value_of_bytes(shown->name));
    }
    if (shown->has_score) {
        char score[DOUBLE_TEXT_SIZE_MAX];
        const size_t size = number_format_double(shown->score, score);
        json_put_name(&query->out, "score"); /* a string, since JSON has no infinity */
        buf_print(&query->out, "\"%.*s\"", (int)size, score);
    }
}

/* Ranks from `first` up to, but not including, `end`. These always count from the beginning. */
struct ranks {
    uint64_t first;
    uint64_t end;
};

/* Returns the number of elements before a key, or with `is_inclusive` up to and including it. */
static uint64_t rank_of(const struct elements *elements, struct slice key, bool is_inclusive)
{
    struct elements_place place;
    const bool exists = elements_find(elements, key, &place);
    return elements_rank(elements, &place) + (exists && is_inclusive ? 1 : 0);
}

/* Hashes and sets are sorted by name, so the literal prefix of a pattern narrows their search. */
static struct ranks candidates(const struct query *query, const struct collection *collection)
{
    const struct slice prefix = glob_prefix(query_text(query, PARAMETER_MATCH));
    struct ranks ranks = {.end = elements_count(&collection->elements)};
    if (prefix.size > 0 && value_is_sorted_by_name(value_kind(collection->type))) {
        struct buf end = {0};
        buf_append_slice(&end, prefix);
        ranks.first = rank_of(&collection->elements, prefix, false);
        if (prefix_to_end(&end)) {
            ranks.end = rank_of(&collection->elements, buf_slice(&end), false);
        }
        buf_done(&end);
    }
    return ranks;
}

/* Removes the ranks that the cursor has passed. Returns false, and fails the query, if the cursor
 * is malformed. */
static bool skip_to_cursor(struct query *query, const struct elements *elements,
                           struct ranks *ranks)
{
    const struct slice cursor = buf_slice(&query->scan.position);
    const bool is_backward = query->scan.is_backward;
    uint64_t rank = 0;
    if (elements->is_sorted && slice_has_prefix(cursor, slice_of_string(":"))) {
        rank = rank_of(elements, slice_after(cursor, 1), is_backward);
    } else if (cursor.size == 0 || number_parse_digits(cursor, &rank)) {
        rank = is_backward ? minus(elements_count(elements), rank) : rank;
    } else {
        reply_fail(query, 400, "from must be a rank, or the value of next in an earlier response");
        return false;
    }
    if (is_backward) {
        ranks->end = rank < ranks->first ? ranks->first : least(rank, ranks->end);
    } else if (rank > ranks->first) {
        ranks->first = least(rank, ranks->end);
    }
    return true;
}

static void set_cursor(struct key_scan *scan, const struct elements *elements,
                       const struct element *element, uint64_t rank)
{
    buf_clear(&scan->position);
    if (scan->glob != NULL && elements->is_sorted && element->key.size <= SHORT_KEY_SIZE_MAX) {
        buf_put_u8(&scan->position, ':');
        buf_append_slice(&scan->position, element->key);
    } else {
        buf_print(&scan->position, "%" PRIu64, rank);
    }
}

/* Appends the element if it exists and matches. */
static void visit(struct query *query, const struct collection *collection,
                  const struct element *element, uint64_t rank)
{
    const struct shown_element shown = value_kind(collection->type)->show(element);
    size_t budget = SEARCHED_SIZE_MAX;
    const bool is_match =
        field_exists(collection, element) &&
        (query->scan.glob == NULL || scan_matches(query, text_of(&shown), &budget));
    if (is_match) {
        json_next_object(&query->out);
        json_put_number(&query->out, "item", rank);
        put_label(query, &shown);
        if (element->expires_ms != 0 &&
            viewer_may_run(&query->viewer, "httl", query_text(query, PARAMETER_KEY))) {
            reply_put_expiry(query, element->expires_ms);
        }
        reply_put_preview(&query->out, "value", shown.content);
        buf_put_u8(&query->out, '}');
    }
    /* Expired fields take up room on a plain page, which bounds its work. */
    scan_count_element(query, is_match || query->scan.glob == NULL, budget);
}

static enum route_step put_page(struct query *query, const struct collection *collection)
{
    const struct elements *elements = &collection->elements;
    struct key_scan *scan = &query->scan;
    struct ranks ranks = candidates(query, collection);
    if (!scan_prepare_elements(query, collection->type) ||
        !skip_to_cursor(query, elements, &ranks)) {
        return ROUTE_DONE;
    }
    struct elements_walk walk;
    struct element element;
    uint64_t rank = scan->is_backward ? elements_count(elements) - ranks.end : ranks.first;
    const uint64_t end = rank + (ranks.end - ranks.first);
    elements_walk_begin(elements, scan->is_backward ? ranks.end : ranks.first, scan->is_backward,
                        &walk);
    scan_begin_step(query);
    for (; rank < end && elements_walk_next(&walk, &element); rank++) {
        if (scan_should_respond(query) || !scan->has_time) {
            set_cursor(scan, elements, &element, rank);
            return scan_should_respond(query) ? scan_finish_elements(query, true) : ROUTE_AGAIN;
        }
        visit(query, collection, &element, rank);
    }
    return scan_finish_elements(query, false);
}

static void put_element(struct query *query, const struct collection *collection)
{
    const uint64_t length = elements_count(&collection->elements);
    uint64_t rank;
    bool is_backward;
    if (!reply_needs_number(query, PARAMETER_ITEM, 0, &rank) ||
        !reply_needs_order(query, false, &is_backward)) {
        return;
    }
    struct element element = {0};
    if (rank < length) {
        element = elements_nth(&collection->elements, is_backward ? length - 1 - rank : rank);
    }
    if (rank >= length || !field_exists(collection, &element)) {
        reply_fail(query, 404, "this element does not exist");
        return;
    }
    const struct shown_element shown = value_kind(collection->type)->show(&element);
    put_label(query, &shown);
    reply_put_range(query, shown.content);
}

static enum route_step put_content(struct query *query, const struct item *item)
{
    if (item_is_string(item)) {
        reply_put_range(query, string_value_of(item));
        return ROUTE_DONE;
    }
    if (type_of(item) == TYPE_STREAM) {
        return streams_put_value(query, item);
    }
    if (value_kind(type_of(item))->show == NULL) {
        return ROUTE_DONE; /* The type has a route of its own, such as route_document. */
    }
    const struct collection collection = collection_of_item(item, query->map->time_ms);
    if (query_text(query, PARAMETER_ITEM).size == 0) {
        return put_page(query, &collection);
    }
    put_element(query, &collection);
    return ROUTE_DONE;
}

enum route_step route_value(struct query *query)
{
    struct item room;
    const struct item *item = values_find(query, &room);
    if (item == NULL) {
        return ROUTE_DONE;
    }
    if (query->scan.report_us != 0 && query->scan.type != type_of(item)) {
        return reply_fail(query, 503, "the key was replaced during the search; try again");
    }
    const enum route_step step = put_content(query, item);
    if (step == ROUTE_DONE && query->status == 200) {
        values_put_facts(query, item);
    }
    return step;
}
