#include "store/kv/breakdown.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "store/values/collection.h"
#include "store/values/value_kind.h"

const char *breakdown_type_name(unsigned type)
{
    if (type < VALUE_TYPES) {
        return value_type_name((enum value_type)type);
    }
    return type == TYPE_ETCD_KEY ? "etcd" : "etcd history";
}

static struct slice head_of(struct slice name, size_t size_max)
{
    return slice_of(name.data, (size_t)least(name.size, size_max));
}

/* Overwrites a group, and reuses the buffer of its name. */
static void set_group(struct key_group *group, const struct key_group *figures, struct slice name)
{
    const struct buf buffer = group->name;
    *group = *figures;
    group->name = buffer;
    buf_clear(&group->name);
    buf_append_slice(&group->name, name);
}

/* Inserts a copy of the group if it is among the `count_max` largest. */
static void rank(struct group_ranking *ranking, size_t count_max, const struct key_group *group,
                 struct slice name)
{
    const bool is_full = ranking->count == count_max;
    if (is_full && group->bytes <= ranking->at[count_max - 1].bytes) {
        return;
    }
    size_t at = is_full ? count_max - 1 : ranking->count++;
    struct key_group inserted = ranking->at[at];
    set_group(&inserted, group, name);
    for (; at > 0 && ranking->at[at - 1].bytes < inserted.bytes; at--) {
        ranking->at[at] = ranking->at[at - 1];
    }
    ranking->at[at] = inserted;
}

/* Closes the groups that do not contain the name. */
static void close_groups(struct breakdown *breakdown, struct slice name)
{
    const size_t common = common_prefix_size(buf_slice(&breakdown->last_name), name);
    for (; breakdown->depth > 0; breakdown->depth--) {
        struct breakdown_level *level = &breakdown->levels[breakdown->depth - 1];
        const struct key_group *open = &level->open;
        if (open->name.size <= common && (!open->is_key || name.size == open->name.size)) {
            return;
        }
        if (level->first.bytes == 0) {
            set_group(&level->first, open, buf_slice(&open->name));
        } else {
            rank(&level->ranking, RANKED_GROUPS_MAX, open, buf_slice(&open->name));
        }
    }
}

/* Opens the remaining groups of the name. */
static void open_groups(struct breakdown *breakdown, struct slice name)
{
    const struct slice head = head_of(name, GROUP_NAME_SIZE_MAX);
    const struct key_group *parent =
        breakdown->depth == 0 ? &breakdown->total : &breakdown->levels[breakdown->depth - 1].open;
    while (breakdown->depth < BREAKDOWN_LEVELS && !parent->is_key &&
           parent->name.size < GROUP_NAME_SIZE_MAX) {
        size_t size = parent->name.size;
        bool is_prefix = false;
        while (size < head.size && !is_prefix) {
            const uint8_t byte = head.data[size++];
            is_prefix = byte == ':' || byte == '/' || size == GROUP_NAME_SIZE_MAX;
        }
        struct key_group *open = &breakdown->levels[breakdown->depth++].open;
        set_group(open, &(struct key_group){.is_key = !is_prefix}, head_of(name, size));
        parent = open;
    }
    buf_clear(&breakdown->last_name);
    buf_append_slice(&breakdown->last_name, head);
}

static void add_to(struct key_group *group, const struct key_memory *key)
{
    group->keys += key->type != TYPE_ETCD_HISTORY;
    group->bytes += key->bytes + key->history_bytes;
    group->type_bytes[key->type] += key->bytes;
    group->type_bytes[TYPE_ETCD_HISTORY] += key->history_bytes;
}

void breakdown_add(struct breakdown *breakdown, const struct key_memory *key)
{
    close_groups(breakdown, key->name);
    open_groups(breakdown, key->name);
    add_to(&breakdown->total, key);
    for (size_t i = 0; i < breakdown->depth; i++) {
        add_to(&breakdown->levels[i].open, key);
    }
    if (key->type != TYPE_ETCD_HISTORY) {
        const struct key_group one = {.is_key = true, .type = key->type, .bytes = key->value_size};
        breakdown->type_keys[key->type]++;
        rank(&breakdown->largest_keys, LARGEST_KEYS_MAX, &one,
             head_of(key->name, SHORT_KEY_SIZE_MAX));
    }
}

size_t breakdown_split_size(const struct breakdown *breakdown, struct slice name)
{
    const size_t common = common_prefix_size(buf_slice(&breakdown->last_name), name);
    return common < name.size && common < GROUP_NAME_SIZE_MAX ? common + 1 : 0;
}

size_t breakdown_groups(const struct breakdown *breakdown, size_t level,
                        const struct key_group *ret_groups[LEVEL_GROUPS_MAX])
{
    const struct breakdown_level *groups = &breakdown->levels[level];
    size_t count = 0;
    if (groups->first.bytes > 0) {
        ret_groups[count++] = &groups->first;
    }
    for (size_t i = 0; i < groups->ranking.count; i++) {
        ret_groups[count++] = &groups->ranking.at[i];
    }
    if (level < breakdown->depth) {
        ret_groups[count++] = &groups->open;
    }
    return count;
}

static void ranking_done(struct group_ranking *ranking)
{
    for (size_t i = 0; i < ranking->count; i++) {
        buf_done(&ranking->at[i].name);
    }
}

void breakdown_done(struct breakdown *breakdown)
{
    ranking_done(&breakdown->largest_keys);
    for (size_t i = 0; i < BREAKDOWN_LEVELS; i++) {
        buf_done(&breakdown->levels[i].first.name);
        ranking_done(&breakdown->levels[i].ranking);
        buf_done(&breakdown->levels[i].open.name);
    }
    buf_done(&breakdown->last_name);
}
