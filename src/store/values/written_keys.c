/* The consumers of the journal that only need to know which keys were written. */
#include "store/values/map.h"
#include "store/values/value_kind.h"

static bool is_of_all_keys(const struct map_write *write)
{
    return write->kind == MAP_CLEARED || write->kind == MAP_SWAPPED;
}

/* Allocating may pause, and readers must not find half a record. So it grows the section once. */
static uint8_t *put_key(struct buf *section, size_t prefix_size, struct slice key)
{
    uint8_t *at = buf_extend(section, prefix_size + sizeof(uint32_t) + key.size);
    put_u32(at + prefix_size, (uint32_t)key.size);
    if (key.size > 0) {
        memcpy(at + prefix_size + sizeof(uint32_t), key.data, key.size);
    }
    return at;
}

void written_for_tracking(struct map *map, const struct map_write *write, struct buf *section)
{
    if (map_is_for_clients(map)) {
        *put_key(section, 1, write->key) = is_of_all_keys(write) ? WRITTEN_ALL : map_selected(map);
    }
}

/* Also notes that a stream is gone, because clients of XREADGROUP then get an error. */
void written_streams(struct map *map, const struct map_write *write, struct buf *section)
{
    if (is_of_all_keys(write) || write->replaces_stream ||
        (write->type & ITEM_TYPE) == TYPE_STREAM) {
        written_for_tracking(map, write, section);
    }
}

void written_elements(struct map *map, const struct map_write *write, struct buf *section)
{
    if (write->kind != MAP_DELETED && value_kind(write->type)->shape.is_awaited) {
        written_for_tracking(map, write, section);
    } else {
        written_streams(map, write, section);
    }
}

/* Indexes cover only database 0, so a record has only the key. After a gap, they are built again.
 */
void written_for_indexes(struct map *map, const struct map_write *write, struct buf *section)
{
    const bool is_first = map_selected(map) == 0;
    if (write->kind == MAP_SWAPPED ? is_first == (write->other_database == 0) : !is_first) {
        return;
    }
    if (is_of_all_keys(write)) {
        journal_set_gap(&map->journal, JOURNAL_INDEXES, true);
    } else {
        (void)put_key(section, 0, write->key);
    }
}

void written_nothing(struct map *map, const struct map_write *write, struct buf *section)
{
    (void)map;
    (void)write;
    (void)section;
}
