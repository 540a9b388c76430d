/*
 * A saved index is a cache of records, so that a scan need not split their texts into words again.
 * It has the keys in the order of the scan, each with the digest of its item. The scan uses a
 * record only if the digest is still the same, and reads all other keys as usual. So an outdated,
 * partial or damaged file only costs time, and an index may change while it is saved.
 *
 *     the node    reads a block ─► index_load_block    index_save_next ─► writes a block
 *                                        │                    ▲
 *     engine_step                 index_load_key       index_save_step
 *
 * The node and the index share a transfer, which exists until both have let it go.
 * docs/reference/data-directory.md has the format.
 */
#ifndef SEARCH_STATE_INDEX_SAVED_INDEX_H
#define SEARCH_STATE_INDEX_SAVED_INDEX_H

#include "search/state/cache_status.h"
#include "search/state/index/record.h"

struct search_engine;

enum {
    SAVED_BLOCK_SIZE = LIMIT(512 * 1024, 128), /* Only the last block is smaller. */
    SAVED_HEADER_SIZE = 8,                     /* of a block: its checksum */
    SAVED_ENTRY_SIZE_MAX = LIMIT(1024 * 1024, 2048),
};

enum saved_entry_kind { SAVED_SEED = 1, SAVED_TERM, SAVED_RECORD };

/* Returns the seed of the first checksum, which covers all that the records depend on. */
uint64_t saved_index_version(const struct search_index *index);

/* Returns the digest by which a record knows its item, or 0 if the item must be read. */
uint64_t saved_index_stamp(const struct map *map, const struct item *item);

/* ---- index_save.c: for the node ---- */

/* Begins to save an index that has changed enough, and takes at most `size_max` bytes. Returns NULL
 * if there is none. Call it about twice a second, so that it can tell when writes have ended. */
struct index_save *index_save_begin(struct search_engine *engine, uint64_t size_max);

/* With CACHE_BLOCK, it has replaced the content of `block`. */
enum cache_status index_save_next(struct index_save *save, struct buf *block);

uint64_t index_save_identity(const struct index_save *save);
void index_save_end(struct index_save *save, bool is_stored);

/* Whether an index has this identity, and is worth a file. */
bool index_save_is_needed(const struct search_engine *engine, uint64_t identity);

/* Notes that the file with this identity no longer exists. */
void index_save_forget(struct search_engine *engine, uint64_t identity);

/* ---- index_save.c: for the engine ---- */

bool index_save_has_work(const struct search_index *index);

/* Saves some records. The index must have read all keys that have changed in the map. */
void index_save_step(struct search_index *index, const struct map *map, uint64_t work);

/* These take NULL. The first one is for a term whose id may be reused. */
void index_save_forget_term(struct index_save *save, uint32_t term);
void index_save_cancel(struct index_save *save);

/* ---- index_load.c: for the node ---- */

/* Returns the load of an index that waits for its file, or NULL. */
struct index_load *index_load_begin(struct search_engine *engine);

enum cache_status index_load_status(const struct index_load *load);

/* Takes the next SAVED_BLOCK_SIZE bytes of the file, or as many as could be read. */
void index_load_block(struct index_load *load, struct slice bytes);

uint64_t index_load_identity(const struct index_load *load);
void index_load_end(struct index_load *load);

/* ---- index_load.c: for the engine ---- */

/* Makes the scan of a new index wait for its file. */
void index_load_expect(struct search_index *index);

/* Whether the scan waits for the next block. */
bool index_load_is_starved(const struct index_load *load);

enum load_result { KEY_IS_LOADED, KEY_IS_UNSAVED, KEY_NEEDS_BLOCK, KEY_LACKS_ROOM };

/* Adds the record of the scan's next item, if the file has it. Fails as record_update does. */
enum load_result index_load_key(struct search_index *index, struct source *source,
                                const struct item *item, struct record_scratch *scratch);

/* After the scan: releases some terms. Returns true when the index has no load any longer. */
bool index_load_finish_step(struct search_index *index);

/* For an index that is freed. Takes NULL. */
void index_load_cancel(struct index_load *load);

#endif
