/*
 * Visits the keys with the index's prefixes twice. The first pass spends all the work and keeps one
 * bit for each key, and the second one deletes. So the command is atomic without a savepoint, for
 * which a full server would have no memory.
 */
#include "search/state/definitions/drop.h"

#include "base/pause.h"
#include "search/state/definitions/catalog.h"
#include "search/state/extract.h"
#include "search/state/merge/search_parts.h"
#include "store/commands/arguments.h"
#include "store/commands/operations.h"
#include "store/slots/records.h"
#include "store/users/selector.h"

enum {
    WORK_DOCUMENT = LIMIT(3 * WORK_KEY_DELETED, WORK_KEY), /* to open and delete a key */
    FREED_NODES = 16,                                      /* after each key */
};

struct drop {
    struct store *store;
    const struct schema *schema;
    struct reply *reply;
    struct buf marks; /* a bit for each visited key: whether it is a document */
    size_t visited;   /* in this pass */
};

/* Whether the keys with this prefix are visited for another one. */
static bool is_redundant(const struct schema *schema, size_t number)
{
    const struct slice prefix = schema->prefixes[number];
    pause_point(schema->prefix_count * PAUSE_COMPARE);
    for (size_t i = 0; i < schema->prefix_count; i++) {
        if ((i < number || schema->prefixes[i].size < prefix.size) &&
            slice_has_prefix(prefix, schema->prefixes[i])) {
            return true;
        }
    }
    return false;
}

static const struct item *next_item(const struct items *items, struct slice prefix,
                                    struct elements_place *place, struct item *room)
{
    const struct item *item = items_next(items, place, room);
    return item != NULL && slice_has_prefix(item->key, prefix) ? item : NULL;
}

static void mark_documents(struct drop *drop, struct slice prefix)
{
    const struct items *items = &drop->store->map.databases[0].items;
    struct extraction extraction = {.rounds_integers = !drop->store->is_newest};
    struct source source;
    struct elements_place place;
    struct item room;
    source_init(&source, drop->store, drop->reply);
    source.matcher.dialect = drop->store->is_newest ? REGEX_UNICODE : REGEX_OLD_DIALECT;
    items_seek(items, prefix, &place);
    for (const struct item *item;
         drop->reply->status == 0 && (item = next_item(items, prefix, &place, &room)) != NULL;
         drop->visited++) {
        /* A key that a split has moved is left to the sweep, which causes no events. */
        const struct map *map = &drop->store->map;
        const bool is_candidate = (item->type & ITEM_TYPE) == drop->schema->key_type &&
                                  !map_is_foreign(map, map->databases, item->key);
        if (drop->visited % 8 == 0) {
            buf_put_u8(&drop->marks, 0);
        }
        if (spend_work(drop->store, is_candidate ? WORK_DOCUMENT : 2 * WORK_KEY, drop->reply) &&
            is_candidate &&
            extract_document(&extraction, &source, drop->schema, item->key) == EXTRACT_DOCUMENT) {
            drop->marks.data[drop->visited / 8] |= (uint8_t)(1U << drop->visited % 8);
        }
    }
    extraction_done(&extraction);
    source_done(&source);
}

static void delete_marked(struct drop *drop, struct slice prefix)
{
    struct map *map = &drop->store->map;
    const struct items *items = &map->databases[0].items;
    struct buf key = {0};
    struct elements_place place;
    struct item room;
    items_seek(items, prefix, &place);
    for (const struct item *item; (item = next_item(items, prefix, &place, &room)) != NULL;
         drop->visited++) {
        CHECK(drop->visited / 8 < drop->marks.size);
        const bool is_marked = (drop->marks.data[drop->visited / 8] >> drop->visited % 8 & 1) != 0;
        if (is_marked) {
            buf_set(&key, item->key);
            map_delete(map, item);
            (void)map_lazy_free_step(map, FREED_NODES); /* Notifications reuse that memory. */
            items_seek(items, buf_slice(&key), &place);
        }
        pause_point(is_marked ? WORK_KEY_DELETED + key.size : PAUSE_COMPARE);
    }
    buf_done(&key);
}

static void run_pass(struct drop *drop, void visit(struct drop *drop, struct slice prefix))
{
    map_select(&drop->store->map, 0);
    drop->visited = 0;
    for (size_t i = 0; i < drop->schema->prefix_count && drop->reply->status == 0; i++) {
        if (!is_redundant(drop->schema, i)) {
            visit(drop, drop->schema->prefixes[i]);
        }
    }
}

bool drop_documents(struct store *store, const struct schema *schema, struct reply *reply)
{
    struct drop drop = {.store = store, .schema = schema, .reply = reply};
    run_pass(&drop, mark_documents);
    run_pass(&drop, delete_marked);
    buf_done(&drop.marks);
    return reply->status == 0;
}

/* ---- with shards ---- */

void search_execute_deletion(struct store *store, struct reader arguments, struct reply *reply)
{
    const uint64_t wanted = deletion_of(slice_of(arguments.at, arguments.left)).version;
    const struct users_version version = shard_users_version(&store->map);
    if (wanted == 0 || wanted != version.complete || wanted != version.newest) {
        reply->status = KV_ERR_CONDITION;
        return;
    }
    if (store->room < PART_HEADER_SIZE) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    struct search_error error = {0};
    struct catalog_entry entry;
    struct schema *schema = catalog_require(&store->map, reader_sized(&arguments), &error, &entry)
                                ? schema_new(entry.definition, &error)
                                : NULL;
    if (schema == NULL || !catalog_may_use(store->user, schema, KEY_READ_WRITE, &error)) {
        reply_put_error(&store->page, error.text);
    } else if (drop_documents(store, schema, reply)) {
        (void)buf_extend(&store->page, PART_HEADER_SIZE);
        search_part_set_header(&(struct search_part){.slots = store->map.shard.slots},
                               &store->page);
    }
    schema_free(schema);
}
