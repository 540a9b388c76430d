/* Merges the entries of a file with the keys of a scan. The load holds a reference to each term of
 * the file, so that its id stays valid. The functions are declared in saved_index.h. */
#include "search/state/index/saved_index.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "search/state/index/engine.h"
#include "search/state/index/terms.h"
#include "search/state/words.h"

#include <stdlib.h>

enum { KEY_WORK = 1000, CELL_WORK = 4, RELEASED_TERMS = LIMIT(1024, 2) /* in one step */ };

static const uint32_t UNKNOWN = UINT32_MAX;

/* The ids that a term of the file and its stem have in the index; or UNKNOWN. */
struct loaded_term {
    uint32_t id;
    uint32_t stem;
};

struct index_load {
    struct search_index *index; /* NULL: it has let the load go */
    enum { NODE_EXPECTED, NODE_READS, NODE_GONE } node;
    uint64_t identity;
    uint64_t checksum;
    struct buf block; /* its payload, from the node */
    bool has_all_blocks;
    bool is_rejected;
    bool is_starved;
    struct buf entries;
    size_t taken;      /* bytes of them */
    size_t prefetched; /* the same */
    struct loaded_term *terms;
    size_t term_count;
    size_t term_capacity;
};

static void free_if_unused(struct index_load *load)
{
    if (load->index == NULL && load->node != NODE_READS) {
        buf_done(&load->block);
        buf_done(&load->entries);
        free(load);
    }
}

/* The scan reads the remaining keys itself. */
static enum load_result reject(struct index_load *load)
{
    load->is_rejected = true;
    return KEY_IS_UNSAVED;
}

/* ---- decoding ---- */

struct entry {
    uint8_t kind;
    uint32_t number;   /* of a term */
    uint32_t space;    /* of a term; the prefix of a record */
    struct slice text; /* of a term; the key of a record */
    struct reader rest;
};

/* Returns false if the entries end within the next one. */
static inline bool read_entry(struct reader *entries, struct entry *ret_entry)
{
    struct entry entry = {.rest = reader_of(reader_sized(entries))};
    if (entries->failed) {
        return false;
    }
    entry.kind = reader_u8(&entry.rest);
    if (entry.kind == SAVED_TERM) {
        entry.number = reader_u32(&entry.rest);
        entry.space = reader_u16(&entry.rest);
        entry.text = reader_bytes(&entry.rest, entry.rest.left);
    } else if (entry.kind == SAVED_RECORD) {
        entry.space = reader_u16(&entry.rest);
        entry.text = reader_sized(&entry.rest);
    }
    *ret_entry = entry;
    return true;
}

struct saved_run {
    uint32_t field;
    uint32_t kind;
    struct slice terms;
    uint64_t bits; /* of a number */
    uint32_t rest;
};

static inline struct saved_run read_run(struct reader *runs)
{
    struct saved_run run = {.field = reader_u16(runs)};
    run.kind = reader_u16(runs);
    if (run.kind < RUN_NUMBER) {
        run.terms = reader_sized(runs);
    } else {
        run.bits = reader_u64(runs);
        run.rest = run.kind == RUN_NUMBER_WITH_REST ? reader_u32(runs) : 0;
    }
    return run;
}

/* ---- terms ---- */

static void resize_terms(struct index_load *load, size_t capacity)
{
    load->terms = counted_resize(load->terms, load->term_capacity * sizeof *load->terms,
                                 capacity * sizeof *load->terms, &load->index->memory);
    load->term_capacity = capacity;
}

static enum load_result take_term(struct index_load *load, const struct entry *entry)
{
    struct search_index *index = load->index;
    const size_t number = entry->number;
    if (entry->rest.failed ||
        (entry->space < SPACE_WORDS && entry->space >= index->schema->field_count)) {
        return reject(load);
    }
    if (number >= load->term_capacity) {
        const size_t capacity = number + number / 2 + 1;
        if (!index_has_room(index, capacity * sizeof *load->terms)) {
            return reject(load);
        }
        resize_terms(load, capacity);
    }
    for (; load->term_count <= number; load->term_count++) {
        load->terms[load->term_count].id = UNKNOWN;
    }
    struct term *term = term_obtain(index, entry->space, entry->text);
    if (term == NULL) {
        return KEY_LACKS_ROOM;
    }
    term->references++;
    if (load->terms[number].id != UNKNOWN) { /* The saved index had reused the id. */
        term_unref(index, term_at(index, load->terms[number].id));
    }
    load->terms[number] =
        (struct loaded_term){term->id, term->size < STEMMED_SIZE_MIN ? term->id : UNKNOWN};
    return KEY_IS_UNSAVED;
}

static bool find_stem(struct search_index *index, struct loaded_term *word)
{
    const struct term *stem =
        term_obtain_stem(index, term_at(index, word->id), index->schema->language);
    word->stem = stem == NULL ? UNKNOWN : stem->id;
    return stem != NULL;
}

/* ---- records ---- */

static enum load_result put_terms(struct index_load *load, struct slice saved, bool has_stems,
                                  struct buf *cells)
{
    uint32_t *out = (uint32_t *)(void *)buf_reserve(cells, 2 * saved.size + 1);
    size_t count = 0;
    for (size_t at = 0; at + sizeof(uint32_t) <= saved.size; at += sizeof(uint32_t)) {
        const uint32_t number = get_u32(saved.data + at);
        if (number >= load->term_count || load->terms[number].id == UNKNOWN) {
            return reject(load);
        }
        struct loaded_term *term = &load->terms[number];
        out[count++] = term->id;
        if (has_stems) {
            if (term->stem == UNKNOWN && !find_stem(load->index, term)) {
                return KEY_LACKS_ROOM;
            }
            out[count] = term->stem | CELL_IS_STEM;
            count += term->stem != term->id;
        }
    }
    cells->size += count * sizeof *out;
    index_note_work(load->index, CELL_WORK * count);
    return KEY_IS_LOADED;
}

static enum load_result put_run(struct index_load *load, struct reader *runs, struct buf *cells)
{
    const struct schema *schema = load->index->schema;
    const struct saved_run run = read_run(runs);
    if (runs->failed || run.field >= schema->field_count || run.kind > RUN_NUMBER_WITH_REST ||
        (run.kind >= RUN_NUMBER && !field_has_column(&schema->fields[run.field]))) {
        return reject(load);
    }
    uint32_t header[] = {run.field << 16 | run.kind, 0};
    (void)buf_extend(cells, sizeof header);
    const size_t start = cells->size;
    enum load_result result = KEY_IS_LOADED;
    if (run.kind >= RUN_NUMBER) {
        buf_append(cells, &run.bits, sizeof run.bits);
        if (run.kind == RUN_NUMBER_WITH_REST) {
            buf_append(cells, &run.rest, sizeof run.rest);
        } else if (double_is_large(double_from_bits(run.bits))) {
            result = KEY_IS_UNSAVED; /* It may be rounded, so read the document again. */
        }
    } else {
        const bool has_stems =
            run.kind == RUN_WORDS && (schema->fields[run.field].flags & FIELD_NOSTEM) == 0;
        result = put_terms(load, run.terms, has_stems, cells);
    }
    header[1] = (uint32_t)((cells->size - start) / sizeof(uint32_t));
    memcpy(cells->data + start - sizeof header, header, sizeof header);
    return result;
}

/* `entry` continues after the key. */
static enum load_result take_record(struct index_load *load, struct reader entry,
                                    struct source *source, const struct item *item,
                                    struct record_scratch *scratch)
{
    struct search_index *index = load->index;
    struct extraction *facts = &scratch->extraction;
    index_note_work(index, KEY_WORK);
    const bool is_current = reader_u64(&entry) == saved_index_stamp(&index->store->map, item);
    if (!(is_current || MUTATION(trust_saved_index)) || record_find(index, item->key) != NULL ||
        !index_has_room(index, 4 * entry.left) ||
        !extract_vectors(facts, source, index->schema, item->key)) {
        return KEY_IS_UNSAVED;
    }
    scratch->keeps_words = false;
    scratch->fingerprints.of_texts = reader_u64(&entry);
    scratch->fingerprints.of_others = reader_u64(&entry);
    facts->score = double_from_bits(reader_u64(&entry));
    facts->language = index->schema->language;
    facts->expires_ms = item_earliest(item);
    scratch->length = reader_u32(&entry);
    buf_clear(&scratch->cells);
    enum load_result result = entry.failed ? reject(load) : KEY_IS_LOADED;
    while (result == KEY_IS_LOADED && entry.left > 0) {
        result = put_run(load, &entry, &scratch->cells);
    }
    const bool fits =
        result != KEY_IS_LOADED || record_add(index, item->key, EXTRACT_DOCUMENT, scratch) != NULL;
    index->scan.loaded += result == KEY_IS_LOADED;
    return fits ? result : KEY_LACKS_ROOM;
}

/* ---- prefetching ---- */

/* The many words of a long text overlap their cache misses without help. */
static void prefetch_terms(const struct index_load *load, struct reader record)
{
    enum { FACTS_SIZE = 4 * sizeof(uint64_t) + sizeof(uint32_t), RUNS_SIZE_MAX = 256 };
    (void)reader_bytes(&record, FACTS_SIZE);
    while (!record.failed && record.left > 0 && record.left <= RUNS_SIZE_MAX) {
        const struct slice terms = read_run(&record).terms;
        for (size_t at = 0; at + sizeof(uint32_t) <= terms.size; at += sizeof(uint32_t)) {
            const uint32_t number = get_u32(terms.data + at);
            if (number < load->term_count) {
                PREFETCH(&load->terms[number]);
            }
        }
    }
}

/* Each entry needs lookups in large tables, which are much faster for many entries at once. */
static void prefetch_entries(struct index_load *load, struct reader entries)
{
    const struct search_index *index = load->index;
    uint64_t terms[HASH_PREFETCH_MAX];
    uint64_t keys[HASH_PREFETCH_MAX];
    size_t term_count = 0;
    size_t key_count = 0;
    struct entry entry;
    for (size_t i = 0; i < HASH_PREFETCH_MAX && read_entry(&entries, &entry); i++) {
        load->prefetched = load->entries.size - entries.left;
        if (entry.kind == SAVED_TERM) {
            terms[term_count++] = term_hash(index, entry.space, entry.text);
        } else if (entry.kind == SAVED_RECORD) {
            keys[key_count++] = record_hash(index, entry.text);
            prefetch_terms(load, entry.rest);
        }
    }
    hash_table_prefetch(&index->terms.by_hash, terms, term_count);
    hash_table_prefetch(&index->records.by_hash, keys, key_count);
}

/* ---- for the engine ---- */

/* Returns false if the next entry is not complete. Otherwise it ends after `*ret_end` bytes. */
static bool peek_entry(struct index_load *load, struct entry *ret_entry, size_t *ret_end)
{
    for (;;) {
        struct reader entries = reader_of(buf_slice(&load->entries));
        (void)reader_bytes(&entries, load->taken);
        if (load->taken >= load->prefetched) {
            prefetch_entries(load, entries);
        }
        if (read_entry(&entries, ret_entry)) {
            *ret_end = load->entries.size - entries.left;
            return true;
        }
        load->is_rejected |= load->entries.size - load->taken > SAVED_ENTRY_SIZE_MAX;
        if (load->block.size == 0 || load->is_rejected) {
            return false;
        }
        buf_consume(&load->entries, load->taken);
        load->taken = 0;
        load->prefetched = 0;
        buf_append_slice(&load->entries, buf_slice(&load->block));
        buf_clear(&load->block);
    }
}

bool index_load_is_starved(const struct index_load *load)
{
    return load != NULL && load->is_starved && load->block.size == 0 && !load->has_all_blocks &&
           !load->is_rejected;
}

enum load_result index_load_key(struct search_index *index, struct source *source,
                                const struct item *item, struct record_scratch *scratch)
{
    struct index_load *load = index->load;
    load->is_starved = false;
    struct entry entry;
    for (size_t end; !load->is_rejected && peek_entry(load, &entry, &end);) {
        int order = -1; /* of the entry and the item */
        if (entry.kind == SAVED_RECORD) {
            const size_t prefix = entry.space;
            order = prefix == index->scan.prefix  ? slice_compare(entry.text, item->key)
                    : prefix < index->scan.prefix ? -1
                                                  : 1;
        }
        if (order > 0) {
            return KEY_IS_UNSAVED;
        }
        load->taken = end;
        if (order == 0) {
            return take_record(load, entry.rest, source, item, scratch);
        }
        if (entry.kind == SAVED_SEED) {
            index->fingerprint_seed = reader_u64(&entry.rest);
        } else if (entry.kind == SAVED_TERM && take_term(load, &entry) == KEY_LACKS_ROOM) {
            return KEY_LACKS_ROOM;
        }
        index_note_work(index, KEY_WORK / 10);
    }
    load->is_starved = true;
    return index_load_is_starved(load) ? KEY_NEEDS_BLOCK : KEY_IS_UNSAVED;
}

void index_load_expect(struct search_index *index)
{
    index->load = memory_new(1, sizeof *index->load);
    *index->load = (struct index_load){
        .index = index, .identity = index->identity, .checksum = saved_index_version(index)};
}

bool index_load_finish_step(struct search_index *index)
{
    struct index_load *load = index->load;
    for (size_t left = RELEASED_TERMS; load != NULL && load->term_count > 0; left--) {
        if (left == 0) {
            index_note_work(index, RELEASED_TERMS * KEY_WORK / 10);
            return false;
        }
        const uint32_t id = load->terms[--load->term_count].id;
        if (id != UNKNOWN) {
            term_unref(index, term_at(index, id));
        }
    }
    index_load_cancel(load);
    return true;
}

void index_load_cancel(struct index_load *load)
{
    if (load != NULL) {
        load->index->lacks_file = load->is_rejected;
        resize_terms(load, 0);
        load->index->load = NULL;
        load->index = NULL;
        free_if_unused(load);
    }
}

/* ---- for the node ---- */

struct index_load *index_load_begin(struct search_engine *engine)
{
    ENGINE_FOR_EACH_AWAKE(index, engine)
    {
        if (index->load != NULL && index->load->node == NODE_EXPECTED) {
            index->load->node = NODE_READS;
            return index->load;
        }
    }
    return NULL;
}

enum cache_status index_load_status(const struct index_load *load)
{
    if (load->is_rejected) {
        return CACHE_FAILED;
    }
    if (load->has_all_blocks || load->index == NULL) {
        return CACHE_COMPLETE;
    }
    return load->block.size == 0 ? CACHE_BLOCK : CACHE_WAITS;
}

void index_load_block(struct index_load *load, struct slice bytes)
{
    struct reader block = reader_of(bytes);
    const uint64_t checksum = reader_u64(&block);
    if (block.failed || checksum != hash_bytes_seeded(block.at, block.left, load->checksum)) {
        load->is_rejected = true;
        return;
    }
    load->checksum = checksum;
    load->has_all_blocks = bytes.size < SAVED_BLOCK_SIZE;
    buf_append(&load->block, block.at, block.left);
}

uint64_t index_load_identity(const struct index_load *load)
{
    return load->identity;
}

void index_load_end(struct index_load *load)
{
    load->node = NODE_GONE;
    load->has_all_blocks = true;
    free_if_unused(load);
}
