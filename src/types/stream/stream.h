/*
 * Streams: entries with increasing ids, and groups of consumers that read them. The trees of a
 * stream's collection (collection.h) have these elements:
 *
 *     elements   id of a block's first entry, 16 bytes that sort ─► block: up to 100 entries
 *     members    kind u8, then a key of this kind ─► a record: the facts below, groups, consumers,
 *                and pending entries (stream_groups.h)
 *
 * A block stores the names of its first entry's fields once. Entries with the same names store only
 * their values, and ids are stored as deltas from the block's id. So an entry with one field takes
 * about four bytes besides its value:
 *
 *     block      live u8 │ removed u8 │ number of names │ name │ … │ entry │ entry │ …
 *     entry      milliseconds since the block's id, doubled, plus 1 if the names differ │ sequence
 *                │ names are the same: value │ …
 *                │ others: number of fields │ name │ value │ …
 *
 * Numbers are varints: seven bits per byte, lowest first. A name or value is its size and its
 * bytes. A large value (string_value.h) is empty here, with its size written in two bytes. Its
 * handle is a record whose key has the entry's id and the field's index (u32, big-endian).
 *
 * All servers have the same blocks, since only commands decide where one ends. A stream exists
 * until its key is deleted, even if it has no entries.
 */
#ifndef TYPES_STREAM_STREAM_H
#define TYPES_STREAM_STREAM_H

#include "base/limits.h"
#include "store/feature.h"
#include "store/values/collection.h"

enum {
    STREAM_ID_SIZE = 16,
    BLOCK_ENTRIES_MAX = LIMIT(100, 8), /* removed ones included */
    BLOCK_SIZE_MAX = LIMIT(4096, 512), /* bytes, unless the block has only one entry */
};

struct stream_id {
    uint64_t ms;
    uint64_t sequence;
};

static const struct stream_id STREAM_ID_ZERO = {0, 0};
static const struct stream_id STREAM_ID_MAX = {UINT64_MAX, UINT64_MAX};

/* Returns <0, 0 or >0. */
static inline int stream_id_compare(struct stream_id a, struct stream_id b)
{
    const int order = (a.ms > b.ms) - (a.ms < b.ms);
    return order != 0 ? order : (a.sequence > b.sequence) - (a.sequence < b.sequence);
}

static inline bool stream_id_is_zero(struct stream_id id)
{
    return id.ms == 0 && id.sequence == 0;
}

/* Increment or decrement an id. Return false, and change nothing, on overflow. */
bool stream_id_next(struct stream_id *id);
bool stream_id_previous(struct stream_id *id);

/* Encode and decode an id as bytes that sort in id order. */
void stream_id_encode(struct stream_id id, uint8_t bytes[STREAM_ID_SIZE]);
struct stream_id stream_id_decode(const uint8_t *bytes);

/* Reads an id that was written as two u64. */
static inline struct stream_id stream_id_read(struct reader *reader)
{
    const uint64_t ms = reader_u64(reader);
    return (struct stream_id){ms, reader_u64(reader)};
}

struct stream {
    struct collection collection;
    bool exists;
    /* The metadata, stored in the FACTS record. */
    uint64_t length;
    uint64_t added;               /* how many entries were ever added, or what XSETID says */
    struct stream_id last;        /* the largest id ever used */
    struct stream_id max_deleted; /* the largest id that XDEL has removed */
    uint32_t group_count;         /* groups that were ever created: the last one's number */
};

/* As collection_read and collection_open. A stream whose key does not exist is empty. */
bool stream_read(struct map *map, struct slice key, struct stream *ret_stream);
bool stream_open(struct map *map, struct slice key, struct stream *ret_stream);

/* Returns the stream of a collection, for reading. */
struct stream stream_of(const struct collection *collection);

/* Stores a changed stream. */
void stream_close(struct map *map, struct stream *stream);

/* As collection_new and collection_create, for a key that does not exist. */
struct stream stream_new(struct slice key);
void stream_create(struct map *map, struct stream *stream, uint64_t expires_ms);

/* ---- entries ---- */

struct stream_entry {
    struct stream_id id;
    uint64_t field_count;
    bool has_own_names;
    uint32_t fields_read;
    struct reader names; /* unless it has its own */
    struct reader rest;  /* values, or names and values in turn */
};

/* Reads the next field. Call it field_count times. Returns false if the value is large: then it is
 * empty here, and stream_entry_large_value finds it. */
bool stream_entry_field(struct stream_entry *entry, struct slice *ret_name,
                        struct slice *ret_value);

/* Returns that value, which is valid until the next write. In a damaged stream it is not large. */
struct element_value stream_entry_large_value(const struct stream *stream,
                                              const struct stream_entry *entry);

/* Appends an entry. `fields` has `count` alternating names and values, each as reader_sized reads
 * it. `scratch` is overwritten. */
void stream_append(struct stream *stream, struct stream_id id, struct reader fields, size_t count,
                   struct buf *scratch);

/* The same, but takes the values from `values`, some of which are large, instead of `fields`. */
void stream_append_large(struct stream *stream, struct stream_id id, struct reader fields,
                         const struct element_value values[], size_t count, struct buf *scratch);

/* Removes an entry. Returns false if there is none with this id. */
bool stream_remove(struct stream *stream, struct stream_id id, struct buf *scratch);

/* Returns the entry with this id, or false. It is valid until the next write. */
bool stream_find(const struct stream *stream, struct stream_id id, struct stream_entry *ret_entry);

/* Return the id of the first or last entry; 0-0 if there is none. */
struct stream_id stream_first(const struct stream *stream);
struct stream_id stream_top(const struct stream *stream);

/* An iterator over the entries from an id on, in either direction. Valid until the next write. */
struct stream_walk {
    const struct elements *elements;
    bool is_backward;
    uint64_t block; /* rank of the next block; backward, how many are left */
    struct stream_entry entries[BLOCK_ENTRIES_MAX];
    size_t at;
    size_t end;
};

void stream_walk_begin(const struct stream *stream, struct stream_id from, bool is_backward,
                       struct stream_walk *ret_walk);
bool stream_walk_next(struct stream_walk *walk, struct stream_entry *ret_entry);

/* For a forward walk: the number of entries left in the current block, and that block's last id. */
static inline size_t stream_walk_left(const struct stream_walk *walk)
{
    return walk->end - walk->at;
}

static inline struct stream_id stream_walk_last(const struct stream_walk *walk)
{
    return walk->entries[walk->end - 1].id;
}

/* ---- trimming ---- */

enum stream_trim_by { TRIM_NOTHING, TRIM_LENGTH, TRIM_ID };

struct stream_trim {
    enum stream_trim_by by;
    bool is_rough;       /* removes whole blocks only */
    uint64_t length;     /* how many entries stay */
    struct stream_id id; /* the smallest that stays */
    uint64_t limit;      /* how many entries to remove at most; 0: any number */
};

/* Removes the first entries. Returns how many. */
uint64_t stream_trim(struct stream *stream, const struct stream_trim *trim, struct buf *scratch);

/* Returns how many blocks of entries trimming removes. */
uint64_t stream_trim_blocks(const struct stream *stream, const struct stream_trim *trim);

/* ---- stream_check.c ---- */

/* Whether both trees are in a state that commands could have produced. For snapshots and checks. */
bool stream_is_sound(const struct collection *collection);

/* ---- for stream_check.c ---- */

/* Reads the entries of a block. Returns how many, or 0 if it is damaged. */
size_t stream_block_read(const struct element *block, struct stream_entry entries[]);

/* Reads the facts. Returns false if they are damaged. */
bool stream_facts_read(struct slice value, struct stream *ret_stream);

/* ---- change_stream.c ---- */

bool changes_append(struct map *map);
extern const struct change_stream_hooks change_stream_hooks;

#endif
