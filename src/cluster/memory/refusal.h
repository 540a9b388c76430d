/*
 * Refuses writes for lack of memory, and explains why: which member's limit is reached, what fills
 * it, and the remedy.
 */
#ifndef CLUSTER_MEMORY_REFUSAL_H
#define CLUSTER_MEMORY_REFUSAL_H

#include "cluster/memory/account.h"

struct request;

/* Writes a remedy, such as "keys take 90 MiB: delete keys or add memory", in under 100 bytes. */
void memory_advise(enum memory_consumer consumer, uint64_t bytes, char *text, size_t size);

/* Returns what to do about a refusal for lack of memory: `usual`, or to wait for a compaction. */
const char *memory_remedy(const struct memory_account *account, const char *usual);

/* Leader: whether the state has reached the size that the member with the least memory can hold,
 * and no eviction is going to change that. */
bool memory_is_full(const struct memory_account *account);

enum memory_left {
    MEMORY_ENOUGH, /* also in a full cache that has keys to evict */
    MEMORY_LOW,    /* The state has reached nine tenths of the size at which puts are rejected. */
    MEMORY_FULL,   /* Puts are rejected, or were in the last seconds. */
};

/* Returns how much room the state has. If it is not enough, also returns the member with the least
 * memory, and writes a sentence with its limit, what fills it, and the remedy. A server that does
 * not lead knows only its own memory. */
enum memory_left memory_look(const struct memory_account *account, uint64_t *ret_member, char *text,
                             size_t size);

/* Leader: whether a write that needs space is allowed despite memory_is_full. That is true for the
 * entries of a large delete (OPTION_MAY_FREE), whose parts may use some of the reserve. */
bool memory_spares(const struct memory_account *account, struct slice write);

/* Leader: returns the `capacity` for an entry's budget. */
uint64_t memory_logged_capacity(const struct memory_account *account);

/* Leader: returns the bytes by which the state may still grow. */
uint64_t memory_growth_left(const struct memory_account *account);

/* Leader: returns the part of that which one entry may take. Holes do not count, because they only
 * fit small values of certain sizes, and an entry cannot wait for their compaction. */
uint64_t memory_entry_room(const struct memory_account *account);

/* Leader: returns how much of memory_growth_left a cache's snapshots hold for removed keys. */
uint64_t memory_held_by_snapshots(const struct memory_account *account);

/* Leader: returns the least free memory of any member, without regard to `maxmemory`. An older
 * member that reports only that limit is assumed to have as much as this server. */
uint64_t memory_system_left(const struct memory_account *account);

/* Leader: returns how much every member can allocate before its memory is critical. */
uint64_t memory_system_room(const struct memory_account *account);

/* Leader: rejects a JOIN if some member has no memory to copy its upload, and returns true. */
bool memory_rejects_large_write(const struct memory_account *account, const struct request *request,
                                struct slice write);

/* Returns the size of the upload that a write copies and executes; 0: none, or a small one. */
uint64_t memory_joined_size(struct slice write);

/* Leader: rejects a write whose result is too large for the memory that is left, and returns true.
 * `growth` is the size of the result; UINT64_MAX: it cannot be known now. */
bool memory_rejects_growth(const struct memory_account *account, const struct request *request,
                           uint64_t growth);

/* Rejects one write for its size, with a sentence that begins with `what`. */
void memory_refuse_size(const struct memory_account *account, const struct request *request,
                        const char *what, uint64_t bytes);

/* Rejects a put because memory_is_full. */
void memory_refuse(struct memory_account *account, const struct request *request);

/* Call it once a turn after a refusal. Logs when writes have been accepted again for a while. */
void memory_check_recovery(struct memory_account *account);

#endif
