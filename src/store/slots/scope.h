/*
 * Which shard a command belongs to. The executor, the native front and the client library all
 * decide it here, so they cannot disagree.
 */
#ifndef STORE_SLOTS_SCOPE_H
#define STORE_SLOTS_SCOPE_H

#include "base/pins.h"
#include "store/commands/call.h"

/* Iterates over the slots that a checked command needs, which must not be a batch. Users, settings,
 * pinned keys and databases 1 to 15 have SLOT_OF_FIRST_SHARD, and local keys have none. */
struct command_slots {
    struct command_keys keys;
    const struct pins *pins;
    bool is_key; /* The last slot is that of `key`, in database 0. */
    struct slice key;
    bool needs_first_shard;
};

void command_slots_begin(struct command_slots *slots, const struct command *command,
                         const struct pins *pins);
bool command_slots_next(struct command_slots *slots, unsigned *ret_slot); /* false at the end */

/* Whether a command, or one in its batch, changes what all shards share: shared_items.h. */
bool command_changes_shared_items(const struct command *command);

static inline bool row_changes_libraries(const struct command_row *row)
{
    return row->number / CALLS_PER_BLOCK == FUNCTION_CALLS && (row->flags & ROW_WRITES) != 0;
}

/* Whether it, or one in its batch, is about search indexes, which every shard knows. */
bool command_uses_indexes(const struct command *command);

/* Whether it is a batch with a command for which command_searches_all_shards holds. */
bool batch_searches_all_shards(const struct command *command);

enum {
    SHARD_ANY = -1,     /* Every shard can execute it, with the same meaning. */
    SHARD_EACH = -2,    /* It needs no slot, and would cover only the shard that executes it. */
    SHARD_SEVERAL = -3, /* Its keys belong to different shards. */
};

/* Returns the shard of a checked command or batch, or one of the above. `owners` is that of the
 * directory. */
int command_shard(const struct command *command, const uint8_t *owners, const struct pins *pins);

/* Whether a checked command or batch has a key whose placement is changing. */
bool command_is_blocked(const struct command *command, const struct pins *pins);

/* ---- the scope of FT.* commands: search/state/merge/search_parts.h has their steps ---- */

/* Whether a call needs the documents of all shards: FT.SEARCH, FT.AGGREGATE, FT.HYBRID, FT.INFO and
 * FT.TAGVALS. */
static inline bool call_searches_all_shards(int64_t number)
{
    return number == 4700 || number == 4800 || number == 4802 || number == 4900 || number == 4901;
}

static inline bool command_searches_all_shards(const struct command *command)
{
    return command->operation == OPERATION_READ_CALL && call_searches_all_shards(command->number);
}

/* Whether the row is one of index_definition_rows, which use only the catalog of indexes. */
static inline bool row_is_of_catalog(const struct command_row *row)
{
    return row->number / CALLS_PER_BLOCK == INDEX_DEFINITION_CALLS;
}

static inline bool row_changes_catalog(const struct command_row *row)
{
    return row_is_of_catalog(row) && (row->flags & ROW_WRITES) != 0;
}

/* A call has its step in `last`, above the version of the client's protocol. */
enum search_step {
    SEARCH_WHOLE, /* the command of a client */
    SEARCH_FIRST,
    SEARCH_SCORED, /* The statistics of all shards are an additional last argument. */
    SEARCH_MERGE,  /* Its status is KV_ERR_CONDITION if the server has another definition. */
    SEARCH_CHOSEN, /* The statistics and a choice of hits are two additional last arguments. */
};

enum { SEARCH_STEP_SHIFT = 8, SEARCH_PROTOCOL_MASK = (1 << SEARCH_STEP_SHIFT) - 1 };

static inline uint64_t search_step_of(uint64_t last)
{
    return last >> SEARCH_STEP_SHIFT;
}

/* Whether it is a client's FT.DROPINDEX with DD, or its FT.DROP without KEEPDOCS. */
bool command_drops_documents(const struct command *command);

/* Whether it is the SEARCH_FIRST of such a command, which deletes one shard's documents and keeps
 * the index. Its reply is a part without a body. */
bool command_is_deletion_step(const struct command *command);

#endif
