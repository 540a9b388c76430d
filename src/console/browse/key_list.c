/*
 * Lists keyspaces and keys: one level of the prefix tree, or the keys with a pattern or a type.
 *
 * A folder costs a few searches however many keys it has, because the tree knows ranks. Counts and
 * progress are reported only for prefixes that the user may read completely. A response ends only
 * at a visible key, so its cursor never names a hidden one.
 */
#include "base/amounts.h"
#include "base/glob.h"
#include "base/json.h"
#include "console/browse/query.h"
#include "etcd/state/versions.h"
#include "store/values/value_kind.h"

#include <stdio.h>

enum { LISTED_KEYS_MAX = 1000 }; /* on a page, if the request asks for more than usual */

/* After a split, a database's tree still has the moved keys until they are swept. */
static bool has_exact_counts(const struct query *query, bool is_etcd, unsigned database)
{
    return is_etcd || database != 0 || !query->map->shard.has_foreign_keys;
}

/* ---- keyspaces ---- */

static void put_keyspace(struct buf *out, const char *name, bool may_count,
                         const struct items *items)
{
    json_next_object(out);
    json_put_text(out, "db", name);
    if (may_count) {
        json_put_number(out, "keys", items_count(items));
    }
    buf_put_u8(out, '}');
}

/* Appends the databases that the user may select, except those that it knows to be empty. */
static void put_databases(struct query *query)
{
    struct viewer viewer = query->viewer;
    viewer.is_etcd = false;
    const bool may_count = viewer_may_read_all(&viewer, slice_of(NULL, 0));
    for (unsigned i = 0; i < DATABASES; i++) {
        const struct items *items = map_items(query->map, i);
        const bool is_empty = may_count && items_count(items) == 0;
        if (viewer_may_select(&viewer, i) && (i == 0 || !is_empty)) {
            char name[12];
            (void)snprintf(name, sizeof name, "%u", i);
            put_keyspace(&query->out, name, may_count && has_exact_counts(query, false, i), items);
        }
    }
}

static void put_types(struct buf *out)
{
    json_begin_array(out, "types");
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        json_next_element(out);
        buf_print(out, "\"%s\"", value_kind(type)->name);
    }
    buf_put_u8(out, ']');
}

enum route_step route_keyspaces(struct query *query)
{
    const struct viewer *viewer = &query->viewer;
    const struct items *etcd_keys = etcd_current_keys(query->map);
    const bool etcd_has_users = auth_facts(viewer->auth).enabled != 0;
    json_put_text(&query->out, "user", viewer->name);
    json_put_bool(&query->out, "etcd_has_users", etcd_has_users);
    put_types(&query->out);
    json_begin_array(&query->out, "keyspaces");
    if (viewer->has_etcd_login) {
        put_keyspace(&query->out, "etcd", viewer_may_read_all(viewer, slice_of(NULL, 0)),
                     etcd_keys);
    } else {
        put_databases(query);
    }
    if (!etcd_has_users && viewer_may_use_etcd(viewer)) {
        put_keyspace(&query->out, "etcd", true, etcd_keys);
    }
    buf_put_u8(&query->out, ']');
    return ROUTE_DONE;
}

/* ---- keys ---- */

/* One step of a listing. */
struct walk {
    struct query *query;
    const struct items *items;
    struct slice prefix; /* of all keys that it visits */
    bool sees_all;
    bool has_exact_counts;
    struct elements_place place;
    struct buf bound; /* scratch space */
};

/* Returns the rank of the first key after all that have the prefix. */
static uint64_t rank_after(struct walk *walk, struct slice prefix)
{
    buf_set(&walk->bound, prefix);
    return prefix_to_end(&walk->bound) ? items_rank(walk->items, buf_slice(&walk->bound))
                                       : items_count(walk->items);
}

static bool is_separator(uint8_t byte)
{
    return byte == ':' || byte == '/';
}

/* Returns the folder of a key below the prefix, or an empty slice. The tree cannot count a folder's
 * keys by type, so a filtered list is flat. */
static struct slice folder_of(const struct query *query, struct slice key)
{
    const bool is_tree = query_text(query, PARAMETER_MATCH).size == 0 &&
                         query_text(query, PARAMETER_TYPE).size == 0 &&
                         query_text(query, PARAMETER_KEY).size == 0;
    for (size_t i = query_text(query, PARAMETER_PREFIX).size; is_tree && i < key.size; i++) {
        if (is_separator(key.data[i])) {
            return slice_of(key.data, i + 1);
        }
    }
    return slice_of(NULL, 0);
}

struct slice key_list_group(const struct query *query, struct slice key)
{
    const struct slice folder = folder_of(query, key);
    return folder.size > 0 ? folder : key;
}

struct slice key_list_common_folder(struct slice first, struct slice last)
{
    size_t size = common_prefix_size(first, last);
    while (size > 0 && !is_separator(first.data[size - 1])) {
        size--;
    }
    return slice_of(first.data, size);
}

static void put_key(struct query *query, const struct item *item)
{
    reply_put_escaped(&query->out, "key", item->key);
    if (query->viewer.is_etcd) {
        etcd_keys_put_facts(query, item);
    } else {
        values_put_facts(query, item);
    }
}

/* Appends the folder that begins with this key, and skips its other keys. To save clicks, a chain
 * of folders becomes one entry, and a folder with a single key becomes that key. */
static void put_folder(struct walk *walk, struct slice folder, const struct item *first)
{
    struct query *query = walk->query;
    const uint64_t end = rank_after(walk, folder);
    const uint64_t count = end - items_rank(walk->items, first->key);
    if (!walk->has_exact_counts ||
        (!walk->sees_all && !viewer_may_read_all(&query->viewer, folder))) {
        reply_put_escaped(&query->out, "prefix", folder);
    } else if (count == 1) {
        put_key(query, first);
    } else {
        struct item room;
        elements_seek(&walk->items->elements, end - 1, &walk->place);
        const struct item *last = items_at(walk->items, &walk->place, &room);
        reply_put_escaped(&query->out, "prefix", key_list_common_folder(first->key, last->key));
        json_put_number(&query->out, "keys", count);
    }
    elements_seek(&walk->items->elements, end, &walk->place);
}

static bool has_wanted_type(const struct query *query, const struct item *item)
{
    const struct slice type = query_text(query, PARAMETER_TYPE);
    return type.size == 0 || value_type_named(type) == (item->type & ITEM_TYPE);
}

/* Appends an entry for the key if it matches. Returns whether it did. */
static bool visit(struct walk *walk, const struct item *item)
{
    struct query *query = walk->query;
    struct glob *glob = query->scan.glob;
    if (map_is_expired_in(query->map, &query->map->databases[query->viewer.database], item) ||
        !has_wanted_type(query, item) || (glob != NULL && !glob_fits(glob, item->key))) {
        return false;
    }
    const struct slice folder = folder_of(query, item->key);
    json_next_object(&query->out);
    if (folder.size > 0) {
        put_folder(walk, folder, item);
    } else {
        put_key(query, item);
    }
    buf_put_u8(&query->out, '}');
    query->scan.entries++;
    return true;
}

/* The user may not read `key`. Skips ahead to the first key that the user might read. */
static void skip_hidden(struct walk *walk, struct slice key)
{
    struct slice bound;
    if (!viewer_next_readable(&walk->query->viewer, key, &bound)) {
        elements_seek(&walk->items->elements, items_count(walk->items), &walk->place);
    } else if (bound.size > 0) {
        items_seek(walk->items, bound, &walk->place);
    }
}

/* Ends the response before the key `next`, or after the last key if that is NULL. */
static enum route_step finish(struct walk *walk, const struct item *next)
{
    struct buf *out = &walk->query->out;
    buf_put_u8(out, ']');
    if (next != NULL) {
        reply_put_escaped(out, "next", slice_after(next->key, walk->prefix.size));
    }
    if (walk->sees_all && walk->has_exact_counts) {
        const uint64_t first = items_rank(walk->items, walk->prefix);
        const uint64_t end = rank_after(walk, walk->prefix);
        json_put_number(out, "total", end - first);
        json_put_number(out, "visited",
                        (next == NULL ? end : items_rank(walk->items, next->key)) - first);
    }
    return ROUTE_DONE;
}

static enum route_step walk_on(struct walk *walk)
{
    struct query *query = walk->query;
    struct key_scan *scan = &query->scan;
    struct item room;
    items_seek(walk->items, buf_slice(&scan->position), &walk->place);
    scan_begin_step(query);
    for (;;) {
        const struct item *item = items_next(walk->items, &walk->place, &room);
        if (item == NULL || !slice_has_prefix(item->key, walk->prefix)) {
            return finish(walk, NULL);
        }
        if (!scan->has_time) {
            buf_set(&scan->position, item->key);
            return ROUTE_AGAIN;
        }
        bool was_costly = !walk->sees_all;
        if (!walk->sees_all && !viewer_may_read(&query->viewer, item->key)) {
            skip_hidden(walk, item->key);
        } else if (scan_should_respond(query)) {
            return finish(walk, item);
        } else if (visit(walk, item)) {
            was_costly = true;
        }
        scan_count(query, was_costly);
    }
}

static void put_redis_entry(struct query *query, struct slice key)
{
    struct item room;
    const struct item *item = map_find_stored(query->map, query->viewer.database, key, &room);
    if (item != NULL &&
        !map_is_expired_in(query->map, &query->map->databases[query->viewer.database], item) &&
        has_wanted_type(query, item)) {
        json_next_object(&query->out);
        put_key(query, item);
        buf_put_u8(&query->out, '}');
    }
}

/* Lists the key with exactly this name, which needs no SCAN. A hidden key appears to be missing. */
static enum route_step list_one(struct query *query, struct slice key)
{
    json_begin_array(&query->out, "entries");
    if (viewer_may_read(&query->viewer, key)) {
        (query->viewer.is_etcd ? etcd_keys_put_entry : put_redis_entry)(query, key);
    }
    buf_put_u8(&query->out, ']');
    return ROUTE_DONE;
}

/* Returns false, and fails the query, if the type filter is invalid. */
static bool needs_type(struct query *query)
{
    const struct slice name = query_text(query, PARAMETER_TYPE);
    if (name.size == 0 || (!query->viewer.is_etcd && value_type_named(name) < VALUE_TYPES)) {
        return true;
    }
    struct buf text = {0};
    for (enum value_type type = 0; type < VALUE_TYPES; type++) {
        const char *before = type == 0 ? "type must be " : type + 1 < VALUE_TYPES ? ", " : " or ";
        buf_print(&text, "%s%s", before, value_type_name(type));
    }
    buf_put_u8(&text, '\0');
    reply_fail(query, 400, query->viewer.is_etcd ? "etcd keys have no type" : (char *)text.data);
    buf_done(&text);
    return false;
}

bool key_list_take_count(struct query *query)
{
    uint64_t count;
    const bool is_valid = reply_needs_number(query, PARAMETER_COUNT, 0, &count);
    query->page_factor = larger(1, least(count, LISTED_KEYS_MAX) / PAGE_ITEMS_MAX);
    return is_valid;
}

struct slice key_list_prefix(const struct query *query)
{
    const struct slice match = query_text(query, PARAMETER_MATCH);
    return match.size > 0 ? glob_prefix(match) : query_text(query, PARAMETER_PREFIX);
}

enum route_step route_keys(struct query *query)
{
    if (!needs_type(query) || !key_list_take_count(query)) {
        return ROUTE_DONE;
    }
    if (query_text(query, PARAMETER_KEY).size > 0) {
        return list_one(query, query_text(query, PARAMETER_KEY));
    }
    const struct slice match = query_text(query, PARAMETER_MATCH);
    struct walk walk = {
        .query = query,
        .items = query->viewer.is_etcd ? etcd_current_keys(query->map)
                                       : map_items(query->map, query->viewer.database),
        .prefix = key_list_prefix(query),
        .has_exact_counts = has_exact_counts(query, query->viewer.is_etcd, query->viewer.database),
    };
    if (match.size > 0 && query_text(query, PARAMETER_PREFIX).size > 0) {
        return reply_fail(query, 400, "prefix and match cannot be used together");
    }
    if (!reply_needs(query, "scan", slice_of(NULL, 0)) ||
        !scan_prepare(query, walk.prefix, "entries")) {
        return ROUTE_DONE;
    }
    walk.sees_all = viewer_may_read_all(&query->viewer, walk.prefix);
    const enum route_step result = walk_on(&walk);
    buf_done(&walk.bound);
    return result;
}
