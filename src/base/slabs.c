/*
 *     slab    struct slab │ slot │ slot │ ...
 *     slot    its slab, or while it is free the next free slot │ block
 */
#include "base/slabs.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "base/memory.h"

#include <stdlib.h>
#include <string.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(address, size) ((void)(address), (void)(size))
#define ASAN_UNPOISON_MEMORY_REGION(address, size) ((void)(address), (void)(size))
#endif

enum {
    STEP = 16,
    HEADERS_SIZE = 64, /* The coarse classes fit a power of two and this many more bytes. */
    FINE_BITS = 11,
    FINE_SIZE_MAX = (1 << FINE_BITS) + HEADERS_SIZE,
    FINE_CLASS_MAX = FINE_SIZE_MAX / STEP,
    DOUBLING_BITS = 5, /* There are 32 coarse classes for each doubling of the size. */
    DOUBLING_CLASSES = 1 << DOUBLING_BITS,
    /* With its headers, a slab stays just below a multiple of the page size. */
    SLOTS_SIZE = LIMIT(32 * 1024, 2 * 1024) - 2 * HEADERS_SIZE,
    SLOT_COUNT_MIN = 4,
    SLOTS_OFFSET = 56,  /* aligns the blocks as malloc does */
    LENDER_FACTOR = 16, /* A guest's slot is at most this many times too large. */
};

union slot {
    struct slab *slab; /* NULL: the slot has come from malloc */
    union slot *next;
};

struct slab {
    struct list link; /* in `open` or `emptying`, unless the slab is full */
    struct slab_class *size_class;
    union slot *free;
    uint32_t pass;       /* the last compaction that has decided whether to empty it */
    uint32_t guest_size; /* the slots that its guests would take in their own classes */
    uint16_t used_count;
    uint16_t guest_count;
    bool is_emptying;
};

STATIC_CHECK(sizeof(struct slab) <= SLOTS_OFFSET, "the slots follow the header");

/* ---- size classes ---- */

static size_t class_number(size_t block_size)
{
    const size_t size = sizeof(union slot) + block_size;
    if (size <= FINE_SIZE_MAX) {
        return (size + STEP - 1) / STEP;
    }
    const size_t last = size - HEADERS_SIZE - 1;
    const size_t bits = (size_t)(63 - __builtin_clzll(last));
    return FINE_CLASS_MAX + 1 + (bits - FINE_BITS) * DOUBLING_CLASSES +
           (last >> (bits - DOUBLING_BITS)) % DOUBLING_CLASSES;
}

static size_t slot_size_of(size_t number)
{
    if (number <= FINE_CLASS_MAX) {
        return larger(number, 1) * STEP;
    }
    const size_t coarse = number - FINE_CLASS_MAX - 1;
    const size_t shift = FINE_BITS - DOUBLING_BITS + coarse / DOUBLING_CLASSES;
    return ((DOUBLING_CLASSES + coarse % DOUBLING_CLASSES + 1) << shift) + HEADERS_SIZE;
}

static size_t slab_size(const struct slab_class *size_class)
{
    return SLOTS_OFFSET + (size_t)size_class->slot_count * size_class->slot_size;
}

/* Whether the class has the free slots to empty `count` more slabs. */
static bool has_surplus(const struct slab_class *size_class, uint64_t count)
{
    return size_class->free_count >= (size_class->emptying_count + count) * size_class->slot_count;
}

void slabs_init(struct slabs *slabs)
{
    CHECK(class_number(SLAB_BLOCK_SIZE_MAX) == SLAB_CLASSES - 1);
    *slabs = (struct slabs){0};
    list_init(&slabs->emptying);
    for (size_t number = 0; number < SLAB_CLASSES; number++) {
        struct slab_class *size_class = &slabs->classes[number];
        list_init(&size_class->open);
        size_class->slabs = slabs;
        size_class->slot_size = (uint32_t)slot_size_of(number);
        size_class->slot_count =
            (uint32_t)larger(SLOTS_SIZE / size_class->slot_size, SLOT_COUNT_MIN);
    }
}

uint64_t slabs_holes(const struct slabs *slabs)
{
    uint64_t size = slabs->guest_waste;
    for (size_t number = 0; number < SLAB_CLASSES; number++) {
        const struct slab_class *size_class = &slabs->classes[number];
        if (size_class->free_count >= size_class->slot_count) {
            size += size_class->free_count / size_class->slot_count * slab_size(size_class);
        }
    }
    return size;
}

/* ---- slabs ---- */

static struct slab *first_open(const struct slab_class *size_class)
{
    return CONTAINER_OF(size_class->open.next, struct slab, link);
}

/* The slot that was freed last is used first, since it is in the CPU cache. */
static void open_slab(struct slab *slab)
{
    list_push(slab->size_class->open.next, &slab->link);
}

/* The caller has claimed the memory. */
static struct slab *slab_new(struct slab_class *size_class)
{
    struct slab *slab;
    while ((slab = memory_try_grow(NULL, slab_size(size_class))) == NULL) {
        memory_find(slab_size(size_class));
    }
    *slab = (struct slab){.size_class = size_class};
    list_init(&slab->link);
    for (size_t i = size_class->slot_count; i-- > 0;) {
        union slot *slot = (void *)((uint8_t *)slab + SLOTS_OFFSET + i * size_class->slot_size);
        slot->next = slab->free;
        slab->free = slot;
        ASAN_POISON_MEMORY_REGION(slot + 1, size_class->slot_size - sizeof *slot);
    }
    return slab;
}

static void add_slab(struct slab_class *size_class)
{
    struct slab *slab = size_class->spare;
    size_class->spare = NULL;
    slab = slab != NULL ? slab : slab_new(size_class);
    size_class->free_count += size_class->slot_count;
    slab->pass = size_class->slabs->pass;
    open_slab(slab);
}

static __attribute__((noinline)) void remove_slab(struct slab *slab)
{
    struct slab_class *size_class = slab->size_class;
    list_remove(&slab->link);
    size_class->free_count -= size_class->slot_count;
    if (slab->is_emptying) {
        size_class->emptying_count--;
        size_class->slabs->freed += slab_size(size_class);
    } else if (size_class->spare == NULL && size_class->free_count == 0) {
        size_class->spare = slab;
        return;
    }
    free(slab);
}

void slabs_trim(struct slabs *slabs)
{
    for (size_t number = 0; number < SLAB_CLASSES; number++) {
        free(slabs->classes[number].spare);
        slabs->classes[number].spare = NULL;
    }
}

/* ---- blocks ---- */

static union slot *slot_of(void *block)
{
    return (union slot *)block - 1;
}

static inline void *take_slot(struct slab_class *size_class, size_t size)
{
    struct slab *slab = first_open(size_class);
    union slot *slot = slab->free;
    slab->free = slot->next;
    slab->used_count++;
    size_class->free_count--;
    if (slab->free == NULL) {
        list_remove(&slab->link);
    }
    slot->slab = slab;
    ASAN_UNPOISON_MEMORY_REGION(slot + 1, size);
    return slot + 1;
}

/* Returns the smallest larger class that has this surplus, or NULL. */
static struct slab_class *find_lender(struct slab_class *size_class, uint64_t surplus)
{
    const struct slab_class *end = size_class->slabs->classes + SLAB_CLASSES;
    for (struct slab_class *other = size_class + 1;
         other < end && other->slot_size <= LENDER_FACTOR * size_class->slot_size; other++) {
        if (!list_empty(&other->open) && has_surplus(other, surplus)) {
            return other;
        }
    }
    return NULL;
}

/* Holes may appear while this waits for the memory of a new slab. Then any of them will do. */
static __attribute__((noinline)) void *take_other_slot(struct slab_class *size_class, size_t size)
{
    for (uint64_t surplus = 2; list_empty(&size_class->open); surplus = 0) {
        struct slab_class *lender =
            size_class->spare == NULL ? find_lender(size_class, surplus) : NULL;
        if (lender != NULL) {
            first_open(lender)->guest_count++;
            first_open(lender)->guest_size += size_class->slot_size;
            size_class->slabs->guest_waste += lender->slot_size - size_class->slot_size;
            return take_slot(lender, size);
        }
        if (size_class->spare != NULL || memory_claim(slab_size(size_class))) {
            add_slab(size_class);
        }
    }
    return take_slot(size_class, size);
}

void *slabs_allocate(struct slabs *slabs, size_t size)
{
    if (size > SLAB_BLOCK_SIZE_MAX) {
        return memory_grow(NULL, size);
    }
    if (slabs == NULL) {
        union slot *slot = memory_grow(NULL, sizeof *slot + size);
        slot->slab = NULL;
        return slot + 1;
    }
    memory_await_permit(size);
    struct slab_class *size_class = &slabs->classes[class_number(size)];
    return list_empty(&size_class->open) ? take_other_slot(size_class, size)
                                         : take_slot(size_class, size);
}

void slabs_free(void *block, size_t size)
{
    if (size > SLAB_BLOCK_SIZE_MAX) {
        free(block);
        return;
    }
    union slot *slot = slot_of(block);
    struct slab *slab = slot->slab;
    if (slab == NULL) {
        free(slot);
        return;
    }
    struct slab_class *size_class = slab->size_class;
    const struct slab_class *home =
        slab->guest_count == 0 ? size_class : &size_class->slabs->classes[class_number(size)];
    if (home != size_class) {
        slab->guest_count--;
        slab->guest_size -= home->slot_size;
        size_class->slabs->guest_waste -= size_class->slot_size - home->slot_size;
    }
    if (slab->free == NULL && !slab->is_emptying) {
        open_slab(slab);
    }
    ASAN_POISON_MEMORY_REGION(block, size_class->slot_size - sizeof *slot);
    slot->next = slab->free;
    slab->free = slot;
    size_class->free_count++;
    if (--slab->used_count == 0) {
        remove_slab(slab);
    }
}

void *slabs_resize(struct slabs *slabs, void *block, size_t size, size_t new_size)
{
    if (size > SLAB_BLOCK_SIZE_MAX && new_size > SLAB_BLOCK_SIZE_MAX) {
        return memory_resize(block, size, new_size);
    }
    if (larger(size, new_size) <= SLAB_BLOCK_SIZE_MAX && slot_of(block)->slab != NULL &&
        class_number(size) == class_number(new_size)) {
        ASAN_UNPOISON_MEMORY_REGION(block, new_size);
        return block;
    }
    void *other = memcpy(slabs_allocate(slabs, new_size), block, least(size, new_size));
    slabs_free(block, size);
    return other;
}

/* ---- compaction ---- */

void slabs_begin_compaction(struct slabs *slabs, uint64_t room)
{
    slabs->pass++;
    slabs->room = room;
    slabs->promised = slabs->allocated = slabs->freed = 0;
}

/* Decides once per pass, at the first block that compaction meets in the slab, so that either all
 * of its blocks move or none. A slab is emptied only if it has holes and the pass has room for the
 * blocks that do not fit the free slots of other slabs. */
static void choose_whether_to_empty(struct slab *slab)
{
    struct slab_class *size_class = slab->size_class;
    struct slabs *slabs = size_class->slabs;
    const bool do_fit = has_surplus(size_class, 1);
    const uint64_t own_size =
        (uint64_t)(slab->used_count - slab->guest_count) * size_class->slot_size;
    const uint64_t needed = slab->guest_size + (do_fit ? 0 : own_size);
    const bool has_holes = slab->guest_count > 0 || (slab->free != NULL && do_fit);
    slab->pass = slabs->pass;
    if (!has_holes || slabs->promised + needed > slabs->room) {
        return;
    }
    slabs->promised += needed;
    slab->is_emptying = true;
    size_class->emptying_count++;
    list_move_node(&slabs->emptying, &slab->link);
}

void *slabs_move(void *block, size_t size)
{
    struct slab *slab = size > SLAB_BLOCK_SIZE_MAX ? NULL : slot_of(block)->slab;
    if (slab == NULL) {
        return block;
    }
    struct slabs *slabs = slab->size_class->slabs;
    if (slab->pass != slabs->pass) {
        choose_whether_to_empty(slab);
    }
    struct slab_class *home = &slabs->classes[class_number(size)];
    if (!slab->is_emptying || (list_empty(&home->open) && slabs->allocated > slabs->room)) {
        return block;
    }
    if (list_empty(&home->open)) {
        slabs->allocated += slab_size(home);
        add_slab(home);
    }
    first_open(home)->pass = slabs->pass; /* Compaction will not meet this block again. */
    void *moved = memcpy(take_slot(home, size), block, size);
    slabs_free(block, size);
    return moved;
}

uint64_t slabs_end_compaction(struct slabs *slabs)
{
    LIST_DRAIN (struct slab, slab, &slabs->emptying, link) {
        slab->is_emptying = false;
        slab->size_class->emptying_count--;
        if (slab->free != NULL) {
            open_slab(slab);
        }
    }
    return minus(slabs->freed, slabs->allocated);
}
