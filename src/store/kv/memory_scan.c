#include "store/kv/memory_scan.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/kv/etcd_databases.h"
#include "store/values/map.h"
#include "store/values/string_value.h"
#include "store/values/value_kind.h"

#include <stdlib.h>

enum {
    STEP_WORK = 256, /* A short key is one unit. */
    KEY_BYTES_PER_WORK = 64,
    FILTER_WORK = 3,
    SEEK_WORK = 8,

    /* Bytes in a leaf, besides the key and the value: store/tree/item_record.h. */
    RECORD_SIZE = 7,
    RECORD_FIELD_SIZE = 8,
};

enum tree { CURRENT, HISTORY };

/* ---- sizes ---- */

static uint64_t memory_of(const struct item *item)
{
    const bool is_outside = item->outside != NULL;
    const uint64_t fields =
        (uint64_t)(item->facts.version != 1) + (item->facts.expires_ms != 0) + is_outside;
    const uint64_t in_leaf = RECORD_SIZE + fields * RECORD_FIELD_SIZE + item->key.size +
                             (is_outside ? 0 : item->value.size);
    return elements_weight(1, in_leaf) + (is_outside ? item_value_memory(item) : 0);
}

/* ---- cursors, which last for one step ---- */

struct cursor {
    const struct items *items;
    struct elements_place place;
    const struct item *item; /* NULL: no more keys have the prefix */
    struct slice key;
    struct item room;
};

struct step {
    struct memory_scan *scan;
    const struct map *map;
    int64_t compacted;
    uint64_t work;
    struct cursor cursors[SCAN_TREES];
    struct key_room history_key;
};

static bool has_history(unsigned keyspace)
{
    return keyspace == KEYSPACE_ETCD && features_databases() != NULL;
}

static const struct items *items_of(const struct map *map, unsigned keyspace, enum tree tree)
{
    const unsigned current = keyspace == KEYSPACE_ETCD ? ETCD_KEYS_DATABASE : keyspace;
    return map_items(map, tree == HISTORY ? ETCD_HISTORY_DATABASE : current);
}

/* Returns the position in the tree at which the records of a key begin. */
static struct slice position_of(enum tree tree, struct slice key, struct key_room *room)
{
    return tree == HISTORY ? features_databases()->history_position(key, room) : key;
}

static void advance(struct step *step, enum tree tree)
{
    struct cursor *cursor = &step->cursors[tree];
    cursor->item = items_next(cursor->items, &cursor->place, &cursor->room);
    if (cursor->item == NULL) {
        return;
    }
    cursor->key = tree == HISTORY
                      ? features_databases()->history_key(cursor->item->key, &step->history_key)
                      : cursor->item->key;
    if (!slice_has_prefix(cursor->key, buf_slice(&step->scan->prefix))) {
        cursor->item = NULL;
    }
}

static void seek(struct step *step, enum tree tree, struct slice position)
{
    items_seek(step->cursors[tree].items, position, &step->cursors[tree].place);
    advance(step, tree);
}

static void skip_to(struct step *step, struct slice bound)
{
    struct key_room room;
    for (enum tree tree = CURRENT; tree <= HISTORY; tree++) {
        const struct cursor *cursor = &step->cursors[tree];
        if (cursor->item != NULL && slice_compare(cursor->key, bound) < 0) {
            seek(step, tree, position_of(tree, bound, &room));
        }
    }
    step->work += SEEK_WORK;
}

/* ---- the scan ---- */

/* Adds a record to the breakdown. Returns false if the scan ends before it. */
static bool count(struct step *step, const struct cursor *cursor, unsigned type)
{
    struct memory_scan *scan = step->scan;
    struct key_memory key = {
        .name =
            slice_of(cursor->key.data + scan->prefix.size, cursor->key.size - scan->prefix.size),
        .type = type,
    };
    if (scan->counted >= scan->counted_max) {
        const size_t size = breakdown_split_size(&scan->breakdown, key.name);
        if (size > 0) {
            buf_append(&scan->next, key.name.data, size);
            return false;
        }
    }
    const struct item *item = cursor->item;
    key.bytes = memory_of(item);
    if (scan->keyspace == KEYSPACE_ETCD) {
        features_databases()->measure(item, cursor->key, step->compacted, &key);
    } else {
        key.value_size =
            item_is_string(item) ? string_value_of(item).size : item_value_memory(item);
    }
    breakdown_add(&scan->breakdown, &key);
    scan->counted++;
    return true;
}

/* Visits the next record of a tree. Returns false if the scan ends there. */
static bool visit(struct step *step, enum tree tree)
{
    struct memory_scan *scan = step->scan;
    const struct cursor *cursor = &step->cursors[tree];
    const unsigned etcd_type = tree == HISTORY ? TYPE_ETCD_HISTORY : TYPE_ETCD_KEY;
    const unsigned type =
        scan->keyspace == KEYSPACE_ETCD ? etcd_type : (unsigned)(cursor->item->type & ITEM_TYPE);
    struct slice bound = {0};
    enum scan_verdict verdict = SCAN_COUNT;
    step->work += 1 + cursor->key.size / KEY_BYTES_PER_WORK;
    if (scan->filter != NULL) {
        verdict = scan->filter(scan->context, cursor->key, type, &bound);
        step->work += FILTER_WORK;
    }
    const bool counts =
        verdict == SCAN_COUNT &&
        !map_is_expired_in(step->map, scan->keyspace == 0 ? step->map->databases : NULL,
                           cursor->item);
    if (verdict == SCAN_STOP || (counts && !count(step, cursor, type))) {
        return false;
    }
    scan->visited++;
    advance(step, tree);
    if (bound.size > 0) {
        skip_to(step, bound);
    }
    return true;
}

bool memory_scan_step(struct memory_scan *scan, const struct map *map)
{
    struct step step = {.scan = scan, .map = map};
    const struct cursor *current = &step.cursors[CURRENT];
    const struct cursor *history = &step.cursors[HISTORY];
    step.compacted = has_history(scan->keyspace) ? features_databases()->compacted(map) : 0;
    for (enum tree tree = CURRENT; tree <= HISTORY; tree++) {
        step.cursors[tree].items = items_of(map, scan->keyspace, tree);
        if (!scan->is_over[tree]) {
            seek(&step, tree, buf_slice(&scan->positions[tree]));
        }
    }
    bool continues = true;
    while (continues && step.work < STEP_WORK && (current->item != NULL || history->item != NULL)) {
        const bool is_current =
            history->item == NULL ||
            (current->item != NULL && slice_compare(current->key, history->key) <= 0);
        continues = visit(&step, is_current ? CURRENT : HISTORY);
    }
    for (enum tree tree = CURRENT; tree <= HISTORY; tree++) {
        const struct item *item = continues ? step.cursors[tree].item : NULL;
        scan->is_over[tree] = item == NULL;
        buf_clear(&scan->positions[tree]);
        if (item != NULL) {
            buf_append_slice(&scan->positions[tree], item->key);
        }
    }
    return scan->is_over[CURRENT] && scan->is_over[HISTORY];
}

struct memory_scan *memory_scan_new(unsigned keyspace, struct slice prefix, struct slice from)
{
    struct memory_scan *scan = memory_new(1, sizeof *scan);
    struct buf *first = &scan->positions[CURRENT];
    struct key_room room;
    scan->keyspace = keyspace;
    scan->counted_max = UINT64_MAX;
    scan->is_over[HISTORY] = !has_history(keyspace);
    buf_append_slice(&scan->prefix, prefix);
    buf_append_slice(first, prefix);
    buf_append_slice(first, from);
    if (has_history(keyspace)) {
        buf_append_slice(&scan->positions[HISTORY], position_of(HISTORY, buf_slice(first), &room));
    }
    return scan;
}

void memory_scan_free(struct memory_scan *scan)
{
    if (scan != NULL) {
        breakdown_done(&scan->breakdown);
        buf_done(&scan->next);
        buf_done(&scan->prefix);
        buf_done(&scan->positions[CURRENT]);
        buf_done(&scan->positions[HISTORY]);
        free(scan);
    }
}

uint64_t memory_scan_count(const struct map *map, unsigned keyspace, struct slice first,
                           struct slice end)
{
    const enum tree last = has_history(keyspace) ? HISTORY : CURRENT;
    struct key_room room;
    uint64_t sum = 0;
    for (enum tree tree = CURRENT; tree <= last; tree++) {
        const struct items *items = items_of(map, keyspace, tree);
        sum +=
            end.size == 0 ? items_count(items) : items_rank(items, position_of(tree, end, &room));
        sum -= items_rank(items, position_of(tree, first, &room));
    }
    return sum;
}

/* ---- the breakdown ---- */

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
    buf_set(&group->name, name);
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
    buf_set(&breakdown->last_name, head);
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
