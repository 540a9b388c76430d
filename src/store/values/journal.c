/*
 * Reasons for the design that journal.h describes:
 *
 * Each consumer has its own section, because they read at different times: subscribers after each
 * entry, blocked clients once a turn, and indexes whenever they get a slice. With one list, the
 * slowest reader would keep the records of all others alive, and each reader would have to skip
 * those that it does not need.
 */
#include "store/values/journal.h"

#include "base/amounts.h"
#include "store/values/map.h"
#include "store/values/value_kind.h"

STATIC_CHECK(JOURNAL_SECTIONS <= 32, "a mask has a bit for each section");

void journal_note(struct map *map, const struct map_write *write)
{
    struct journal *journal = &map->journal;
    /* For subscribers and the change stream, a key that has moved still exists. */
    const bool is_swept = map->shard.has_foreign_keys && write->kind == MAP_DELETED &&
                          map_is_foreign(map, map->database, write->key);
#define SECTION_CALL(name, on_write, flags)                                                        \
    if (((flags) & BY_SETTINGS) != 0 ? !is_swept : journal_notes(journal, name)) {                 \
        on_write(map, write, &journal->sections[name]);                                            \
    }
    JOURNAL_TABLE(SECTION_CALL)
}

static uint32_t with_bit(uint32_t mask, enum journal_section section, bool is_set)
{
    return (mask & ~(UINT32_C(1) << section)) | (uint32_t)is_set << section;
}

void journal_switch(struct journal *journal, enum journal_section section, bool is_on)
{
    journal->noted = with_bit(journal->noted, section, is_on);
}

void journal_set_gap(struct journal *journal, enum journal_section section, bool has_gap)
{
    journal->gaps = with_bit(journal->gaps, section, has_gap);
}

void journal_done(struct journal *journal)
{
    for (size_t i = 0; i < JOURNAL_SECTIONS; i++) {
        buf_done(&journal->sections[i]);
    }
}

void journal_roll_back(struct journal *journal, const struct journal_mark *mark)
{
    for (size_t i = 0; i < JOURNAL_SECTIONS; i++) {
        journal->sections[i].size = least(journal->sections[i].size, mark->sizes[i]);
    }
}

/* ---- adoption ---- */

void journal_export(const struct journal *journal, uint32_t sections,
                    const struct journal_mark *mark, struct buf *out)
{
    for (size_t i = 0; i < JOURNAL_SECTIONS; i++) {
        if (journal_mask_has(sections, i)) {
            const struct buf *section = &journal->sections[i];
            const size_t size = minus(section->size, mark->sizes[i]);
            buf_put_sized(out, slice_of(size == 0 ? NULL : section->data + mark->sizes[i], size));
        }
    }
}

void journal_import(struct journal *journal, uint32_t sections, struct reader *exported)
{
    const uint32_t wanted = journal->noted | journal_sections_with(BY_SETTINGS);
    for (size_t i = 0; i < JOURNAL_SECTIONS; i++) {
        if (journal_mask_has(sections, i)) {
            const struct slice records = reader_sized(exported);
            if (records.size > 0 && journal_mask_has(wanted, i)) {
                buf_append_slice(&journal->sections[i], records);
            }
        }
    }
}

struct slice journal_exported(struct slice exported, uint32_t sections,
                              enum journal_section section)
{
    struct reader reader = reader_of(exported);
    for (size_t i = 0; i < section; i++) {
        if (journal_mask_has(sections, i)) {
            (void)reader_sized(&reader);
        }
    }
    return reader_sized(&reader);
}

/* ---- written keys ---- */

/* The consumers of the journal that only need to know which keys were written. */

static bool is_of_all_keys(const struct map_write *write)
{
    return write->kind == MAP_CLEARED || write->kind == MAP_SWAPPED;
}

/* Allocating may pause, and readers must not find half a record. So it grows the section once. */
static uint8_t *put_key(struct buf *section, size_t prefix_size, struct slice key)
{
    uint8_t *at = buf_extend(section, prefix_size + sizeof(uint32_t) + key.size);
    put_u32(at + prefix_size, (uint32_t)key.size);
    slice_copy(at + prefix_size + sizeof(uint32_t), key);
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

void written_nothing(struct map *, const struct map_write *, struct buf *)
{
}
