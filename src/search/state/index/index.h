/*
 * The contents of one index on one server. Each covered key has a record (record.h) with a dense
 * id, to which postings, sorted numbers and vectors refer. Ids differ between servers, so no result
 * may depend on them.
 */
#ifndef SEARCH_STATE_INDEX_INDEX_H
#define SEARCH_STATE_INDEX_INDEX_H

#include "base/hash_table.h"
#include "base/list.h"
#include "base/pause.h"
#include "search/state/definitions/catalog.h"
#include "search/state/exact_number.h"
#include "search/state/index/sorted_list.h"

/* ---- tables of ids ---- */

/* Gives objects dense ids, and finds them by id or by hash. The id of a removed object is reused.
 */

enum { ID_COUNT_MAX = INT32_MAX };

union id_slot {
    struct hash_node *node;
    uintptr_t next_free; /* twice the previous `first_free`, plus 1, which no pointer is */
};

/* A zeroed struct is empty. */
struct id_table {
    struct hash_table by_hash;
    union id_slot *slots;
    uint32_t end; /* All ids are below it. */
    uint32_t capacity;
    uint32_t first_free; /* an id plus 1; 0: none is free */
};

/* Returns NULL if the id is free. */
static inline struct hash_node *id_table_at(const struct id_table *table, uint32_t id)
{
    return (table->slots[id].next_free & 1) != 0 ? NULL : table->slots[id].node;
}

/* Returns the capacity that the table will have after the next id_table_add. */
uint32_t id_table_next_capacity(const struct id_table *table);

/* Returns about how many bytes that call will allocate, at most. */
uint64_t id_table_next_growth(const struct id_table *table);

uint32_t id_table_add(struct id_table *table, struct hash_node *node, uint64_t hash,
                      uint64_t *memory);

/* The next id_table_add returns the same id. */
void id_table_remove(struct id_table *table, uint32_t id);

/* Does not free the objects. */
void id_table_done(struct id_table *table, uint64_t *memory);

/* ---- indexes ---- */

struct analyzer;
struct index_load;
struct index_save;
struct number_queue;
struct posting_queue;
struct synonym_table;
struct vector_index;
struct vector_pool;

enum index_state {
    INDEX_SCANNING, /* It lacks some of the keys that existed when it was opened. */
    INDEX_READY,
    INDEX_OUT_OF_MEMORY, /* It is empty, and is scanned again when it may fit. */
    INDEX_QUARANTINED,   /* It is empty, because reading `scan.next_key` has crashed a server. */
};

/* How often a key could not be indexed, and the last such case. */
struct index_failures {
    uint64_t count;
    struct search_error error;
    uint8_t key[256]; /* its first bytes */
    size_t key_size;
};

struct field_index {
    /* NUMERIC and GEO: entries of number_entry_of. TAG: see terms_in_order. */
    struct sorted_list sorted;
    double *column;             /* NUMERIC and GEO: each document's first value, or NaN */
    int32_t *rests;             /* of those values; NULL until any value of the field has one */
    uint64_t further_values;    /* that are not in `column` */
    struct number_queue *queue; /* of entries that `sorted` still lacks; or NULL */
    struct vector_index *vectors;
    struct index_failures failures;
};

/* The document's first value. Its nearest double is NaN if there is none. */
static inline struct exact_number field_number_at(const struct field_index *field, uint32_t id)
{
    const double nearest = field->column[id];
    return (struct exact_number){
        nearest, field->rests != NULL && double_is_large(nearest) ? field->rests[id] : 0};
}

struct number_entry {
    uint64_t at[2]; /* the ordered double; the ordered rest above the document's id */
};

static inline struct number_entry number_entry_of(struct exact_number number, uint32_t id)
{
    const uint64_t rest = (uint64_t)((int64_t)number.rest - INT32_MIN);
    return (struct number_entry){{ordered_of_double(number.nearest), rest << 32 | id}};
}

struct index_scan {
    size_t prefix;       /* the one that is being scanned */
    struct buf next_key; /* empty: the first one with that prefix */
    uint64_t done;       /* keys */
    uint64_t total;      /* at the start */
    uint64_t loaded;     /* of the keys, those that a saved index has provided */
};

struct search_index {
    struct list link;
    struct slice name;
    struct schema *schema;
    struct buf old_schemas; /* pointers to those before FT.ALTER, which searches may still use */
    uint64_t created;       /* the revision of its FT.CREATE */
    struct analyzer *analyzer;
    struct synonym_table *synonyms; /* those that a query has used last; or NULL */
    uint64_t synonyms_key;          /* with shards, a cache: search/state/merge/steps.c */
    uint64_t synonyms_hash;
    uint64_t seed; /* of its hash tables */
    uint64_t fingerprint_seed;
    bool is_private; /* It exists only for one search on a fork. */
    enum index_state state;
    enum index_state logged_state; /* for the node */
    uint64_t building_since_ms;    /* the same */
    struct index_scan scan;
    /* The first fields of the schema, which have all their values. A ready index scans the keys
     * again for those that FT.ALTER has added, and serves the others meanwhile. */
    size_t complete_fields;
    uint64_t altered_ms;

    /* For the engine: */
    struct list awake_link;
    uint64_t asleep_memory; /* its part of engine->asleep_memory */
    uint64_t last_visit;    /* the number of the dirty key that it has got last */

    /* saved_index.h */
    uint64_t identity; /* names the file, and is never 0 */
    struct index_save *save;
    struct index_load *load;
    uint64_t unsaved_count; /* records */
    uint64_t reviewed_work; /* `work` when a save was last considered */
    bool lacks_file;        /* even for the other records */

    /* Searches that run as tasks: hold.h. */
    size_t hold_count;   /* An index with holds is not freed, */
    size_t freeze_count; /* and one with frozen holds does not change. */
    struct buf deferred; /* the dirty keys that it has set aside meanwhile, each with its size */
    bool is_wanted;      /* Somebody waits for the thaw. */
    bool is_reserved;    /* A script has had to give way, so new searches wait for that script. */
    bool is_dropped;

    struct id_table records;
    struct id_table terms;
    struct posting_queue *queues; /* terms.h; or NULL */
    struct field_index *fields;
    struct sorted_list words;    /* see terms_in_order */
    struct sorted_list expiries; /* pairs of a record's expires_ms and id */
    struct sorted_list invalid;  /* the ids of the keys that cannot be indexed */

    /* Columns, with one element for each id, so that a query need not visit the records: */
    uint32_t column_capacity;
    uint64_t *documents; /* a bitmap of the ids that are documents */
    uint32_t *lengths;   /* words, times the weights of their fields */
    uint64_t *key_heads; /* ordered_of_text of the key after `prefix_size` bytes */
    size_t prefix_size;  /* that all keys share */

    uint64_t document_count;
    uint64_t invalid_count;
    uint64_t word_count; /* distinct words and stems */
    uint64_t posting_count;
    uint64_t total_length;
    uint64_t uses;
    uint64_t work; /* of all updates */
    struct index_failures failures;

    uint64_t memory;        /* without the vectors */
    uint64_t record_memory; /* a part of that */
    uint64_t memory_max;    /* during an update */
    struct store *store;    /* the same */
    uint64_t memory_wanted; /* After a lack of memory: a size that did not fit, */
    uint64_t weight_then;   /* and the weight of database 0 at that time. */
};

static inline bool index_has_failed(const struct search_index *index)
{
    return index->state == INDEX_OUT_OF_MEMORY || index->state == INDEX_QUARANTINED;
}

static inline bool index_is_extending(const struct search_index *index)
{
    return index->state == INDEX_READY && index->complete_fields < index->schema->field_count;
}

static inline bool index_is_scanning(const struct search_index *index)
{
    return index->state == INDEX_SCANNING || index_is_extending(index);
}

/* Whether the scan has read its last key. */
static inline bool index_has_all_keys(const struct search_index *index)
{
    return index->scan.prefix == index->schema->prefix_count;
}

static inline bool field_has_column(const struct schema_field *field)
{
    return field->type == FIELD_NUMERIC || field->type == FIELD_GEO;
}

/* Returns an empty index that has to be scanned. */
struct search_index *index_new(const struct catalog_entry *entry, struct vector_pool *pool,
                               uint64_t seed, bool is_private);

/* Gives a ready index the definition after FT.ALTER, even while it is frozen. Returns false, and
 * changes nothing, if that is no extension, or the new columns need more than `room` bytes. */
bool index_extend(struct search_index *index, struct slice definition, struct vector_pool *pool,
                  uint64_t room);

/* No search may hold the index. */
void index_free_old_schemas(struct search_index *index);

/* Whether keys have changed or expired that a frozen index has not read. */
bool index_is_behind(const struct search_index *index, const struct map *map);

/* Returns a record whose key or field has expired since it was read, or NULL. */
const struct key_record *index_first_expired(const struct search_index *index,
                                             const struct map *map);

/* Ends the use of an index. Call index_free_step afterwards. */
void index_drop(struct search_index *index);

/* Frees about `blocks` allocations. Returns true if only index_free is left to do. */
bool index_free_step(struct search_index *index, size_t blocks);
void index_free(struct search_index *index);

struct index_figures {
    uint64_t memory; /* including the vectors */
    uint64_t vector_memory;
    uint64_t unlinked_vectors;
    double progress; /* of scanning and linking; 1 only if both are complete */
};

/* This and the next function may be called while an update is paused. */
struct index_figures index_figures(const struct search_index *index);

/* Returns only the memory of these figures, which takes less time. */
uint64_t index_memory(const struct search_index *index);

/* Returns one of the keys that cannot be indexed now, and why. Returns false if there is none. */
bool index_invalid_key(const struct search_index *index, struct slice *ret_key,
                       const char **ret_reason);

/* ---- during an update ---- */

/* Whether the index may allocate `size` more bytes. */
static inline bool index_has_room(struct search_index *index, uint64_t size)
{
    index->memory_wanted = index->memory + size;
    return index->memory_wanted <= index->memory_max;
}

/* Counts work, and may pause. An update cannot stop halfway, so no limit applies. */
static inline void index_note_work(struct search_index *index, uint64_t work)
{
    index->store->work.spent += work;
    pause_point(work / 2);
}

/* Returns false if the index may not grow. */
bool index_resize_columns(struct search_index *index, uint32_t capacity);

/* Frees the tables and columns if no record is left. */
void index_shrink_if_empty(struct search_index *index);

#endif
