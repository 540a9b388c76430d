#include "state/commands/executor/copies.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "command/command_iterator.h"
#include "state/commands/admin/follow.h"
#include "state/commands/call.h"
#include "state/commands/executor/executor.h"
#include "state/commands/executor/fork_notes.h"

enum {
    LEAF_SIZE = RUN_SIZE_MAX + RUN_SIZE_MAX / 8, /* with its share of the inner nodes */
    FEW_LEAVES = LIMIT(256, 4),                  /* fit into the reserve */
    HELD_FREE_SIZE = 8 * 1024 * 1024,            /* The reserve for replies covers this much. */
    LEAVES_PER_ARGUMENT = 2,                     /* A sorted set has two trees. */
    LEAVES_PER_FILTER_ITEM = 16,                 /* Each of its bits may be in another one. */
};

/* Returns the first key of a write if its value has trees, or NULL. */
static const struct item *find_large(const struct map *map, const struct command *write,
                                     struct item *room)
{
    struct slice key;
    const struct item *item =
        command_first_key(write, &key) ? map_find_stored(map, write->database, key, room) : NULL;
    return item != NULL && item_has_trees(item) ? item : NULL;
}

static bool pops_with_count(const struct command *write)
{
    return write->operation == OPERATION_CALL && command_has_trait(write, POPS_SCATTERED) &&
           reader_count_sized(reader_of(write->arguments)) > 1;
}

uint64_t transaction_copies(const struct map *map, struct slice commands)
{
    const bool has_savepoint = transaction_needs_savepoint(commands, false);
    uint64_t size = 0;
    const struct outside_value *last = NULL;
    struct command_iterator all = command_iterator_of_batch(commands);
    for (struct command one; command_next(&all, &one);) {
        struct item room;
        const bool copies =
            has_savepoint ? operation_is_write(one.operation) : pops_with_count(&one);
        const struct item *item = copies && map != NULL ? find_large(map, &one, &room) : NULL;
        size += copies ? LEAF_SIZE : 0;
        if (item != NULL && item->outside != last) {
            size += item_value_memory(item);
            last = item->outside;
        }
    }
    return size;
}

/* The fork's pauser gives it a refusal if the memory is not free. */
static bool claim(struct store *store, uint64_t leaf_count, uint64_t most, struct reply *reply)
{
    while (leaf_count > FEW_LEAVES && !memory_claim(least(leaf_count * LEAF_SIZE, most))) {
    }
    if (reply_lacks_memory(&store->notes->refusal)) {
        *reply = store->notes->refusal;
        return false;
    }
    return true;
}

/* Whether a streamed reply holds the old value, and the entry may be refused for that. A light
 * transaction has no limits, because it cannot be undone. */
static bool is_held_by_reply(const struct store *store)
{
    return store->drain != NULL && store->budget.replies == REPLIES_STREAMED &&
           store->budget.capacity != 0 && store->work.shared != UINT64_MAX &&
           !follow_is_source(store);
}

/* Estimates what is left of the changed leaves. It does not depend on the shape of the tree. */
static uint64_t held_copies(const struct elements *tree, uint64_t count)
{
    const uint64_t element_size = tree->bytes / tree->count;
    const uint64_t left = tree->count - count;
    return least(count * minus(LEAF_SIZE, element_size),
                 elements_weight(left, left * element_size));
}

bool copies_fit(struct store *store, const struct elements *tree, uint64_t count,
                struct reply *reply)
{
    if (count <= FEW_LEAVES || tree->root == NULL || count == tree->count) {
        return true;
    }
    if (store->notes != NULL) {
        return claim(store, count, tree->memory, reply);
    }
    const uint64_t size = is_held_by_reply(store) ? held_copies(tree, count) : 0;
    return size <= HELD_FREE_SIZE || growth_fits(store, size - HELD_FREE_SIZE, reply);
}

bool call_copies_fit(struct store *store, const struct command *call, struct reply *reply)
{
    struct item room;
    const struct item *item = find_large(&store->map, call, &room);
    const unsigned type = item == NULL ? TYPE_LIST : item->type & ITEM_TYPE;
    if (type == TYPE_LIST || type == TYPE_STREAM) {
        return true; /* Their new elements are adjacent. */
    }
    const uint64_t factor = type == TYPE_BLOOM ? LEAVES_PER_FILTER_ITEM : LEAVES_PER_ARGUMENT;
    return claim(store, factor * reader_count_sized(reader_of(call->arguments)),
                 item_value_memory(item), reply);
}
