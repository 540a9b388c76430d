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
