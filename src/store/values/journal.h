/*
 * The journal records what writes have done, for everybody who has to know. The map reports each
 * write once, and each consumer that is switched on adds its own records to its section:
 *
 *     a write ─► journal_note ─► on_write of each consumer ─► its section ─► its reader
 *
 * Savepoints (savepoint.h) and forks (store/kv/fork_result.h) treat all sections alike. So a
 * new consumer needs only an on_write function and a row of JOURNAL_TABLE.
 */
#ifndef STORE_VALUES_JOURNAL_H
#define STORE_VALUES_JOURNAL_H

#include "base/bytes.h"

struct map;

enum section_flag {
    /* Its records describe the last entry. Without this flag, they stay until they are taken. */
    PER_ENTRY = 1,
    IS_HINT = 2,     /* Needless records do no harm. */
    BY_SETTINGS = 4, /* The replicated settings switch it on, so on_write has to check them. */
};

/* clang-format off */
#define JOURNAL_TABLE(SECTION) \
    /* keyspace notifications: events.h */ \
    SECTION(JOURNAL_EVENTS, events_on_write, PER_ENTRY | BY_SETTINGS) \
    /* the next entries of the change stream: changes.h */ \
    SECTION(JOURNAL_CHANGES, changes_on_write, BY_SETTINGS) \
    /* commands for Redis replicas, which types/effects adds at the end of an entry */ \
    SECTION(JOURNAL_EFFECTS, written_nothing, PER_ENTRY) \
    /* the keys for client-side caches, blocked clients and indexes */ \
    SECTION(JOURNAL_TRACKING, written_for_tracking, PER_ENTRY) \
    SECTION(JOURNAL_ELEMENTS, written_elements, IS_HINT) \
    SECTION(JOURNAL_STREAMS, written_streams, IS_HINT) \
    SECTION(JOURNAL_INDEXES, written_for_indexes, IS_HINT) \
    /* a fork's uses of keys, for eviction: usage.h */ \
    SECTION(JOURNAL_USES, usage_on_write, IS_HINT)
/* clang-format on */

#define SECTION_NAME(name, on_write, flags) name,
enum journal_section { JOURNAL_TABLE(SECTION_NAME) JOURNAL_SECTIONS };

enum map_change {
    MAP_PUT,     /* The key's whole value was written. */
    MAP_UPDATED, /* Elements of its collection have changed. */
    MAP_DELETED,
    MAP_CLEARED, /* This and the next one concern all keys of the database. */
    MAP_SWAPPED,
};

/* A write to the selected database. */
struct map_write {
    enum map_change kind;
    struct slice key;
    unsigned type;           /* of the item that was written or deleted */
    bool is_new;             /* MAP_PUT has created the key. */
    bool replaces_stream;    /* MAP_PUT has overwritten a stream. */
    unsigned other_database; /* of MAP_SWAPPED */
};

#define SECTION_FUNCTION(name, on_write, flags)                                                    \
    void on_write(struct map *map, const struct map_write *write, struct buf *section);
JOURNAL_TABLE(SECTION_FUNCTION)

/* A zeroed journal records nothing. The masks have a bit for each section. */
struct journal {
    uint32_t noted; /* the consumers that are on, apart from those BY_SETTINGS */
    uint32_t gaps;  /* the sections that lack records */
    struct buf sections[JOURNAL_SECTIONS];
};

/* JOURNAL_TRACKING, JOURNAL_ELEMENTS and JOURNAL_STREAMS have records of database u8 and key (size
 * u32, bytes). A record with this database stands for all keys. */
enum { WRITTEN_ALL = UINT8_MAX };

/* Returns the mask of the sections that have a flag. */
static inline uint32_t journal_sections_with(enum section_flag flag)
{
#define SECTION_BIT(name, on_write, flags) | (((flags) & flag) != 0 ? UINT32_C(1) << (name) : 0)
    return 0 JOURNAL_TABLE(SECTION_BIT);
}

static inline bool journal_mask_has(uint32_t mask, size_t section)
{
    return (mask >> section & 1) != 0;
}

/* Calls the consumers. map.c skips it while none is on. */
void journal_note(struct map *map, const struct map_write *write);

static inline bool journal_notes(const struct journal *journal, enum journal_section section)
{
    return journal_mask_has(journal->noted, section);
}

static inline bool journal_has_gap(const struct journal *journal, enum journal_section section)
{
    return journal_mask_has(journal->gaps, section);
}

void journal_switch(struct journal *journal, enum journal_section section, bool is_on);
void journal_set_gap(struct journal *journal, enum journal_section section, bool has_gap);

/* Empties the sections that are PER_ENTRY. */
static inline void journal_begin_entry(struct journal *journal)
{
    for (size_t i = 0; i < JOURNAL_SECTIONS; i++) {
        if (journal_mask_has(journal_sections_with(PER_ENTRY), i)) {
            buf_clear(&journal->sections[i]);
        }
    }
    journal->gaps &= ~journal_sections_with(PER_ENTRY);
}

void journal_done(struct journal *journal);

/* ---- rollback ---- */

struct journal_mark {
    size_t sizes[JOURNAL_SECTIONS];
};

static inline void journal_mark(const struct journal *journal, struct journal_mark *ret_mark)
{
    for (size_t i = 0; i < JOURNAL_SECTIONS; i++) {
        ret_mark->sizes[i] = journal->sections[i].size;
    }
}

/* Drops the records since the mark. No reader may have taken any records in between. */
void journal_roll_back(struct journal *journal, const struct journal_mark *mark);

/* Returns the bytes of the sections that are not hints. */
static inline size_t journal_output_size(const struct journal *journal)
{
    size_t size = 0;
    for (size_t i = 0; i < JOURNAL_SECTIONS; i++) {
        size += journal_mask_has(journal_sections_with(IS_HINT), i) ? 0 : journal->sections[i].size;
    }
    return size;
}

/* ---- adoption ---- */

/* Appends the records of these sections since the mark, each section with its size. */
void journal_export(const struct journal *journal, uint32_t sections,
                    const struct journal_mark *mark, struct buf *out);

/* Reads that, and appends the records of the consumers that are on. */
void journal_import(struct journal *journal, uint32_t sections, struct reader *exported);

/* Returns the records of one of the exported sections. */
struct slice journal_exported(struct slice exported, uint32_t sections,
                              enum journal_section section);

#endif
