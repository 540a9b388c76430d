/* A save walks through the keys as a scan does, and may follow the first scan of its index. A term
 * is written before the first record that has it. The functions are declared in saved_index.h. */
#include "search/state/index/saved_index.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "search/state/index/engine.h"
#include "search/state/index/terms.h"
#include "search/state/words.h"
#include "store/values/item_digest.h"

#include <stdlib.h>

enum {
    FORMAT_VERSION = 1, /* Raise it when words or cells change. */
    PAYLOAD_SIZE = SAVED_BLOCK_SIZE - SAVED_HEADER_SIZE,
    /* An index is saved when this part of it has changed, or the smaller part after the writes. */
    BUSY_PARTS = 8,
    IDLE_PARTS = 64,
    KEY_WORK = 1500,
    CELL_WORK = 6,
};

struct index_save {
    struct search_index *index; /* NULL: it has let the save go */
    bool has_node;
    uint64_t identity;
    size_t prefix;
    struct buf next_key;
    struct buf written_terms; /* a bitmap */
    struct buf entries;       /* that are in no block yet */
    uint64_t checksum;
    struct buf block; /* for the node */
    bool is_complete; /* That block is the last one. */
};

uint64_t saved_index_version(const struct search_index *index)
{
    const struct slice parts[] = {slice_of_string(words_version()), index->schema->definition};
    /* Version 0.8 evaluated a FILTER and regular expressions differently, so an index with either
     * gets the next format version and is rebuilt. */
    const bool has_conditions = index->schema->filter != NULL || index->schema->has_patterns;
    return hash_parts(parts, 2, FORMAT_VERSION + has_conditions);
}

uint64_t saved_index_stamp(const struct map *map, const struct item *item)
{
    return map_is_past(map, item_earliest(item)) ? 0 : item_digest_compute(item, false);
}

static void free_if_unused(struct index_save *save)
{
    if (save->index == NULL && !save->has_node) {
        buf_done(&save->next_key);
        buf_done(&save->written_terms);
        buf_done(&save->entries);
        buf_done(&save->block);
        free(save);
    }
}

/* ---- entries ---- */

static size_t begin_entry(struct buf *out, enum saved_entry_kind kind)
{
    buf_put_u32(out, 0);
    buf_put_u8(out, (uint8_t)kind);
    return out->size - 1;
}

static void end_entry(struct buf *out, size_t begin)
{
    put_u32(out->data + begin - sizeof(uint32_t), (uint32_t)(out->size - begin));
}

/* Returns false if the term is too long. */
static bool put_term(struct index_save *save, uint32_t id)
{
    const struct term *term = term_at(save->index, id);
    if (term->size > SAVED_ENTRY_SIZE_MAX / 2) {
        return false;
    }
    const size_t begin = begin_entry(&save->entries, SAVED_TERM);
    buf_put_u32(&save->entries, id);
    buf_put_u16(&save->entries, term->space);
    buf_append_slice(&save->entries, term_text(term));
    end_entry(&save->entries, begin);
    save->written_terms.data[id / 8] |= (uint8_t)(1U << id % 8);
    index_note_work(save->index, KEY_WORK / 4 + term->size);
    return true;
}

static bool put_terms(struct index_save *save, const struct key_record *record)
{
    const size_t missing = minus(save->index->terms.end / 8 + 1, save->written_terms.size);
    if (missing > 0) {
        memset(buf_extend(&save->written_terms, missing), 0, missing);
    }
    const size_t size_max = save->entries.size + SAVED_ENTRY_SIZE_MAX;
    const uint8_t *written = save->written_terms.data;
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        for (size_t i = 0; i < run.count && !run_is_number(&run); i++) {
            const uint32_t id = run.cells[i];
            if ((id & CELL_IS_STEM) == 0 && (written[id / 8] >> id % 8 & 1) == 0 &&
                (save->entries.size > size_max || !put_term(save, id))) {
                return false;
            }
        }
    }
    return true;
}

/* Stems are left out, so that the file does not depend on the version of the stemmer. */
static void put_run(struct buf *out, const struct value_run *run)
{
    buf_put_u16(out, (uint16_t)run->field);
    buf_put_u16(out, (uint16_t)run->kind);
    if (run_is_number(run)) {
        buf_put_u64(out, double_to_bits(run_number(run).nearest));
        if (run->kind == RUN_NUMBER_WITH_REST) {
            buf_put_u32(out, (uint32_t)run_number(run).rest);
        }
        return;
    }
    uint8_t *size_at = buf_reserve(out, (1 + run->count) * sizeof(uint32_t));
    uint8_t *cells = size_at + sizeof(uint32_t);
    size_t size = 0;
    for (size_t i = 0; i < run->count; i++) {
        put_u32(cells + size, run->cells[i]);
        size += (run->cells[i] & CELL_IS_STEM) == 0 ? sizeof(uint32_t) : 0;
    }
    put_u32(size_at, (uint32_t)size);
    out->size += sizeof(uint32_t) + size;
}

static void save_key(struct index_save *save, const struct map *map, const struct item *item)
{
    struct search_index *index = save->index;
    struct key_record *record = record_find(index, item->key);
    index_note_work(index, KEY_WORK);
    if (record == NULL || record->result != EXTRACT_DOCUMENT) {
        return;
    }
    record_set_unsaved(index, record, false);
    const uint64_t stamp = saved_index_stamp(map, item);
    if (stamp == 0 || record->has_own_language ||
        record->cell_count * sizeof(uint32_t) + record->key_size > SAVED_ENTRY_SIZE_MAX / 8 * 7 ||
        !put_terms(save, record)) {
        return;
    }
    struct buf *out = &save->entries;
    const size_t begin = begin_entry(out, SAVED_RECORD);
    buf_put_u16(out, (uint16_t)save->prefix);
    buf_put_sized(out, item->key);
    buf_put_u64(out, stamp);
    buf_put_u64(out, record->fingerprints.of_texts);
    buf_put_u64(out, record->fingerprints.of_others);
    buf_put_u64(out, double_to_bits(record->score));
    buf_put_u32(out, index->lengths[record->id]);
    for (struct value_run run = {0}; record_next_run(record, &run);) {
        put_run(out, &run);
    }
    end_entry(out, begin);
    index_note_work(index, (uint64_t)CELL_WORK * record->cell_count);
}

/* ---- for the engine ---- */

static bool is_scanned(const struct index_save *save, struct slice key)
{
    const struct index_scan *scan = &save->index->scan;
    return save->index->state == INDEX_READY || save->prefix < scan->prefix ||
           (save->prefix == scan->prefix && slice_compare(key, buf_slice(&scan->next_key)) < 0);
}

static bool has_all_keys(const struct index_save *save)
{
    return save->prefix == save->index->schema->prefix_count;
}

static bool wants_keys(const struct index_save *save)
{
    return !has_all_keys(save) && save->entries.size < PAYLOAD_SIZE &&
           is_scanned(save, buf_slice(&save->next_key));
}

static bool can_make_block(const struct index_save *save)
{
    return save->block.size == 0 && !save->is_complete &&
           (save->entries.size >= PAYLOAD_SIZE || has_all_keys(save));
}

bool index_save_has_work(const struct search_index *index)
{
    const struct index_save *save = index->save;
    return save != NULL && (!save->has_node || wants_keys(save) || can_make_block(save));
}

static void save_prefix(struct index_save *save, const struct map *map, uint64_t work_end)
{
    const struct items *items = &map->databases[0].items;
    const struct slice prefix = save->index->schema->prefixes[save->prefix];
    struct elements_place place;
    struct item room;
    items_seek(items, save->next_key.size > 0 ? buf_slice(&save->next_key) : prefix, &place);
    buf_clear(&save->next_key);
    for (const struct item *item; (item = items_next(items, &place, &room)) != NULL &&
                                  slice_has_prefix(item->key, prefix);) {
        if (save->index->store->work.spent >= work_end || save->entries.size >= PAYLOAD_SIZE ||
            !is_scanned(save, item->key)) {
            buf_append_slice(&save->next_key, item->key);
            return;
        }
        save_key(save, map, item);
    }
    save->prefix++;
}

/* The node may look at the save during a pause, so the block appears only when it is whole. */
static void make_block(struct index_save *save)
{
    const size_t size = least(save->entries.size, PAYLOAD_SIZE);
    uint8_t *block = buf_reserve(&save->block, SAVED_HEADER_SIZE + size);
    save->checksum = hash_bytes_seeded(save->entries.data, size, save->checksum);
    put_u64(block, save->checksum);
    memcpy(block + SAVED_HEADER_SIZE, save->entries.data, size);
    buf_consume(&save->entries, size);
    save->block.size = SAVED_HEADER_SIZE + size;
    save->is_complete = size < PAYLOAD_SIZE;
}

void index_save_step(struct search_index *index, const struct map *map, uint64_t work)
{
    struct index_save *save = index->save;
    const uint64_t work_end = index->store->work.spent + work;
    while (save->has_node && wants_keys(save) && index->store->work.spent < work_end) {
        save_prefix(save, map, work_end);
    }
    if (!save->has_node) {
        index_save_cancel(save);
    } else if (can_make_block(save)) {
        make_block(save);
    }
}

void index_save_forget_term(struct index_save *save, uint32_t term)
{
    if (save != NULL && term / 8 < save->written_terms.size) {
        save->written_terms.data[term / 8] &= (uint8_t)~(1U << term % 8);
    }
}

void index_save_cancel(struct index_save *save)
{
    if (save != NULL) {
        save->index->save = NULL;
        save->index = NULL;
        free_if_unused(save);
    }
}

/* ---- for the node ---- */

static bool is_due(const struct search_engine *engine, struct search_index *index)
{
    const bool is_idle = index->work == index->reviewed_work;
    const uint64_t unsaved = index->lacks_file ? index->document_count : index->unsaved_count;
    index->reviewed_work = index->work;
    return !index->is_private && !index_is_extending(index) && index->load == NULL &&
           index->save == NULL && index->memory > engine->saved_memory_min &&
           unsaved > index->document_count / (is_idle ? IDLE_PARTS : BUSY_PARTS);
}

struct index_save *index_save_begin(struct search_engine *engine, uint64_t size_max)
{
    struct search_index *chosen = NULL;
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (is_due(engine, index) && index->record_memory <= size_max &&
            (chosen == NULL || index->unsaved_count > chosen->unsaved_count)) {
            chosen = index;
        }
    }
    if (chosen == NULL || engine->is_busy) {
        return NULL;
    }
    struct index_save *save = memory_new(1, sizeof *save);
    *save = (struct index_save){.index = chosen,
                                .has_node = true,
                                .identity = chosen->identity,
                                .checksum = saved_index_version(chosen)};
    const size_t begin = begin_entry(&save->entries, SAVED_SEED);
    buf_put_u64(&save->entries, chosen->fingerprint_seed);
    end_entry(&save->entries, begin);
    chosen->save = save;
    engine_wake(engine, chosen);
    return save;
}

enum cache_status index_save_next(struct index_save *save, struct buf *block)
{
    if (save->block.size == 0) {
        return save->is_complete     ? CACHE_COMPLETE
               : save->index == NULL ? CACHE_FAILED
                                     : CACHE_WAITS;
    }
    const struct buf spare = *block;
    *block = save->block;
    save->block = spare;
    buf_clear(&save->block);
    return CACHE_BLOCK;
}

uint64_t index_save_identity(const struct index_save *save)
{
    return save->identity;
}

void index_save_end(struct index_save *save, bool is_stored)
{
    if (save->index != NULL) {
        save->index->lacks_file = !is_stored;
    }
    save->has_node = false;
    free_if_unused(save);
}

static struct search_index *find(const struct search_engine *engine, uint64_t identity)
{
    ENGINE_FOR_EACH (index, &engine->indexes) {
        if (index->identity == identity && !index->is_private) {
            return index;
        }
    }
    return NULL;
}

bool index_save_is_needed(const struct search_engine *engine, uint64_t identity)
{
    const struct search_index *index = find(engine, identity);
    return index != NULL &&
           (index->state != INDEX_READY || index->memory > engine->saved_memory_min / 2);
}

void index_save_forget(struct search_engine *engine, uint64_t identity)
{
    struct search_index *index = find(engine, identity);
    if (index != NULL) {
        index->lacks_file = true;
    }
}
