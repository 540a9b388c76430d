/*
 * The content of one simulated file. It has two versions, the page cache, which processes read and
 * write, and the durable content on the disk, and it knows which sectors differ.
 */
#ifndef SIM_WORLD_SIM_PAGE_CACHE_H
#define SIM_WORLD_SIM_PAGE_CACHE_H

#include "base/prng.h"
#include "sim/world/sim.h"

enum { SIM_PAGE_SIZE = 4096 };

struct sim_slot; /* one page of the file */

struct sim_page_cache {
    struct sim_slot *slots;
    size_t slot_count;
    uint64_t size;         /* as processes see it */
    uint64_t size_at_rest; /* durable; a power loss never makes the file shorter */
    uint32_t *listed;      /* slots whose two pages may differ */
    size_t listed_count;
    size_t listed_capacity;
};

void sim_page_cache_done(struct sim_page_cache *content);

/* Returns the number of bytes, which is less than `size` only at the end of the file. */
size_t sim_page_cache_read(const struct sim_page_cache *content, uint64_t offset, void *bytes,
                           size_t size);

/*
 * Writes to the page cache. New pages reduce *free_pages, and the write ends early when none are
 * left. Returns the number of bytes written.
 */
size_t sim_page_cache_write(struct sim_page_cache *content, uint64_t offset, const void *bytes,
                            size_t size, uint64_t *free_pages);

/* Returns the number of pages that count as used space. */
uint64_t sim_page_cache_pages(const struct sim_page_cache *content);

/* Faults of a sync that reports success. */
enum sim_sync_fault { SIM_SYNC_GOOD, SIM_SYNC_LOSES, SIM_SYNC_MISDIRECTS };

/*
 * Makes the changed sectors of [offset, offset + size) and the size of the file durable. `size`
 * UINT64_MAX: to the end. With a fault, one page is left out or written to another place. Returns
 * true if the fault affected a page.
 */
bool sim_page_cache_sync(struct sim_page_cache *content, uint64_t offset, uint64_t size,
                         enum sim_sync_fault fault, struct prng *prng);

/* Simulates a failed sync: each changed sector becomes durable or not, at random, and all of them
 * count as synced. */
void sim_page_cache_sync_failed(struct sim_page_cache *content, struct prng *prng);

/* Drops synced data from the page cache, so that reads return what is on the disk. */
void sim_page_cache_forget(struct sim_page_cache *content);

/* Simulates a power loss: randomly decides the fate of each changed sector. Then the page cache has
 * the durable content. */
void sim_page_cache_power_loss(struct sim_page_cache *content, const struct sim_disk_faults *faults,
                               struct prng *prng, struct sim_counters *counters, uint64_t *damage);

/* Copies the durable content to both versions of *ret_copy, which must be empty. */
void sim_page_cache_copy_at_rest(const struct sim_page_cache *content,
                                 struct sim_page_cache *ret_copy);

/* Flips one bit on the disk, and in the page cache unless that sector has changes. */
void sim_page_cache_flip(struct sim_page_cache *content, uint64_t offset, unsigned bit);

/* Makes the page at the offset unreadable until a part of it is written. */
void sim_page_cache_break(struct sim_page_cache *content, uint64_t offset);

/* Returns true if these bytes include an unreadable page. */
bool sim_page_cache_is_broken(const struct sim_page_cache *content, uint64_t offset, size_t size);

#endif
