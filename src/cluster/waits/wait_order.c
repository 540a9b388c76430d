/*
 * Orders the waits of different keys. Redis serves all blocked clients before it runs another
 * command: key by key as they became ready, and each key's clients in order of arrival. Here a pop
 * takes a round trip, so the leader offers many elements at once, and holds an offer back only if
 * that could change who gets what:
 *
 *   - A client named another ready key first. That key is served first.
 *   - A move such as BLMOVE fills a key for which clients wait, or shares its destination with a
 *     move from another key. The later key is *deferred* until the earlier commands are applied.
 *   - A consumer reads several streams, and it is not known yet whether the stream that was written
 *     first has entries left for it. Its other streams are deferred.
 *
 * Only waits with the same cause hold each other back, since the writes of different entries are
 * concurrent. So a busy queue never starves another.
 */
#include "cluster/waits/queued_wait.h"
#include "store/commands/store.h"
#include "store/tree/item.h"

/* While moves wait, one entry has at most this many offers in flight, which bounds the search. */
enum { RIVALS_MAX = 256 };

static struct slice bytes_of(const struct waited_key *key)
{
    return slice_of(key->bytes, key->size);
}

uint64_t wait_element_count(struct store *store, uint8_t database, struct slice key, unsigned type,
                            bool *ret_is_other)
{
    map_select(&store->map, database);
    struct item room;
    const struct item *item = map_find(&store->map, key, &room);
    *ret_is_other = item != NULL && (item->type & ITEM_TYPE) != type;
    if (item == NULL || *ret_is_other) {
        return 0;
    }
    const struct collection collection = collection_of_item(item, map_expiry_time(&store->map));
    return elements_count(&collection.elements);
}

bool wait_has_type(struct store *store, uint8_t database, struct slice key, unsigned type)
{
    map_select(&store->map, database);
    struct item room;
    const struct item *item = map_find(&store->map, key, &room);
    return item != NULL && (item->type & ITEM_TYPE) == type;
}

uint64_t waited_key_count(struct kvapp_node *node, struct waited_key *key)
{
    bool is_other = false;
    const uint64_t count = wait_element_count(kv_store(node_kv(node)), key->database, bytes_of(key),
                                              key->type, &is_other);
    return is_other ? 0 : count + waited_key_expect(node, key);
}

uint64_t wait_order_takes(struct kvapp_node *node, const struct queued_wait *wait)
{
    const struct waited_key *to = wait->destination;
    bool is_other = false;
    if (to == NULL) {
        return wait->count;
    }
    (void)wait_element_count(kv_store(node_kv(node)), to->database, bytes_of(to), TYPE_LIST,
                             &is_other);
    return is_other || slice_equal(bytes_of(to), bytes_of(wait->keys[0].key)) ? 0 : 1;
}

struct waited_key *wait_order_preferred(struct kvapp_node *node, const struct key_link *link)
{
    for (const struct key_link *at = link->wait->keys; at != link; at++) {
        if (!list_empty(&at->key->ready) && waited_key_count(node, at->key) > 0) {
            return at->key;
        }
    }
    return NULL;
}

/* Whether the wait moves its element to a key for which clients wait. */
static bool feeds(const struct wait_queue *queue, const struct queued_wait *wait)
{
    const struct waited_key *to = wait->destination;
    return to != NULL && waited_key_find(queue, to->database, TYPE_LIST, bytes_of(to)) != NULL;
}

static bool depends_on(const struct wait_queue *queue, const struct key_link *link,
                       const struct queued_wait *earlier)
{
    const struct queued_wait *wait = link->wait;
    if (earlier->served_key == link->key) {
        /* Parking keeps the order of one key, but the move may fill a key of higher priority. */
        return link != wait->keys && feeds(queue, earlier);
    }
    return (wait->destination != NULL && wait->destination == earlier->destination) ||
           feeds(queue, earlier) || feeds(queue, wait);
}

bool wait_order_follows_move(const struct wait_queue *queue, const struct key_link *link)
{
    const uint64_t cause = link->key->cause;
    if (queue->move_count == 0 || cause == NO_CAUSE) {
        return false;
    }
    if (cause == queue->deferred_cause) {
        return true;
    }
    const struct list *const lists[] = {&queue->offered, &queue->logged};
    size_t rivals = 0;
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        for (const struct list *at = lists[i]->next; at != lists[i]; at = at->next) {
            const struct queued_wait *other = CONTAINER_OF(at, struct queued_wait, serving);
            if (other->cause == cause &&
                (++rivals == RIVALS_MAX || depends_on(queue, link, other))) {
                return true;
            }
        }
    }
    return false;
}

bool wait_order_follows_stream(const struct key_link *link)
{
    for (size_t i = 0; i < link->wait->key_count; i++) {
        const struct waited_key *other = link->wait->keys[i].key;
        if (other->is_deferred && other->cause == link->key->cause) {
            return true;
        }
    }
    return false;
}
