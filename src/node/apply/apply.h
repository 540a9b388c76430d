/* Applies committed entries to the state machine: apply.c, quarantine/apply_stall.c. */
#ifndef NODE_APPLY_APPLY_H
#define NODE_APPLY_APPLY_H

#include "node/interface/observe.h"
#include "node/interface/view.h"
#include "storage/storage.h"

struct kvapp_node;
struct loans;

/* Detects a leader that has stopped applying committed entries (apply_stall.c). */
struct apply_stall {
    uint64_t limit_ms;
    uint64_t applied_index; /* the applied index at the last check */
    uint64_t since_ms;      /* when applied_index stopped rising */
    uint64_t asked_ms;      /* when leadership transfer was requested, 0: it was not */
};

struct apply {
    struct storage_read read;
    bool is_reading;
    struct buf piece;          /* entries that were read from the disk and are applied next */
    size_t piece_used;         /* offset in `piece` of the next entry to apply */
    uint64_t prefetched_index; /* The keys of entries up to here are in the CPU cache. */
    bool has_more;             /* The last turn did not apply all committed entries. */
    struct entry entry;        /* the entry that is being applied */
    size_t entry_size;         /* size of its encoding */
    bool is_void;              /* Its command is skipped. */
    struct apply_stall stall;
    struct key_counts keys;
    struct observer observers[OBSERVERS_MAX];
    size_t observer_count;
    uint64_t term;            /* of the last entry that was applied; 0: none since the start */
    uint64_t skips;           /* how often a snapshot has replaced entries that were not applied */
    uint64_t recovered_index; /* the last entry in the log when the process started */
};

void apply_committed(struct kvapp_node *node);
/* Whether a client of this server may be waiting for the entry that is being applied. */
bool apply_has_client(struct loans *loans);
/* Counts the keys that the last command has read or that have expired. `is_client` is whether a
 * client of this server sent the command. */
void apply_count_keys(struct kvapp_node *node, bool is_client);
/* Transfers leadership if committed entries have been waiting too long to be applied. */
void apply_stall_check(struct kvapp_node *node);

#endif
