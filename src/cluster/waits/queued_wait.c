#include "cluster/waits/queued_wait.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/node.h"
#include "cluster/waits/waits.h"
#include "store/commands/call.h"
#include "store/tree/item.h"

#include <stdlib.h>

/* ---- keys ---- */

static uint64_t hash_of(uint8_t database, struct slice key, uint64_t reader_hash)
{
    return hash_bytes_seeded(key.data, key.size, database + reader_hash);
}

/* Clients that wait for a list and clients that wait for a sorted set have entries of their own,
 * even if the key is the same. */
static struct waited_key *find_key(const struct wait_queue *queue, uint8_t database, unsigned type,
                                   struct slice key, uint64_t reader_hash)
{
    struct hash_node *at = hash_table_find(&queue->keys, hash_of(database, key, reader_hash));
    for (; at != NULL; at = hash_node_next(at)) {
        struct waited_key *found = CONTAINER_OF(at, struct waited_key, node);
        if (found->database == database && found->type == type &&
            found->reader_hash == reader_hash &&
            slice_equal(slice_of(found->bytes, found->size), key)) {
            return found;
        }
    }
    return NULL;
}

struct waited_key *waited_key_find(const struct wait_queue *queue, uint8_t database, unsigned type,
                                   struct slice key)
{
    return find_key(queue, database, type, key, 0);
}

bool wait_queue_has_key(const struct wait_queue *queue, uint8_t database, struct slice key)
{
    return waited_key_find(queue, database, TYPE_LIST, key) != NULL ||
           waited_key_find(queue, database, TYPE_SORTED_SET, key) != NULL ||
           waited_key_find(queue, database, TYPE_STREAM, key) != NULL;
}

bool wait_queue_is_written_by(const struct wait_queue *queue, const struct command *command)
{
    struct command_keys keys;
    struct slice key;
    if (!operation_is_write(command->operation)) {
        return false;
    }
    bool has_keys = false;
    for (command_keys_begin(&keys, command); command_keys_next(&keys, &key);) {
        has_keys = true;
        if (wait_queue_has_key(queue, keys.database, key)) {
            return true;
        }
    }
    /* The destination of an option such as STORE is not among the keys. */
    struct reader arguments = reader_of(command->arguments);
    while (command_has(command, ROW_STORES) && arguments.left > 0) {
        if (wait_queue_has_key(queue, command->database, reader_sized(&arguments))) {
            return true;
        }
    }
    return !has_keys; /* FLUSHALL and SWAPDB change all keys. */
}

static struct waited_key *add_key(struct wait_queue *queue, uint8_t database, unsigned type,
                                  struct slice bytes, uint64_t reader_hash)
{
    struct waited_key *key = find_key(queue, database, type, bytes, reader_hash);
    if (key != NULL) {
        return key;
    }
    key = memory_new(1, sizeof *key + bytes.size);
    list_init(&key->children);
    list_init(&key->sibling);
    list_init(&key->waits);
    key->last = &key->waits;
    list_init(&key->ready);
    key->reader_hash = reader_hash;
    key->database = database;
    key->type = (uint8_t)type;
    key->size = (uint32_t)bytes.size;
    memcpy(key->bytes, bytes.data, bytes.size);
    hash_table_insert(&queue->keys, &key->node, hash_of(database, bytes, reader_hash));
    return key;
}

/* Never 0. */
static uint64_t reader_hash_of(const struct queued_wait *wait)
{
    const struct group_reader *reader = &wait->reader;
    const uint64_t seed = reader->min_idle_ms << 1 | (uint64_t)reader->claims;
    return hash_bytes_seeded(reader->group.data, reader->group.size, seed) | 1;
}

static struct waited_key *add_child(struct wait_queue *queue, struct waited_key *stream,
                                    uint64_t reader_hash)
{
    struct waited_key *child = add_key(queue, stream->database, TYPE_STREAM,
                                       slice_of(stream->bytes, stream->size), reader_hash);
    if (child->parent == NULL) {
        child->parent = stream;
        list_push(&stream->children, &child->sibling);
    }
    return child;
}

static void free_key(struct wait_queue *queue, struct waited_key *key)
{
    hash_table_remove(&queue->keys, &key->node);
    list_remove(&key->sibling);
    list_remove(&key->ready);
    buf_done(&key->expected);
    free(key);
}

static void remove_key(struct wait_queue *queue, struct waited_key *key)
{
    struct waited_key *parent = key->parent;
    free_key(queue, key);
    if (parent != NULL && list_empty(&parent->children)) {
        free_key(queue, parent);
    }
}

void waited_key_mark(struct wait_queue *queue, struct waited_key *key, uint64_t cause)
{
    if (list_empty(&key->ready)) {
        list_push(&queue->ready, &key->ready);
        key->cause = NO_CAUSE;
    }
    key->cause = least(key->cause, cause);
    if (cause != NO_CAUSE) {
        key->newest_cause = larger(key->newest_cause, cause);
    }
}

/* ---- waits ---- */

void queued_wait_mark(struct wait_queue *queue, struct queued_wait *wait, uint64_t cause)
{
    for (size_t i = 0; i < wait->key_count; i++) {
        waited_key_mark(queue, wait->keys[i].key, cause);
    }
}

/* ---- the wait that is being served ---- */

void queued_wait_begin(struct wait_queue *queue, struct queued_wait *wait, struct waited_key *key)
{
    wait->is_served = true;
    wait->is_late = false;
    wait->served_key = key;
    wait->takes = wait_order_takes(queue->node, wait);
    wait->cause = key->cause;
    list_remove(&wait->serving);
    list_push(&queue->offered, &wait->serving);
}

void queued_wait_park(struct queued_wait *wait, const struct request *request, struct slice command)
{
    wait->is_parked = true;
    wait->served_key->parked++;
    wait->request = *request;
    buf_clear(&wait->parked);
    buf_append_slice(&wait->parked, command);
}

void queued_wait_unpark(struct queued_wait *wait)
{
    wait->is_parked = false;
    wait->served_key->parked--;
}

void queued_wait_end(struct queued_wait *wait)
{
    if (wait->is_parked) {
        queued_wait_unpark(wait);
        request_fail(&wait->request, KV_ERR_NOT_LEADER, NULL); /* It may be sent again. */
    }
    wait->is_served = false;
    wait->is_late = false;
    wait->served_key = NULL;
    wait->cause = NO_CAUSE;
    list_remove(&wait->serving);
}

void queued_wait_reset(struct wait_queue *queue, struct queued_wait *wait)
{
    const uint64_t cause = wait->cause;
    queued_wait_end(wait);
    queued_wait_mark(queue, wait, cause);
}

static uint64_t lowest_cause(const struct list *serving, uint64_t lowest)
{
    for (const struct list *at = serving->next; at != serving; at = at->next) {
        const struct queued_wait *wait = CONTAINER_OF(at, struct queued_wait, serving);
        lowest = wait->cause < lowest ? wait->cause : lowest;
    }
    return lowest;
}

uint64_t wait_queue_oldest_cause(const struct wait_queue *queue)
{
    return lowest_cause(&queue->offered, lowest_cause(&queue->logged, NO_CAUSE));
}

/* ---- adding and removing ---- */

struct queued_wait *queued_wait_find(const struct wait_queue *queue, uint64_t id)
{
    struct hash_node *node = hash_table_find(&queue->waits, id);
    return node == NULL ? NULL : CONTAINER_OF(node, struct queued_wait, node);
}

void queued_wait_remove(struct wait_queue *queue, struct queued_wait *wait)
{
    const uint64_t cause = wait->cause;
    queued_wait_end(wait);
    for (size_t i = 0; i < wait->key_count; i++) {
        struct waited_key *key = wait->keys[i].key;
        key->last = key->last == &wait->keys[i].link ? &key->waits : key->last;
        list_remove(&wait->keys[i].link);
        key->cursor.at = NULL;
        key->count--;
        (key->parent != NULL ? key->parent : key)->shared -= wait->key_count > 1;
        key->wanted -= wait->count;
        if (list_empty(&key->waits)) {
            remove_key(queue, key);
        } else {
            waited_key_mark(queue, key, cause);
        }
    }
    if (wait->destination != NULL) {
        queue->move_count--;
        if (--wait->destination->count == 0) {
            free_key(queue, wait->destination);
        }
    }
    hash_table_remove(&queue->waits, &wait->node);
    list_remove(&wait->order);
    buf_done(&wait->command);
    buf_done(&wait->parked);
    free(wait);
}

/* Puts the node before the first one that belongs to a shorter wait. New waits belong to the end.
 */
static void insert_before(struct list *node, struct list *next)
{
    node->prev = next->prev;
    node->next = next;
    next->prev->next = node;
    next->prev = node;
}

static uint64_t since_ms(const struct list *link)
{
    return CONTAINER_OF(link, struct key_link, link)->wait->since_ms;
}

/* Puts the link into the key's list, by the time waited. The search begins at the last one: after
 * an election, each server tells all its waits in their order. */
static void link_key(struct key_link *link)
{
    struct list *all = &link->key->waits;
    struct list *next = link->key->last == all ? all : link->key->last->next;
    while (next != all && since_ms(next) <= link->wait->since_ms) {
        next = next->next;
    }
    while (next->prev != all && since_ms(next->prev) > link->wait->since_ms) {
        next = next->prev;
    }
    insert_before(&link->link, next);
    link->key->last = &link->link;
    link->key->count++;
    (link->key->parent != NULL ? link->key->parent : link->key)->shared +=
        link->wait->key_count > 1;
    link->key->wanted += link->wait->count;
}

/* Returns when the client began to wait, on this server's clock. A message that was delayed makes
 * its wait look shorter, so a server's later waits, which have higher ids, never begin earlier. */
static uint64_t begin_ms(const struct kvapp_node *node, uint64_t from,
                         const struct wait_message *message)
{
    const struct list *order = &node->waits->queue.order;
    const uint64_t own_ms = minus(shared_now_ms(&node->shared), message->waited_ms);
    for (const struct list *at = order->prev; at != order; at = at->prev) {
        const struct queued_wait *other = CONTAINER_OF(at, struct queued_wait, order);
        if (other->from == from || other->since_ms <= own_ms) {
            return other->id < message->id ? larger(other->since_ms, own_ms) : own_ms;
        }
    }
    return own_ms;
}

struct queued_wait *queued_wait_new(struct kvapp_node *node, uint64_t from,
                                    const struct wait_message *message)
{
    struct command command;
    struct command_keys keys;
    struct slice key;
    CHECK(command_decode(message->command, &command) == 0);
    const struct command_row *row = call_row(command.number);
    const size_t count = command_waited_keys(&command);
    struct queued_wait *wait = memory_new(1, sizeof *wait + count * sizeof wait->keys[0]);
    wait->id = message->id;
    wait->from = from;
    wait->since_ms = begin_ms(node, from, message);
    wait->count = features_waits()->taken_elements(&command);
    wait->key_count = count;
    wait->cause = NO_CAUSE;
    list_init(&wait->serving);
    buf_append_slice(&wait->command, message->command);
    if (row->waits_for == TYPE_STREAM) {
        wait->reader = features_waits()->group_reader(buf_slice(&wait->command));
    }
    const uint64_t reader_hash = reader_hash_of(wait);
    command_keys_begin(&keys, &command);
    for (struct key_link *link = wait->keys; link < wait->keys + count; link++) {
        CHECK(command_keys_next(&keys, &key));
        list_init(&link->link);
        link->wait = wait;
        link->key = add_key(&node->waits->queue, keys.database, row->waits_for, key, 0);
        if (row->waits_for == TYPE_STREAM) {
            link->key = add_child(&node->waits->queue, link->key, reader_hash);
        }
        link_key(link);
        waited_key_mark(&node->waits->queue, link->key, NO_CAUSE);
    }
    if (command_keys_next(&keys, &key)) {
        wait->destination = add_key(&node->waits->queue, keys.database, TYPE_DESTINATION, key, 0);
        wait->destination->count++;
        node->waits->queue.move_count++;
    }
    list_init(&wait->order);
    list_push(&node->waits->queue.order, &wait->order);
    hash_table_insert(&node->waits->queue.waits, &wait->node, wait->id);
    return wait;
}
