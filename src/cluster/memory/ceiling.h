/*
 * The ceiling: the last defense against the OOM killer. Capacities and budgets predict what a write
 * needs, but it also copies whatever it shares with a snapshot, a reply, a script or a search. So
 * each allocation of an entry is checked against the last reading, and waits if it does not fit:
 *
 *     free memory   0 ─── floor ─────── kept ───────── high line ────────── reserve ───►
 *                           │                              │
 *            an entry waits, and clients        an entry waits for the snapshot,
 *            that hold memory are closed        or before it begins, for compaction
 *
 * Compaction cannot run in the middle of an entry, so it has to come first.
 */
#ifndef CLUSTER_MEMORY_CEILING_H
#define CLUSTER_MEMORY_CEILING_H

#include "cluster/memory/account.h"

struct kv;

/* Whether a snapshot is about to release memory that an allocation of `size` bytes should wait for.
 * May take a reading. */
bool memory_awaits_snapshot(struct memory_account *memory, size_t size);

/* Whether `size` more bytes leave the floor free. May take a reading. */
bool memory_is_above_floor(struct memory_account *memory, size_t size);

/* Whether the present state fits, but one of this size no longer does, because the limit was
 * lowered or the machine has got another member. */
bool memory_has_shrunk_below(const struct memory_account *memory, uint64_t size);

/* The memory of the scripts that share a fork. Unlike an entry, a script can be refused. */
struct fork_memory {
    uint64_t trees;      /* the size of all trees when the fork was made */
    uint64_t room;       /* memory_request_room at that time */
    uint64_t least_room; /* the smallest room of any member, which limits what the fork may write */
    uint64_t missing;    /* the most that the running script's Lua was denied */
};

struct fork_memory memory_of_new_fork(struct memory_account *memory);
void memory_end_fork(struct memory_account *memory);

/* As memory_script_limit, for the Lua of the fork's running script. */
size_t memory_limit_lua(struct memory_account *memory, struct fork_memory *used, size_t held,
                        size_t wanted);

/* Gives the fork a refusal if its commands must not allocate `size` more bytes. */
void memory_check_fork(struct memory_account *memory, const struct fork_memory *used,
                       struct kv *fork, size_t size);

/* Call it when Lua has run out of memory. Returns true if a cache now evicts keys for a retry. */
bool memory_evicts_for_script(struct memory_account *memory, const struct fork_memory *used);

/* Whether the next entry must wait for a compaction, which this then requests. `command` is empty
 * if this server has chosen the entry's budget. Otherwise that may assume more free memory. */
bool memory_awaits_compaction(struct memory_account *memory, struct slice command);

/* Whether memory is below the high line, and a snapshot or a compaction is about to release some.
 * A script would get little memory now. */
bool memory_awaits_release(const struct memory_account *memory);

#endif
