/* An update replaces a key's record, and keeps its id. It stops early if no indexed value has
 * changed, and leaves the postings of words alone if no text has. */
#include "search/state/index/record.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "search/state/vector/vector_index.h"

#include <math.h>

enum { KEY_WORK = 3000, VECTOR_BYTE_WORK = 4, VECTOR_OVERHEAD = 64 };

uint64_t record_hash(const struct search_index *index, struct slice key)
{
    return hash_bytes_seeded(key.data, key.size, index->seed);
}

struct key_record *record_find(const struct search_index *index, struct slice key)
{
    struct hash_node *node = hash_table_find(&index->records.by_hash, record_hash(index, key));
    while (node != NULL && !slice_equal(record_key((struct key_record *)node), key)) {
        node = hash_node_next(node);
    }
    return (struct key_record *)node;
}

/* The seed is secret, so a client cannot construct two values with the same fingerprint. */
static struct fingerprints fingerprints_of(const struct search_index *index,
                                           const struct extraction *from,
                                           enum extract_result result)
{
    const uint64_t seed = index->fingerprint_seed;
    if (result != EXTRACT_DOCUMENT) {
        const size_t size = result == EXTRACT_INVALID ? strlen(from->error.text) : 0;
        return (struct fingerprints){.of_others = hash_bytes_seeded(from->error.text, size, ~seed)};
    }
    struct fingerprints all = {seed + from->language,
                               hash_bytes_seeded(&from->score, sizeof from->score, seed)};
    for (size_t i = 0; i < from->count; i++) {
        const struct field_value *value = &from->values[i];
        const enum field_type type = index->schema->fields[value->field].type;
        const struct slice bytes = value->is_missing       ? slice_of("", 0)
                                   : type == FIELD_NUMERIC ? slice_of(&value->number.nearest, 8)
                                   : type == FIELD_GEO     ? slice_of(&value->position, 16)
                                                           : value->bytes;
        uint64_t *hash = type == FIELD_TEXT && !value->is_missing ? &all.of_texts : &all.of_others;
        const int32_t rest = type == FIELD_NUMERIC && !value->is_missing ? value->number.rest : 0;
        const uint64_t chain[] = {*hash, value->field, value->is_missing, (uint32_t)rest,
                                  hash_bytes_seeded(bytes.data, bytes.size, seed)};
        *hash = hash_bytes(chain, sizeof chain);
    }
    return all;
}

void record_set_unsaved(struct search_index *index, struct key_record *record, bool is_unsaved)
{
    index->unsaved_count = index->unsaved_count - record->is_unsaved + is_unsaved;
    record->is_unsaved = is_unsaved;
}

static void set_expiry(struct search_index *index, struct key_record *record, uint64_t expires_ms)
{
    if (record->expires_ms != expires_ms) {
        sorted_list_remove(&index->expiries, 2, (uint64_t[]){record->expires_ms, record->id},
                           &index->memory);
        if (expires_ms != UINT64_MAX) {
            sorted_list_add(&index->expiries, 2, (uint64_t[]){expires_ms, record->id},
                            &index->memory);
        }
        record->expires_ms = expires_ms;
    }
}

static size_t size_of(size_t cell_count, size_t key_size)
{
    return larger(offsetof(struct key_record, cells) + cell_count * sizeof(uint32_t) + key_size,
                  sizeof(struct key_record));
}

static void free_record(struct search_index *index, struct key_record *record)
{
    const size_t size = size_of(record->cell_count, record->key_size);
    index->record_memory -= size;
    (void)counted_resize(record, size, 0, &index->memory);
}

static void remove_record(struct search_index *index, struct key_record *record, bool keeps_words)
{
    if (record->result == EXTRACT_DOCUMENT) {
        record_unpost(index, record, keeps_words);
        index->documents[record->id / 64] &= ~(UINT64_C(1) << record->id % 64);
        index->document_count--;
    } else if (record->result == EXTRACT_INVALID) {
        sorted_list_remove(&index->invalid, 1, (uint64_t[]){record->id}, &index->memory);
        index->invalid_count--;
    }
    set_expiry(index, record, UINT64_MAX);
    record_set_unsaved(index, record, false);
    id_table_remove(&index->records, record->id);
    free_record(index, record);
}

/* Returns NULL if the index may not grow. */
static struct key_record *new_record(struct search_index *index, struct slice key,
                                     struct slice cells)
{
    const size_t cell_count = cells.size / sizeof(uint32_t);
    const size_t size = size_of(cell_count, key.size);
    if (!index_has_room(index, size + id_table_next_growth(&index->records)) ||
        !index_resize_columns(index, id_table_next_capacity(&index->records))) {
        return NULL;
    }
    struct key_record *record = counted_resize(NULL, 0, size, &index->memory);
    index->record_memory += size;
    *record = (struct key_record){.expires_ms = UINT64_MAX,
                                  .key_size = (uint32_t)key.size,
                                  .cell_count = (uint32_t)cell_count};
    slice_copy(record->cells, cells);
    record->id =
        id_table_add(&index->records, &record->node, record_hash(index, key), &index->memory);
    if (key.size > 0) {
        memcpy(record->cells + cell_count, key.data, key.size);
        key = slice_after(key, index->prefix_size);
    }
    index->key_heads[record->id] = ordered_of_text(key, 0);
    for (size_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].column != NULL) {
            index->fields[i].column[record->id] = NAN;
        }
    }
    return record;
}

/* Replaces the vectors of an id with those in the extraction. */
static bool put_vectors(struct search_index *index, uint32_t id, struct slice key,
                        struct record_scratch *scratch)
{
    const struct extraction *from = &scratch->extraction;
    struct buf *blobs = &scratch->word;
    size_t next = 0;
    for (uint32_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].vectors == NULL) {
            continue;
        }
        buf_clear(blobs);
        for (; next < from->count && from->values[next].field <= i; next++) {
            if (from->values[next].field == i && !from->values[next].is_missing) {
                buf_append(blobs, &from->values[next].bytes, sizeof(struct slice));
            }
        }
        const struct vector_options *options = &index->schema->fields[i].vector;
        const size_t count = blobs->size / sizeof(struct slice);
        const uint64_t each = options->dimensions + 8 * options->m + VECTOR_OVERHEAD;
        if (count > 0 && !index_has_room(index, count * each)) {
            return false;
        }
        vector_index_put(index->fields[i].vectors, id, hash_bytes(key.data, key.size),
                         (const struct slice *)(void *)blobs->data, count);
        index_note_work(index, VECTOR_BYTE_WORK * count * vector_size(options));
    }
    return true;
}

static void note_failure(struct index_failures *failures, struct slice key,
                         const struct search_error *error)
{
    failures->count++;
    failures->error = *error;
    failures->key_size = least(key.size, sizeof failures->key);
    if (key.size > 0) {
        memcpy(failures->key, key.data, failures->key_size);
    }
}

struct key_record *record_add(struct search_index *index, struct slice key,
                              enum extract_result result, struct record_scratch *scratch)
{
    const struct extraction *from = &scratch->extraction;
    struct key_record *record = new_record(index, key, buf_slice(&scratch->cells));
    if (record == NULL || (result == EXTRACT_DOCUMENT && !record_post(index, record, scratch))) {
        return NULL;
    }
    record->result = result & 3U;
    record->fingerprints = scratch->fingerprints;
    record->score = (float)from->score;
    record->has_own_language = from->language != index->schema->language;
    set_expiry(index, record, from->expires_ms);
    if (result == EXTRACT_DOCUMENT) {
        index->documents[record->id / 64] |= UINT64_C(1) << record->id % 64;
        index->document_count++;
    } else if (result == EXTRACT_INVALID) {
        sorted_list_add(&index->invalid, 1, (uint64_t[]){record->id}, &index->memory);
        index->invalid_count++;
        note_failure(&index->failures, key, &from->error);
        note_failure(&index->fields[from->failed_field].failures, key, &from->error);
    }
    return put_vectors(index, record->id, key, scratch) ? record : NULL;
}

static bool add_extracted(struct search_index *index, struct slice key, enum extract_result result,
                          struct record_scratch *scratch)
{
    const char *error = scratch->extraction.error.text;
    buf_clear(&scratch->cells);
    if (result == EXTRACT_INVALID) {
        buf_append(&scratch->cells, error, strlen(error) / 4 * 4 + 4);
    }
    struct key_record *record =
        record_make_cells(index, scratch) ? record_add(index, key, result, scratch) : NULL;
    if (record != NULL) {
        record_set_unsaved(index, record, result == EXTRACT_DOCUMENT);
    }
    return record != NULL;
}

static void keep_words(const struct key_record *record, struct record_scratch *scratch)
{
    scratch->keeps_words = true;
    scratch->kept_frequency_max = record->frequency_max;
    buf_clear(&scratch->kept_words);
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        if (run.kind == RUN_WORDS) {
            buf_append(&scratch->kept_words, run.cells - 2, (2 + run.count) * sizeof *run.cells);
        }
    }
}

/* Replaces the key's record with one for the extraction, or removes it. */
static bool replace(struct search_index *index, struct slice key, enum extract_result result,
                    bool needs_record, struct record_scratch *scratch)
{
    struct key_record *record = record_find(index, key);
    scratch->fingerprints = fingerprints_of(index, &scratch->extraction, result);
    scratch->keeps_words = false;
    if (record == NULL) {
        return !needs_record || add_extracted(index, key, result, scratch);
    }
    if (needs_record && record->result == result &&
        record->fingerprints.of_texts == scratch->fingerprints.of_texts) {
        if (record->fingerprints.of_others == scratch->fingerprints.of_others) {
            set_expiry(index, record, scratch->extraction.expires_ms);
            record_set_unsaved(index, record, result == EXTRACT_DOCUMENT);
            return true;
        }
        if (result == EXTRACT_DOCUMENT &&
            index_has_room(index, 2 * sizeof(uint32_t) * record->cell_count)) {
            keep_words(record, scratch);
        }
    }
    const uint32_t id = record->id;
    remove_record(index, record, scratch->keeps_words);
    if (needs_record) {
        return add_extracted(index, key, result, scratch);
    }
    index_shrink_if_empty(index);
    return put_vectors(index, id, key, scratch);
}

bool record_update(struct search_index *index, struct source *source, struct slice key,
                   struct record_scratch *scratch)
{
    struct extraction *from = &scratch->extraction;
    index_note_work(index, KEY_WORK);
    enum extract_result result = extract_document(from, source, index->schema, key);
    struct reply *reply = source->matcher.reply;
    if (reply->status != 0 && index->store->lacks_scratch) {
        return index_has_room(index, index->store->scratch_max + 1);
    }
    if (reply->status != 0) {
        *reply = (struct reply){0};
        result = EXTRACT_INVALID;
        from->failed_field = 0;
        from->error = (struct search_error){"The key is too large for the index's paths or FILTER"};
    }
    from->count = result == EXTRACT_DOCUMENT ? from->count : 0;
    const bool needs_record = result != EXTRACT_NOT_COVERED ||
                              (from->expires_ms != UINT64_MAX && source->item.fields_ms != 0);
    return replace(index, key, result, needs_record, scratch);
}

void record_scratch_done(struct record_scratch *scratch)
{
    extraction_done(&scratch->extraction);
    buf_done(&scratch->cells);
    buf_done(&scratch->word);
    buf_done(&scratch->tallies);
    buf_done(&scratch->kept_words);
}

bool records_free_step(struct search_index *index, size_t *blocks)
{
    for (; index->records.end > 0 && *blocks > 0; (*blocks)--) {
        struct key_record *record = record_at(index, --index->records.end);
        if (record != NULL) {
            free_record(index, record);
        }
    }
    return index->records.end == 0;
}
