/*
 * Pages of keys in their order, for native clients and for KEYS; and DELETE_RANGE.
 */
#include "base/glob.h"
#include "base/limits.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/executor/drain.h"
#include "store/feature.h"

enum { PAGE_SIZE_MAX = LIMIT(FRAME_SIZE_MAX / 2, 6 * 1024) };

/* The largest item of a SCAN: key and value with their sizes, and the revision. */
STATIC_CHECK(PAGE_SIZE_MAX >= 4 + KEY_SIZE_MAX + 4 + VALUE_SIZE_MAX + 8,
             "every item fits a page, so that every page goes on");

/* Returns the size limit of a page. It never exceeds the room for the reply, even if that is too
 * small for a single key. */
static size_t page_size_max(const struct store *store)
{
    return store->room < PAGE_SIZE_MAX ? store->room : PAGE_SIZE_MAX;
}

/* Returns the size of an item's entry in a page of LIST or SCAN. */
static size_t entry_size(const struct item *item, bool with_value)
{
    size_t key = 4 + (size_t)item->key.size;
    return with_value ? key + 4 + item->value.size + 8 : key;
}

static void put_entry(struct buf *page, const struct item *item, bool with_value)
{
    buf_put_sized(page, item->key);
    if (with_value) {
        buf_put_sized(page, item->value);
        buf_put_u64(page, item->facts.modify);
    }
}

/* Points at the first item of the command's range, or at the first one behind it. */
static void seek_range(const struct map *map, const struct command *command,
                       struct elements_place *place)
{
    bool from_prefix = slice_compare(command->prefix, command->key) > 0;
    items_seek(&map->database->items, from_prefix ? command->prefix : command->key, place);
}

/* Returns the next item of the range, even if it has expired, or NULL at the end. */
static const struct item *range_next(const struct map *map, const struct command *command,
                                     struct elements_place *place, struct item *room)
{
    const struct item *item = items_next(&map->database->items, place, room);
    if (item == NULL) {
        return NULL;
    }
    bool before_end = command->end.size == 0 || slice_compare(item->key, command->end) < 0;
    return before_end && slice_has_prefix(item->key, command->prefix) ? item : NULL;
}

/* Released clients cannot continue after a long key, so a page ends with a short one if it can. */
static void end_at_short_key(struct buf *page, bool with_value, struct reply *reply)
{
    const size_t size = page->size;
    struct reader entries = reader_of(buf_slice(page));
    for (uint64_t count = 1; entries.left > 0; count++) {
        const struct slice key = reader_sized(&entries);
        if (with_value) {
            (void)reader_sized(&entries);
            (void)reader_u64(&entries);
        }
        if (key.size <= SHORT_KEY_SIZE_MAX) {
            page->size = size - entries.left;
            reply->count = count;
        }
    }
}

void range_list(struct store *store, const struct command *command, struct reply *reply)
{
    bool with_value = command->operation == OPERATION_SCAN;
    uint64_t limit = command->limit;
    if (limit == 0 || limit > LIST_LIMIT_MAX) {
        limit = LIST_LIMIT_MAX;
    }
    size_t size_max = page_size_max(store);
    struct elements_place place;
    struct item room;
    const struct item *item;
    seek_range(&store->map, command, &place);
    while ((item = range_next(&store->map, command, &place, &room)) != NULL) {
        const bool is_live = !map_is_expired(&store->map, item);
        const bool is_shown = is_live && (!with_value || item->type == TYPE_STRING);
        size_t size = is_shown ? entry_size(item, with_value) : 0;
        /* A scan's page ends before a string in blocks, which the client must get by itself. In a
         * log entry the scan skips it, because old entries must replay with the same reply. */
        const bool is_too_large =
            is_live && with_value && item->type == TYPE_LARGE_STRING && store->is_query;
        if (is_too_large ||
            (size > 0 && (reply->count == limit || store->page.size + size > size_max))) {
            reply->more = true;
            end_at_short_key(&store->page, with_value, reply);
            break;
        }
        if (!work_budget_spend(&store->work, WORK_KEY + size)) {
            reply->status = KV_ERR_TOO_MUCH_WORK;
            return;
        }
        if (size > 0) {
            put_entry(&store->page, item, with_value);
            reply->count++;
        }
    }
    reply->status = reply->more && reply->count == 0 ? KV_ERR_REPLY_TOO_LARGE : 0;
    reply->revision = store->map.revision;
    reply->data = buf_slice(&store->page);
}

void put_last_key(struct buf *page, struct slice key)
{
    size_t before = page->size;
    (void)buf_extend(page, 4 + key.size);
    if (before > 0) {
        memmove(page->data + 4 + key.size, page->data, before);
    }
    put_u32(page->data, (uint32_t)key.size);
    slice_copy(page->data + 4, key);
}

/* Whether the key exists, and has the type of value that a MATCH asks for. */
static bool has_wanted_type(const struct store *store, const struct command *match,
                            const struct item *item)
{
    return !map_is_expired(&store->map, item) &&
           (match->number == 0 || match->number == (item->type & ITEM_TYPE) + 1);
}

/* Looks only at keys that begin with the pattern's literal prefix. Expired keys count towards the
 * limit, but never match. With a drain, KEYS returns an array as calls do, and sets `more`. */
void range_match(struct store *store, const struct command *command, struct reply *reply)
{
    if (command_has_target(command)) {
        features_match_elements(store, command, reply);
        return;
    }
    uint64_t limit = command->limit == 0 ? UINT64_MAX : command->limit;
    size_t size_max = command->limit == 0 ? store->room : page_size_max(store);
    struct slice last = slice_of(NULL, 0);
    /* glob_new prepares the pattern for each possible value of a byte. */
    if (!work_budget_spend(&store->work, (uint64_t)command->pattern.size * (UINT8_MAX + 1))) {
        reply->status = KV_ERR_TOO_MUCH_WORK;
        return;
    }
    const bool is_array = store->drain != NULL && command->limit == 0;
    const size_t mark = is_array ? reply_open(store, VALUE_ARRAY) : 0;
    struct glob *glob = glob_new(command->pattern);
    const struct command range = {.key = command->key, .prefix = glob_prefix(command->pattern)};
    struct elements_place place;
    struct item room;
    const struct item *item;
    seek_range(&store->map, &range, &place);
    for (uint64_t looked = 0; (item = range_next(&store->map, &range, &place, &room)) != NULL;
         looked++) {
        struct slice key = item->key;
        if (!spend_work(store, WORK_KEY + glob_steps(glob, key), reply)) {
            break;
        }
        bool matches = has_wanted_type(store, command, item) && glob_fits(glob, key);
        /* The page will begin with the last key that was looked at, which is this key if the page
         * ends after it. */
        size_t size = store->page.size + 4 + key.size + (matches ? 4 + key.size : 0);
        reply->more = is_array ? reply_is_too_large(store) : looked == limit || size > size_max;
        if (reply->more) {
            break;
        }
        if (matches) {
            (is_array ? reply_put_bytes : buf_put_sized)(&store->page, key);
            reply->count++;
        }
        last = key;
    }
    glob_free(glob);
    if (reply->more && (command->limit == 0 || last.data == NULL)) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    if (reply->status != 0) {
        return;
    }
    if (is_array) {
        reply_close(store, mark, reply->count);
        reply->more = true;
    } else {
        put_last_key(&store->page, last);
    }
    reply->revision = store->map.revision;
    reply->data = buf_slice(&store->page);
}

STATIC_CHECK(WORK_OWN_MAX >= WORK_KEY_DELETED, "a range that is deleted again gets further");

/* Also deletes expired keys. They count towards the limits, but not as deleted keys. */
void range_delete(struct store *store, const struct command *command, struct reply *reply)
{
    for (unsigned removed = 0;; removed++) {
        struct elements_place place;
        struct item room;
        seek_range(&store->map, command, &place);
        const struct item *item = range_next(&store->map, command, &place, &room);
        if (item == NULL) {
            break;
        }
        if (removed == DELETE_LIMIT_MAX || !work_budget_spend(&store->work, WORK_KEY_DELETED)) {
            reply->more = true;
            break;
        }
        reply->count += map_is_expired(&store->map, item) ? 0 : 1;
        map_delete(&store->map, item);
    }
    reply->revision = store->map.revision;
}

/* ---- KEYS ---- */

static bool translate_keys(struct translation *translation)
{
    struct command command = {.operation = OPERATION_MATCH, .pattern = translation->arguments[1]};
    return translation_add(translation, &command);
}

/* KEYS cannot return a part of the keys. If they cannot be streamed and do not fit into one
 * reply, it fails, and the error recommends SCAN. */
static void render_keys(struct rendering *rendering)
{
    struct reply reply = rendering_next(rendering, 0);
    if (reply.more && rendering->replies->continuation != NULL) {
        rendering->sink->put_values(rendering->sink, reply.data);
        return;
    }
    if (reply.more && rendering->status == 0) {
        rendering->status = KV_ERR_REPLY_TOO_LARGE;
    }
    if (rendering->status == KV_ERR_REPLY_TOO_LARGE) {
        rendering->error = "ERR there are too many keys for one reply, use SCAN";
    }
    if (rendering->status != 0) {
        return;
    }
    struct reader reader = reader_of(reply.data);
    if (reader.left > 0) {
        (void)reader_sized(&reader); /* The last key that was scanned; the matching keys follow. */
    }
    rendering_many(rendering, VALUE_ARRAY, reply.count);
    for (uint64_t i = 0; i < reply.count && !reader.failed; i++) {
        rendering_bytes(rendering, reader_sized(&reader));
    }
    if (!reader_finished(&reader)) {
        rendering->status = KV_ERR_MALFORMED;
    }
}

static const struct command_row rows[] = {
    {.name = "keys",
     .arity = 2,
     .flags = ROW_READS | ROW_SCANS_KEYS,
     .group = "generic",
     .since = "1.0.0",
     .complexity = "O(N), N keys in the database",
     .summary = "Returns the keys that match a pattern",
     .syntax = "pattern",
     .categories = "keyspace dangerous",
     .translate = translate_keys,
     .render = render_keys},
};

const struct command_rows range_rows = COMMAND_ROWS(rows);
