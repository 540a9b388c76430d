/* The values of Redis keys. Collections are paged by rank, which takes O(log n) for all types. */
#include "base/hash.h"
#include "base/json.h"
#include "base/number.h"
#include "front/web/browse/reply.h"
#include "state/values/element_value.h"
#include "state/values/hash_fields.h"
#include "state/values/sorted_set.h"
#include "state/values/stream.h"

static enum value_type type_of(const struct item *item)
{
    return (enum value_type)(item->type & ITEM_TYPE);
}

static void put_ttl(struct query *query, uint64_t expires_ms)
{
    if (expires_ms != 0) {
        json_put_number(&query->out, "ttl_ms",
                        expires_ms > query->now_ms ? expires_ms - query->now_ms : 0);
    }
}

void values_put_facts(struct query *query, const struct item *item)
{
    const struct viewer *viewer = &query->viewer;
    struct buf *out = &query->out;
    json_put_text(out, "type", value_type_name(type_of(item)));
    if (!viewer_may_run(viewer, viewer_read_commands[type_of(item)], item->key)) {
        return;
    }
    if (item_is_string(item)) {
        json_put_number(out, "size", string_value_of(item).size);
    } else {
        const struct collection collection = collection_of_item(item, query->map->time_ms);
        json_put_number(out, "size", item_weight(item));
        json_put_number(out, "length",
                        type_of(item) == TYPE_STREAM ? stream_of(&collection).length
                                                     : elements_count(&collection.elements));
    }
    json_put_number(out, "revision", item->facts.modify);
    if (item->facts.expires_ms != 0 && viewer_may_run(viewer, "ttl", item->key)) {
        put_ttl(query, item->facts.expires_ms);
    }
}

const struct item *values_find(struct query *query, struct item *room)
{
    const struct viewer *viewer = &query->viewer;
    const struct slice key = query_text(query, PARAMETER_KEY);
    const struct item *item = map_find_stored(query->map, viewer->database, key, room);
    const bool exists = item != NULL && !map_is_expired(query->map, item);
    /* A user who can read no type of value here must not learn whether the key exists. */
    bool may_read_some = false;
    for (size_t type = 0; type < VALUE_TYPES && !may_read_some; type++) {
        may_read_some = viewer_may_run(viewer, viewer_read_commands[type], key);
    }
    if (!may_read_some || exists) {
        const char *command = viewer_read_commands[may_read_some ? type_of(item) : TYPE_STRING];
        return reply_needs(query, command, key) ? item : NULL;
    }
    reply_fail(query, 404, "this key does not exist");
    return NULL;
}

/* ---- hashes, sets, sorted sets and lists ---- */

static struct string_value content_of(const struct collection *collection,
                                      const struct element *element)
{
    if (collection->type == TYPE_SORTED_SET) {
        return string_value_of_bytes(sorted_set_decode(element).member);
    }
    return element_value_string(collection->type == TYPE_HASH ? field_value(element)
                                                              : list_element_value(element));
}

/* Lets the page notice that another element has taken a rank. A hash field is identified by its
 * name. To bound the work, the hash covers only the size and the first bytes. */
static uint64_t fingerprint_of(const struct collection *collection, const struct element *element)
{
    const struct string_value value = collection->type == TYPE_HASH
                                          ? string_value_of_bytes(element->key)
                                          : content_of(collection, element);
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
static void put_label(struct query *query, const struct collection *collection,
                      const struct element *element)
{
    json_put_hash(&query->out, "fingerprint", fingerprint_of(collection, element));
    if (collection->type == TYPE_HASH) {
        reply_put_preview(&query->out, "name", string_value_of_bytes(element->key));
    } else if (collection->type == TYPE_SORTED_SET) {
        char score[DOUBLE_TEXT_SIZE_MAX];
        const size_t size = number_format_double(sorted_set_decode(element).score, score);
        json_put_name(&query->out, "score"); /* a string, since JSON has no infinity */
        buf_print(&query->out, "\"%.*s\"", (int)size, score);
    }
}

static void put_page(struct query *query, const struct collection *collection, uint64_t rank)
{
    const uint64_t length = elements_count(&collection->elements);
    const bool shows_ttl = viewer_may_run(&query->viewer, "httl", query_text(query, PARAMETER_KEY));
    struct elements_place place;
    struct element element;
    elements_seek(&collection->elements, rank < length ? rank : length, &place);
    json_begin_array(&query->out, "items");
    for (size_t count = 0;
         reply_has_room(query, count) && elements_next(&collection->elements, &place, &element);
         count++, rank++) {
        if (collection->type != TYPE_HASH || hash_has(collection, &element)) {
            json_next_object(&query->out);
            json_put_number(&query->out, "item", rank);
            put_label(query, collection, &element);
            put_ttl(query, shows_ttl ? element.expires_ms : 0);
            reply_put_preview(&query->out, "value", content_of(collection, &element));
            buf_put_u8(&query->out, '}');
        }
    }
    buf_put_u8(&query->out, ']');
    if (rank < length) {
        reply_put_next(&query->out, rank);
    }
}

static void put_element(struct query *query, const struct collection *collection, uint64_t rank)
{
    const uint64_t length = elements_count(&collection->elements);
    struct elements_place place;
    struct element element;
    elements_seek(&collection->elements, rank < length ? rank : length, &place);
    if (!elements_at(&collection->elements, &place, &element) ||
        (collection->type == TYPE_HASH && !hash_has(collection, &element))) {
        reply_fail(query, 404, "this element does not exist");
        return;
    }
    put_label(query, collection, &element);
    reply_put_range(query, content_of(collection, &element));
}

static void put_collection(struct query *query, const struct item *item)
{
    const struct collection collection = collection_of_item(item, query->map->time_ms);
    const bool is_page = query_text(query, PARAMETER_ITEM).size == 0;
    uint64_t rank;
    if (reply_needs_number(query, is_page ? PARAMETER_FROM : PARAMETER_ITEM, 0, &rank)) {
        (is_page ? put_page : put_element)(query, &collection, rank);
    }
}

enum route_step route_value(struct query *query)
{
    struct item room;
    const struct item *item = values_find(query, &room);
    if (item == NULL) {
        return ROUTE_DONE;
    }
    values_put_facts(query, item);
    if (item_is_string(item)) {
        reply_put_range(query, string_value_of(item));
    } else if (type_of(item) == TYPE_STREAM) {
        streams_put_value(query, item);
    } else {
        put_collection(query, item);
    }
    return ROUTE_DONE;
}
