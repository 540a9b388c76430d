#include "etcd/watch/range_index.h"

#include "base/hash.h"
#include "base/memory.h"
#include "etcd/state/request.h"

#include <stdlib.h>

/* The ranges whose prefixes have the same size and hash. */
struct range_group {
    struct hash_node node;
    struct list link;
    size_t prefix_size;
    struct list ranges;
};

static bool is_endless(struct slice end)
{
    return end.size == 1 && end.data[0] == 0;
}

static size_t prefix_size(const struct indexed_range *range)
{
    const struct slice key = range->key;
    const struct slice end = range->end;
    size_t size = end.size == 0 ? key.size : is_endless(end) ? 0 : common_prefix_size(key, end);
    if (size < key.size && size + 1 == end.size && key.data[size] + 1 == end.data[size]) {
        size++; /* Every key from "a/" up to "a0" begins with "a/". */
    }
    return size < INDEXED_PREFIX_MAX ? size : INDEXED_PREFIX_MAX;
}

static struct range_group *find(const struct range_index *index, size_t size, uint64_t hash)
{
    for (struct hash_node *node = hash_table_find(&index->groups, hash); node != NULL;
         node = hash_node_next(node)) {
        struct range_group *group = CONTAINER_OF(node, struct range_group, node);
        if (group->prefix_size == size) {
            return group;
        }
    }
    return NULL;
}

void range_index_init(struct range_index *index)
{
    *index = (struct range_index){0};
    list_init(&index->all);
}

void range_index_done(struct range_index *index)
{
    CHECK(index->groups.count == 0);
    hash_table_done(&index->groups);
}

void range_index_add(struct range_index *index, struct indexed_range *range)
{
    const size_t size = prefix_size(range);
    const uint64_t hash = hash_bytes(range->key.data, size);
    struct range_group *group = find(index, size, hash);
    if (group == NULL) {
        group = memory_new(1, sizeof *group);
        group->prefix_size = size;
        list_init(&group->ranges);
        list_push_new(&index->all, &group->link);
        hash_table_insert(&index->groups, &group->node, hash);
        index->group_counts[size]++;
    }
    range->group = group;
    list_push_new(&group->ranges, &range->link);
}

void range_index_remove(struct range_index *index, struct indexed_range *range)
{
    struct range_group *group = range->group;
    if (group == NULL) {
        return;
    }
    range->group = NULL;
    list_remove(&range->link);
    if (list_empty(&group->ranges)) {
        hash_table_remove(&index->groups, &group->node);
        index->group_counts[group->prefix_size]--;
        list_remove(&group->link);
        free(group);
    }
}

size_t range_index_tell(const struct range_index *index, struct slice key, int64_t revision)
{
    size_t count = 0;
    for (size_t size = 0; size <= key.size && size <= INDEXED_PREFIX_MAX; size++) {
        const struct range_group *group =
            index->group_counts[size] == 0 ? NULL : find(index, size, hash_bytes(key.data, size));
        if (group == NULL) {
            continue;
        }
        LIST_EACH (struct indexed_range, range, &group->ranges, link) {
            if (etcd_range_has(range->key, range->end, key)) {
                range->on_change(range, revision, revision);
            }
            count++;
        }
    }
    return count;
}

void range_index_tell_all(const struct range_index *index, int64_t first, int64_t last)
{
    LIST_EACH (const struct range_group, group, &index->all, link) {
        LIST_EACH (struct indexed_range, range, &group->ranges, link) {
            range->on_change(range, first, last);
        }
    }
}
