#include "store/executor/copies.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/executor.h"
#include "store/executor/fork_notes.h"
#include "store/records/follow.h"

enum {
    LEAF_SIZE = RUN_SIZE_MAX + RUN_SIZE_MAX / 8, /* with its share of the inner nodes */
    FEW_LEAVES = LIMIT(256, 4),                  /* fit into the reserve */
    LEAVES_PER_ARGUMENT = 2,                     /* A sorted set has two trees. */
    LEAVES_PER_BIT_ARGUMENT = 4,                 /* Four arguments of BITFIELD change one block. */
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

/* Returns how many leaves a call may change with the elements that it names. */
static uint64_t named_leaves(const struct item *item, const struct command *call)
{
    const uint64_t count = reader_count_sized(reader_of(call->arguments));
    switch (item->type & ITEM_TYPE) {
    case TYPE_LIST:
    case TYPE_STREAM:
        return 0; /* Their new elements are adjacent. */
    case TYPE_STRING:
        return count * LEAVES_PER_BIT_ARGUMENT;
    case TYPE_BLOOM:
        return count * LEAVES_PER_FILTER_ITEM;
    default:
        return count * LEAVES_PER_ARGUMENT;
    }
}

static bool removes_scattered(const struct command *write)
{
    return write->operation == OPERATION_CALL && command_has_trait(write, REMOVES_SCATTERED) &&
           reader_count_sized(reader_of(write->arguments)) > 1;
}

uint64_t transaction_copies(const struct map *map, struct slice commands)
{
    const bool has_savepoint = transaction_needs_savepoint(commands, false);
    uint64_t size = 0;
    const struct outside_value *copied = NULL;
    struct command_iterator all = command_iterator_of_batch(commands);
    for (struct command one; command_next(&all, &one);) {
        if (has_savepoint ? !operation_is_write(one.operation) : !removes_scattered(&one)) {
            continue;
        }
        size += LEAF_SIZE;
        struct item room;
        const struct item *item =
            one.operation == OPERATION_CALL && map != NULL ? find_large(map, &one, &room) : NULL;
        if (item == NULL || item->outside == copied) {
            continue;
        }
        if (removes_scattered(&one)) {
            size += item_value_memory(item);
            copied = item->outside;
        } else {
            size += least(named_leaves(item, &one) * LEAF_SIZE, item_value_memory(item));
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
 * transaction cannot be undone, so it has unlimited work, and is never refused. */
static bool is_held_by_reply(const struct store *store)
{
    return store->drain != NULL && store->budget.replies == REPLIES_STREAMED &&
           store->budget.capacity != 0 && store->work.shared <= store->budget.work_max &&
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
    const uint64_t scratch = store->budget.scratch;
    return size <= scratch || growth_fits(store, size - scratch, reply);
}

bool call_copies_fit(struct store *store, const struct command *call, struct reply *reply)
{
    struct item room;
    const struct item *item = find_large(&store->map, call, &room);
    return item == NULL || claim(store, named_leaves(item, call), item_value_memory(item), reply);
}
