/*
 * Lets the leader offer an element as soon as the write that adds it is in the log. The offer then
 * travels with the append, so the waiting client saves a round trip:
 *
 *     LPUSH is staged ─► append ─────────────────► committed, applied
 *            └─► offer ─► BRPOP is staged ─► append ─► committed, applied ─► reply
 *
 * An expected element is only a guess, and safety does not depend on it. The client's server still
 * sends an ordinary write, which follows the push in the log. If the push fails or is truncated,
 * that write finds nothing, and the client keeps waiting.
 *
 * An entry is *opaque* if it may change a waited key in any other way, or change a user. Until it
 * is applied, the elements of later writes are not expected, and are offered only once those writes
 * are applied. Thus no client is sent to a key that is about to be deleted, or for which it is
 * about to lose permission. A wrong guess could also send a client with several keys to the wrong
 * one, so only unconditional pushes are expected for such clients: ZADD and XADD do not tell what
 * they will add.
 *
 * The cost is that a client is already popping while the push waits for a quorum. If that takes
 * seconds, the client gets an unknown outcome, like the producer.
 */
#include "base/amounts.h"
#include "cluster/node.h"
#include "cluster/waits/queued_wait.h"
#include "cluster/waits/waits.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/tree/item.h"

/* A record in waited_key.expected. They are in the order of the log. */
struct expected_write {
    uint64_t index;
    uint64_t count; /* of elements */
};

/* Drops the writes that are applied. Returns the index of the oldest other one; 0: there is none.
 */
static uint64_t drop_applied(const struct kvapp_node *node, struct waited_key *key)
{
    const struct expected_write *writes = (const void *)key->expected.data;
    const size_t count = key->expected.size / sizeof *writes;
    size_t dropped = 0;
    while (dropped < count && writes[dropped].index <= kv_applied_index(node_kv(node))) {
        key->expected_count -= writes[dropped++].count;
    }
    const uint64_t oldest = dropped < count ? writes[dropped].index : 0;
    if (dropped > 0) {
        buf_consume(&key->expected, dropped * sizeof *writes);
    }
    return oldest;
}

uint64_t waited_key_expect(const struct kvapp_node *node, struct waited_key *key)
{
    struct waited_key *owner = key->parent != NULL ? key->parent : key;
    const uint64_t oldest = drop_applied(node, owner);
    if (oldest != 0) {
        key->cause = least(key->cause, oldest);
    }
    return owner->expected_count;
}

/* ---- staged writes ---- */

/* Returns the waited key to which the write adds elements, and sets their number; or NULL. */
static struct waited_key *filled_key(const struct wait_queue *queue, const struct command *command,
                                     uint64_t *ret_count)
{
    struct command_keys keys;
    struct slice bytes;
    unsigned type;
    *ret_count = features_waits()->added_elements(command, &type);
    if (*ret_count == 0) {
        return NULL;
    }
    command_keys_begin(&keys, command);
    CHECK(command_keys_next(&keys, &bytes));
    return waited_key_find(queue, keys.database, type, bytes);
}

/* Whether the write may change the type of a destination, which decides whether a move fails. */
static bool retypes_destination(const struct wait_queue *queue, const struct command *command)
{
    struct command_keys keys;
    struct slice key;
    for (command_keys_begin(&keys, command); command_keys_next(&keys, &key);) {
        if (waited_key_find(queue, keys.database, TYPE_DESTINATION, key) != NULL) {
            return !command_is_call(command->operation) ||
                   strcmp(call_row(command->number)->group, "list") != 0;
        }
    }
    return command_has(command, ROW_STORES);
}

/* `is_guarded`: the entry may skip the command. */
static bool is_opaque(const struct wait_queue *queue, const struct command *command,
                      bool is_guarded)
{
    uint64_t count;
    if (!operation_is_write(command->operation) || operation_is_guard(command->operation) ||
        operation_is_purge(command->operation)) {
        return false;
    }
    if (command_has(command, ROW_CHANGES_USERS) || operation_has(command->operation, RUNS_UPLOAD) ||
        (queue->move_count > 0 && retypes_destination(queue, command))) {
        return true;
    }
    const struct waited_key *key = filled_key(queue, command, &count);
    if (key != NULL) {
        return key->shared > 0 && (key->type != TYPE_LIST || is_guarded);
    }
    /* The pops of waiting clients are accounted for in the queue. */
    const bool is_wait = command_has(command, ROW_BLOCKING) && command->last != 0;
    return count == 0 && !is_wait && wait_queue_is_written_by(queue, command);
}

static void expect(struct kvapp_node *node, uint64_t index, const struct command *command)
{
    struct wait_queue *queue = &node->waits->queue;
    struct expected_write write = {.index = index};
    struct waited_key *key = filled_key(queue, command, &write.count);
    if (key == NULL) {
        return;
    }
    (void)drop_applied(node, key);
    buf_append(&key->expected, &write, sizeof write);
    key->expected_count += write.count;
    queue->has_expected = true;
    if (list_empty(&key->children)) {
        waited_key_mark(queue, key, index);
    }
    for (struct list *at = key->children.next; at != &key->children; at = at->next) {
        waited_key_mark(queue, CONTAINER_OF(at, struct waited_key, sibling), index);
    }
}

static bool has_opaque(const struct wait_queue *queue, const struct command *entry)
{
    struct command_iterator commands = command_iterator_of(entry);
    bool is_guarded = false;
    for (struct command command; command_next(&commands, &command);) {
        is_guarded = is_guarded || operation_is_guard(command.operation);
        if (is_opaque(queue, &command, is_guarded)) {
            return true;
        }
    }
    return false;
}

void wait_queue_staged(struct kvapp_node *node, uint64_t index, struct slice command)
{
    struct wait_queue *queue = &node->waits->queue;
    struct command entry;
    /* While no client waits, writes are not even decoded. */
    if (!queue->notes_written || command_decode(command, &entry) != 0 ||
        has_opaque(queue, &entry)) {
        queue->opaque_index = index;
        return;
    }
    if (queue->opaque_index > kv_applied_index(node_kv(node))) {
        return;
    }
    struct command_iterator commands = command_iterator_of(&entry);
    for (struct command one; command_next(&commands, &one);) {
        expect(node, index, &one);
    }
}
