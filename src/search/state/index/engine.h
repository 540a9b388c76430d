/*
 * The search engine of a server: its indexes, and the keys that they have yet to read.
 *
 *     a write ─► the journal ─► backlog ┬─► engine_step, in slices ──────┬─► record_update
 *     existing keys ─► the index's scan ┴─► engine_acquire, for a script ┘
 *
 * An index describes a store exactly once the backlog is empty, its scan has ended, and it has read
 * the keys whose expiry has passed. That store may be a fork: the indexes then read the keys that
 * the fork has changed, and those keys become dirty again for the next user of the engine.
 * Scripts and transactions search that way, and have the engine to themselves. Plain reads only use
 * indexes that are up to date, and share them: hold.h.
 *
 * An index without work sleeps, so that a turn takes no longer with a thousand indexes.
 */
#ifndef SEARCH_STATE_INDEX_ENGINE_H
#define SEARCH_STATE_INDEX_ENGINE_H

#include "search/state/index/index.h"

/* ---- the directory of indexes ---- */

/* Finds the indexes of a server by their names, and by the keys that they may cover, in logarithmic
 * time. It is built anew when the catalog changes. */

/* The prefixes are sorted, and form a tree. */
struct prefix_node {
    uint64_t head; /* ordered_of_text */
    struct slice prefix;
    uint32_t position;                /* of its index */
    const struct prefix_node *parent; /* the last earlier prefix with which this one begins */
};

/* A zeroed struct is empty. */
struct index_directory {
    struct arena arena;
    struct search_index **indexes; /* in the order of their names */
    size_t count;
    struct prefix_node *prefixes;
    size_t prefix_count;
};

/* Returns the longest prefix of a key, whose ancestors are all the others; or NULL. */
const struct prefix_node *directory_match(const struct index_directory *directory,
                                          struct slice key);

/* ---- the engine ---- */

struct cursors;

struct search_engine {
    struct list indexes;       /* struct search_index, in the order of their names */
    struct list dropped;       /* those that are being freed */
    struct list holds;         /* struct index_hold, those that are frozen */
    struct list awake;         /* those of `indexes` that may have work, by their `awake_link` */
    uint64_t asleep_memory;    /* of the others */
    uint64_t asleep_expiry_ms; /* Nothing of theirs expires before this. */
    struct index_directory directory;
    struct vector_pool *vectors;
    struct cursors *cursors;
    uint64_t seed;
    uint64_t catalog_digest; /* of the definitions that `indexes` has */
    uint64_t past_failures;  /* of the indexes that were dropped */
    bool is_busy;            /* A step or a script's search has begun, and may have paused. */
    bool has_news;           /* A search that has had to wait may succeed now. */
    bool is_rebuilding;      /* All indexes were lost at once, and not all are back: engine_rest. */
    uint64_t ended_scans;
    uint64_t visits; /* dirty keys so far */

    struct buf backlog;  /* dirty keys, each with its size */
    size_t backlog_read; /* bytes of them that are indexed */
    struct map *origin;  /* of the current forks */
    size_t fork_read;    /* bytes of the fork's dirty keys that the indexes reflect */
    struct buf borrowed; /* the keys that were read from a fork */

    /* The node sets these limits, which are off by default: */
    int64_t room;       /* bytes by which the indexes may grow */
    int64_t scan_room;  /* the same for scans, which must leave room for keys */
    bool expects_room;  /* A scan waits for memory instead of failing. */
    uint64_t step_work; /* of one slice */
    uint64_t now_ms;

    /* The simulator lowers these two. */
    uint64_t saved_memory_min; /* A smaller index is built quickly anyway. */
    /* After FT.ALTER, all searches wait this long for the new fields, so that they see them at once
     * in a small index. Afterwards, only those wait that name a new field. */
    uint64_t alter_wait_ms;

    /* Whether an update has recently crashed a server (cluster/quarantine); or NULL. */
    bool (*is_suspect)(void *context, const struct raw_request *update);
    /* Returns the largest reply for which memory is free now; or NULL. */
    size_t (*reply_room)(void *context);
    /* Returns what `room` would be if it were set now; or NULL. */
    int64_t (*current_room)(void *context);
    /* Whether there is a saved index with this identity; or NULL. */
    bool (*has_file)(void *context, uint64_t identity);
    /* Cancels the running script, and starts it again when a scan has ended. NULL: a script does
     * the rest of a scan itself. */
    void (*defer_script)(void *context);
    void *context;
};

#define ENGINE_FOR_EACH(index, list)                                                               \
    for (struct search_index * (index) = engine_index_after(list, list); (index) != NULL;          \
         (index) = engine_index_after(list, &(index)->link))

static inline struct search_index *engine_index_after(const struct list *list,
                                                      const struct list *link)
{
    return link->next == list ? NULL : CONTAINER_OF(link->next, struct search_index, link);
}

/* The loop's body may wake indexes, and put the current one to sleep or drop it. */
#define ENGINE_FOR_EACH_AWAKE(index, engine)                                                       \
    for (struct search_index * (index) = engine_awake_after(engine, &(engine)->awake), *following; \
         (index) != NULL && (following = engine_awake_after(engine, &(index)->awake_link), true);  \
         (index) = following)

static inline struct search_index *engine_awake_after(const struct search_engine *engine,
                                                      const struct list *link)
{
    return link->next == &engine->awake ? NULL
                                        : CONTAINER_OF(link->next, struct search_index, awake_link);
}

/* `seed` is a random number. Set store->search to let a store's commands use the engine. */
struct search_engine *engine_new(uint64_t seed);
void engine_free(struct search_engine *engine);

/* Lets the scripts of a new fork of `origin` search. Only one such fork may exist at a time. */
void engine_serve_fork(struct search_engine *engine, struct store *fork, struct map *origin);

/* Returns the index of a catalog entry, or NULL if the engine is outdated. */
struct search_index *engine_find(const struct search_engine *engine,
                                 const struct catalog_entry *entry);

/* Whether `indexes` differs from the map's catalog, or has missed changes. */
bool engine_is_outdated(const struct search_engine *engine, const struct map *map);

/* Opens and drops indexes so that it is not. */
void engine_open_indexes(struct search_engine *engine, struct map *map);

/* Call it before an index changes, or gets work. */
void engine_wake(struct search_engine *engine, struct search_index *index);

/* Wakes the indexes in which something has expired. */
void engine_wake_expired(struct search_engine *engine, const struct map *map);

/* Lets the indexes without work sleep. The engine must not be busy. */
void engine_rest(struct search_engine *engine, const struct map *map);

/* Drops an index, which is in a list. The second function is for a map that loses its content. */
void engine_drop(struct search_engine *engine, struct search_index *index);
void engine_drop_all(struct search_engine *engine);

/* Replaces an index that does not fit with an empty one, which it returns. */
struct search_index *engine_abandon(struct search_engine *engine, struct search_index *index,
                                    const struct map *map);

/* Describes an update for the quarantine. The result refers to `words`. */
static inline struct raw_request engine_subject(const struct search_index *index, struct slice key,
                                                struct slice words[2])
{
    words[0] = index->schema->definition;
    words[1] = key;
    return (struct raw_request){.name = "an index update", .at = words, .count = 2};
}

static inline bool engine_suspects(const struct search_engine *engine,
                                   const struct raw_request *subject)
{
    return engine->is_suspect != NULL && engine->is_suspect(engine->context, subject);
}

/* Scans a failed index again if the cause may be gone, and measures the sleeping indexes, whose
 * vectors may have been tidied. Call it about once a second. */
void engine_retry(struct search_engine *engine, const struct map *map);

/* Frees a part of the dropped indexes, even if the engine is busy. Returns true if none is left, or
 * only those that searches hold. */
bool engine_free_step(struct search_engine *engine);

/* Whether the scripts that have given way to searches can have their indexes now. */
bool engine_has_thawed(const struct search_engine *engine);

/* Call it when those scripts have run. */
void engine_end_reservations(struct search_engine *engine);

struct engine_memory {
    uint64_t total;
    uint64_t provisional; /* of the indexes that are being scanned or freed */
};

struct engine_memory engine_memory(const struct search_engine *engine);

/* ---- catch_up.c ---- */

/* Returns the bytes of the keys that the indexes have yet to read. */
static inline size_t engine_backlog(const struct search_engine *engine, const struct map *map)
{
    return engine->backlog.size - engine->backlog_read +
           map->journal.sections[JOURNAL_INDEXES].size;
}

bool engine_has_work(const struct search_engine *engine, const struct map *map);

/* Does one slice of work. It pauses only within a large document. The engine must not be busy. */
void engine_step(struct search_engine *engine, struct store *store);

/* ---- acquire.c ---- */

/* Returns the index of a catalog entry, which describes exactly this store, or NULL with an error.
 * With TAKES_PARTIAL_INDEX, its scan may not have ended. Unless the store has a hold, the engine is
 * busy until engine_release. */
struct search_index *engine_acquire(struct store *store, const struct catalog_entry *entry,
                                    struct search_error *error);

/* Sets the error for a search that needs what a scan has yet to read. A script waits instead. */
void engine_fail_unscanned(const struct store *store, const struct search_index *index,
                           struct search_error *error);

void engine_release(struct store *store, struct search_index *index);

#endif
