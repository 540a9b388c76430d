/*
 * The writes that a fork (kv_fork) notes. Its batches call fork_mark before each command and
 * fork_note after it; other state machines have no notes, so both do nothing there.
 */
#ifndef STORE_EXECUTOR_FORK_NOTES_H
#define STORE_EXECUTOR_FORK_NOTES_H

#include "store/commands/call.h"
#include "store/commands/store.h"
#include "store/encoding/command.h"
#include "store/encoding/reply_value.h"
#include "store/feature.h"

/* The entries of the next result: store/kv/fork_result.h. */
struct fork_span {
    bool is_exact;        /* Applying them to the store would do what the fork has done. */
    uint64_t base_index;  /* of the entry before them */
    uint64_t base_digest; /* of the map after that entry */
    struct journal_mark base_journal;
    struct map_counts counts;
    uint64_t work;
};

struct fork_notes {
    struct fork_span span;
    struct journal_mark before_command;
    struct buf outputs; /* of that span's finished entries */
    bool is_for_script; /* A script calls the current command, so it cannot block. */
    size_t room; /* bytes of the replies to one request, with what a script gets of its loans */
    struct buf batches; /* what kv_fork_effects returns */
    /* If not empty, the current call is noted with these arguments instead of its own. */
    struct buf arguments;
    uint64_t all_count;
    struct reply refusal; /* of the command that has exceeded a limit; status 0: none has */
    size_t offered_size;  /* of the buffer given to fork_notes_offer; 0: none */
    bool takes_offer;     /* `batches` lacks its last command until fork_notes_take. */
    /* the last batch */
    size_t at; /* where it begins, with its size */
    uint32_t count;
    uint64_t work;
    size_t replies_size;
};

/* An entry's output is what it adds to the journal, apart from hints. A span with more than this is
 * executed again instead of adopted. */
enum { FORK_OUTPUT_SIZE_MAX = 512 * 1024 };

/* Returns the size of the current entry's output so far. */
static inline size_t fork_output_size(const struct store *store)
{
    return journal_output_size(&store->map.journal) +
           (store->effects != NULL ? features_effects()->size(store->effects) : 0);
}

/* Stops recording output, because the store will have to execute this span and all later ones. */
void fork_abandon_span(struct store *store);

/* A cheap substitute for map_digest, to detect writes. Each database has its own multiplier, so
 * moving a key between databases also changes the sum. */
static inline uint64_t fork_fingerprint(const struct map *map)
{
    uint64_t sum = 0;
    for (uint64_t i = 0; i < map->database_count; i++) {
        sum += map->databases[i].items_digest * (2 * i + 1);
    }
    return sum;
}

/* What a command may change: compared before and after it. */
struct fork_mark {
    uint64_t fingerprint; /* only before a write */
    uint64_t work;
    size_t output_size;
};

static inline struct fork_mark fork_mark(const struct store *store, const struct command *command)
{
    if (store->notes == NULL) {
        return (struct fork_mark){0};
    }
    const bool is_write = operation_is_write(command->operation);
    journal_mark(&store->map.journal, &store->notes->before_command);
    return (struct fork_mark){.fingerprint = is_write ? fork_fingerprint(&store->map) : 0,
                              .work = store->work.spent,
                              .output_size = fork_output_size(store)};
}

void fork_note_change(struct store *store, const struct fork_mark *before, struct slice command,
                      size_t reply_size);

void fork_note_replaced(struct store *store, const struct fork_mark *before, struct command call,
                        size_t reply_size);

/* Whether the command has succeeded, and has the trait IS_REMOVAL. It is noted even if there was
 * nothing to remove, so that `kvapp undo` does not bring back what the script meant to delete. */
bool fork_is_removal(const struct command *command, const struct reply *reply);

/* Whether the write may have changed something that fork_fingerprint does not cover. */
bool fork_may_miss_change(const struct command *command, const struct reply *reply);

/* Notes the command, encoded as in a batch, if it has changed something since the mark, or if it is
 * a removal. */
static inline void fork_note(struct store *store, const struct fork_mark *before,
                             const struct command *command, struct slice bytes,
                             const struct reply *reply)
{
    if (store->notes == NULL) {
        return;
    }
    if (store->notes->arguments.size > 0) {
        fork_note_replaced(store, before, *command, reply->data.size);
        return;
    }
    if (operation_is_write(command->operation) &&
        (fork_fingerprint(&store->map) != before->fingerprint ||
         fork_may_miss_change(command, reply) || fork_is_removal(command, reply))) {
        fork_note_change(store, before, bytes, reply->data.size);
    } else if (fork_output_size(store) != before->output_size) {
        /* The store will not execute this command. */
        journal_roll_back(&store->map.journal, &store->notes->before_command);
        store->notes->span.is_exact &= fork_output_size(store) == before->output_size;
    }
}

/* Notes that the current command exceeds a limit that Redis does not have: kv_fork_refusal. */
void fork_note_limit(const struct store *store, int status);

/* Call these two before and after kv_fork_execute to avoid copying a single large command. The
 * notes may take over its buffer, which leaves `commands` empty. */
void fork_notes_offer(struct fork_notes *notes, const struct buf *commands);
void fork_notes_take(struct fork_notes *notes, struct buf *commands);

/* Frees the noted writes. The fork must not execute any more commands. */
void fork_notes_drop(struct fork_notes *notes);

void fork_notes_free(struct fork_notes *notes); /* takes NULL */

#endif
