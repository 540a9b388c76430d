/*
 * Lets searches run side by side, each on its own fork, while the server applies entries. A search
 * starts once its index describes the store. Its hold then freezes that index, which sets changed
 * keys aside instead of reading them:
 *
 *     hold_delay ─► hold_begin ─► frozen ─► hold_thaw ─► hold_end
 *                                        │ somebody needs the index to move on: `is_wanted`
 *                                        └─► the search copies its hits, and thaws early
 *
 * After the thaw, a search uses only the schema and the analyzer of the index.
 */
#ifndef SEARCH_STATE_INDEX_HOLD_H
#define SEARCH_STATE_INDEX_HOLD_H

#include "search/state/index/engine.h"

struct search_parts;

struct index_hold {
    struct list link; /* in engine->holds while it is frozen */
    const struct pauser *pauser;
    struct search_index **indexes;
    size_t count;
    size_t capacity;
    bool is_shared;                   /* by the searches of a batch, so none of them may thaw it */
    const struct search_parts *parts; /* for SEARCH_MERGE, which holds no index; or NULL */
};

/* Why the searches of a read cannot start yet. */
enum search_delay {
    DELAY_NONE,
    DELAY_BACKLOG, /* engine_step has to read changed keys. */
    DELAY_OTHER,   /* Ask again when engine->has_news is set. */
    DELAY_SCAN,    /* The same, but it may take long. */
};

/* Whether the command, or a command of its batch, needs a hold. */
bool hold_is_needed(const struct command *read);

/* Asks the holds that are in the way to thaw. A search that will fail anyway has no delay. */
enum search_delay hold_delay(struct search_engine *engine, const struct map *map,
                             const struct command *read);

/* Freezes the indexes that the read names, for the task of `pauser`. An index that is not up to
 * date is left out, so its search fails. Set `hold` in the store of a new fork of `map`. */
void hold_begin(struct index_hold *hold, struct search_engine *engine, const struct map *map,
                const struct command *read, const struct pauser *pauser);

/* Returns the index of a catalog entry, or NULL if it was left out. */
struct search_index *hold_find(const struct index_hold *hold, const struct catalog_entry *entry);

static inline bool hold_is_frozen(const struct index_hold *hold)
{
    return !list_empty(&hold->link);
}

/* Returns the bytes of the keys that its indexes have set aside. */
size_t hold_deferred_size(const struct index_hold *hold);

void hold_thaw(struct index_hold *hold, struct search_engine *engine);
void hold_end(struct index_hold *hold, struct search_engine *engine);

/* Returns one of the holds that freeze the index, or NULL. */
const struct index_hold *hold_on_index(const struct search_engine *engine,
                                       const struct search_index *index);

#endif
