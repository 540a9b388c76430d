/*
 * A record is what an index remembers of a key. It lists the key's terms and numbers, so that an
 * update can remove exactly those, and the statistics for scores never include stale documents. It
 * also has the order of the words, so postings need only a hint of their positions.
 *
 * The `cells` of a document are one run for each value:
 *
 *     field u16, kind u16 │ count │ term ids, or the two halves of a double and any rest
 */
#ifndef SEARCH_STATE_INDEX_RECORD_H
#define SEARCH_STATE_INDEX_RECORD_H

#include "search/state/extract.h"
#include "search/state/index/index.h"

struct field_set;

enum run_kind {
    RUN_WORDS,
    RUN_TAGS,
    RUN_NUMBER,
    RUN_ROUNDED,          /* only in files of 0.8: an integer that was rounded to a double */
    RUN_NUMBER_WITH_REST, /* from 2^53 up: a double, and the exact value's difference from it */
};

/* In a run of words, marks the stem of the word before. */
static const uint32_t CELL_IS_STEM = UINT32_C(1) << 31;

enum { FREQUENCY_MAX = (1 << 22) - 1 };

/* Keyed hashes of the extracted values. */
struct fingerprints {
    uint64_t of_texts;
    uint64_t of_others;
};

struct key_record {
    struct hash_node node;
    struct fingerprints fingerprints;
    uint64_t expires_ms; /* when to read the key again; or UINT64_MAX */
    uint32_t id;
    uint32_t key_size;
    uint32_t cell_count;
    float score;
    uint32_t frequency_max : 24; /* of any word in one field */
    /* enum extract_result. For an invalid key, `cells` holds the error's text. A key that is not
     * covered has a record only if the expiry of a field could change that. */
    uint32_t result : 2;
    uint32_t has_own_language : 1;
    uint32_t is_unsaved : 1; /* Its key has changed since the last save: saved_index.h. */
    uint32_t cells[];        /* followed by the key */
};

struct value_run {
    uint32_t field;
    enum run_kind kind;
    const uint32_t *cells;
    uint32_t count;
};

/* Returns NULL if the id is free. */
static inline struct key_record *record_at(const struct search_index *index, uint32_t id)
{
    return (struct key_record *)id_table_at(&index->records, id);
}

static inline struct slice record_key(const struct key_record *record)
{
    return slice_of(record->cells + record->cell_count, record->key_size);
}

/* Moves to the next run of a document, or from a zeroed run to the first one. */
static inline bool record_next_run(const struct key_record *record, struct value_run *run)
{
    const uint32_t *at = run->cells == NULL ? record->cells : run->cells + run->count;
    if (at == record->cells + record->cell_count) {
        return false;
    }
    *run = (struct value_run){at[0] >> 16, (enum run_kind)(at[0] & UINT16_MAX), at + 2, at[1]};
    return true;
}

static inline bool run_is_number(const struct value_run *run)
{
    return run->kind >= RUN_NUMBER;
}

/* A position is stored as its geohash: geo_score_of. */
static inline struct exact_number run_number(const struct value_run *run)
{
    struct exact_number number = {.rest = run->kind == RUN_NUMBER_WITH_REST ? (int32_t)run->cells[2]
                                                                            : 0};
    memcpy(&number.nearest, run->cells, sizeof number.nearest);
    return number;
}

/* Returns how much one occurrence of a word counts. */
static inline uint32_t field_weight(const struct schema_field *field)
{
    const double weight_max = FREQUENCY_MAX;
    if (field->weight < 1) {
        return 1;
    }
    return field->weight > weight_max ? FREQUENCY_MAX : (uint32_t)field->weight;
}

uint64_t record_hash(const struct search_index *index, struct slice key);

/* Returns NULL if the key has no record. */
struct key_record *record_find(const struct search_index *index, struct slice key);

/* Buffers for an update, and the next record. A zeroed struct is ready. */
struct record_scratch {
    struct extraction extraction;
    struct buf cells;
    struct buf word;
    struct buf tallies;
    struct fingerprints fingerprints;
    /* Words times their weights. Redis joins words that only a line break separates. Here both can
     * be found, but the second one does not count, so that scores agree. */
    uint64_t length;
    /* If no text has changed, its runs in the old record, whose postings stay. */
    bool keeps_words;
    struct buf kept_words;
    uint32_t kept_frequency_max;
};

void record_scratch_done(struct record_scratch *scratch);

/* Makes the index describe the key as it is in the source's store. Returns false if that exceeds
 * index->memory_max. The index is then incomplete, and can only be dropped. */
bool record_update(struct search_index *index, struct source *source, struct slice key,
                   struct record_scratch *scratch);

/* Adds a record with the scratch's cells and length, and the vectors, score, language and expiry of
 * its extraction. The key must have none yet. Returns NULL where record_update would fail. */
struct key_record *record_add(struct search_index *index, struct slice key,
                              enum extract_result result, struct record_scratch *scratch);

void record_set_unsaved(struct search_index *index, struct key_record *record, bool is_unsaved);

/* As sorted_list_free_step, for all records of a dropped index. */
bool records_free_step(struct search_index *index, size_t *blocks);

/* ---- record_cells.c ---- */

/* Turns scratch->extraction into scratch->cells. This and the next function fail as above. */
bool record_make_cells(struct search_index *index, struct record_scratch *scratch);

/* ---- record_postings.c ---- */

/* These add a document's cells to the postings and the lists of numbers, and remove them. */
bool record_post(struct search_index *index, struct key_record *record,
                 struct record_scratch *scratch);
void record_unpost(struct search_index *index, const struct key_record *record, bool keeps_words);

/* Returns the frequency of a term in some fields of a document. NULL stands for all fields. */
uint32_t record_frequency(const struct search_index *index, const struct key_record *record,
                          uint32_t term, const struct field_set *fields);

#endif
