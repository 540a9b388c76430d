/*
 * A slab allocator for long-lived blocks whose owner can move them. malloc mixes blocks of all
 * sizes, so deleting some leaves holes that fit nothing larger and are no whole pages. A slab has
 * slots of one size. Its holes can be counted, and compaction turns them into whole free slabs:
 *
 *     before    │█░█░│░░█░│██░█│░█░░│        after    │████│███░│  two slabs go back to malloc
 *
 * Size classes are 16 bytes apart up to 2 KiB, and then 3%. Larger blocks come from malloc, since
 * their holes are mostly whole pages.
 *
 * A class without free slots first borrows the holes of a larger class. So blocks can shrink
 * without new memory, which lets a full store delete keys. Compaction moves such *guests* home.
 *
 * No decision depends on an address, so the simulator runs this allocator as it is.
 */
#ifndef BASE_SLABS_H
#define BASE_SLABS_H

#include "base/list.h"

#include <stddef.h>
#include <stdint.h>

enum {
    SLAB_CLASSES = 261,
    SLAB_BLOCK_SIZE_MAX = 32 * 1024, /* A larger block is plain memory from malloc. */
};

struct slab;

struct slab_class {
    struct list open;   /* the slabs with free slots, except for those that are being emptied */
    struct slab *spare; /* an empty slab, so that a single block does not cause a malloc */
    struct slabs *slabs;
    uint32_t slot_size;
    uint32_t slot_count;     /* of one slab */
    uint64_t free_count;     /* of all slabs but the spare one */
    uint64_t emptying_count; /* slabs */
};

struct slabs {
    struct slab_class classes[SLAB_CLASSES];
    uint64_t guest_waste; /* the bytes by which the slots of guests are too large */

    /* The running or last compaction: */
    uint32_t pass;
    struct list emptying;
    uint64_t room;      /* bytes that it may allocate for new slabs, */
    uint64_t promised;  /* that the blocks in `emptying` may need, */
    uint64_t allocated; /* that it has allocated, */
    uint64_t freed;     /* and that it has freed */
};

void slabs_init(struct slabs *slabs);

/* Frees the spare slabs. Call it also after the last block was freed. */
void slabs_trim(struct slabs *slabs);

/* Allocates like memory_grow. With NULL for `slabs`, every block comes from malloc. A block must be
 * resized and freed with its present size. */
void *slabs_allocate(struct slabs *slabs, size_t size);
void *slabs_resize(struct slabs *slabs, void *block, size_t size, size_t new_size);
void slabs_free(void *block, size_t size);

/* Returns the bytes that compaction could free if every block could move. */
uint64_t slabs_holes(const struct slabs *slabs);

/*
 * To compact, pass every block to slabs_move once, between these two calls. Blocks may be allocated
 * and freed meanwhile. A block that is left out keeps its slab allocated. Slabs become free only
 * towards the end, and until then compaction needs up to `room` bytes for guests.
 */
void slabs_begin_compaction(struct slabs *slabs, uint64_t room);
uint64_t slabs_end_compaction(struct slabs *slabs); /* returns the bytes that it has gained */

/* Returns the block, which may have moved. Does not pause. */
void *slabs_move(void *block, size_t size);

#endif
