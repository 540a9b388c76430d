/*
 * malloc takes the smallest hole that fits, and extends the heap only if there is none. So a block
 * has come from a hole if the process has not grown. An unmapped hole is an allocated block:
 *
 *     struct unmapped_hole │ padding │ unmapped pages │ padding
 *
 * The padding is lost, and each hole splits a mapping, so their number is limited. Near the limit,
 * the oldest ones go back to malloc, which merges them with their free neighbors.
 */
#include "io/heap_holes.h"

#include "base/amounts.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    BLOCKS_MAX = 256,               /* that one call allocates */
    TAKEN_COUNT_MAX = 32 * 1024,    /* Each may cost a page fault. */
    UNCHECKED_SIZE = 128 * 1024,    /* by which heap_holes_take may extend the heap */
    UNMAPPED_PAGES_MIN = 32,        /* Smaller holes are more useful for new keys. */
    UNMAPPED_COUNT_MAX = 16 * 1024, /* The kernel allows 65,530 mappings by default. */
    PAGES_PER_HOLE = 32,            /* of the heap. The padding takes one of them on average. */
    BORROWED_PARTS = 4, /* of what is available, for one block or for the recycled holes */
};

struct unmapped_hole {
    struct unmapped_hole *next;
    uint8_t *pages;
    size_t size;
};

uint64_t heap_holes_size(void)
{
    return mallinfo2().fordblks;
}

/* ---- allocating holes ---- */

static int open_statm(void)
{
    return open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
}

/* Returns the pages of data that the process has mapped, or 0 if that is unknown. */
static uint64_t data_pages(int statm)
{
    enum { DATA_FIELD = 6 };
    char text[128] = "";
    uint64_t pages = 0;
    char *at = text;
    const bool is_read = pread(statm, text, sizeof text - 1, 0) > 0;
    for (int field = 0; is_read && field < DATA_FIELD; field++) {
        pages = strtoull(at, &at, 10);
    }
    return pages;
}

/* Returns NULL if the heap has no hole of this size. `pages` is the result of data_pages. A failed
 * attempt may leave the heap extended, so *end keeps its address: that space is no hole. */
static void *allocate_hole(int statm, uint64_t pages, size_t size, uintptr_t *end)
{
    void *block = malloc(size);
    if (pages == 0 || (uintptr_t)block == *end || data_pages(statm) > pages) {
        *end = (uintptr_t)block;
        free(block);
        return NULL;
    }
    return block;
}

void *heap_holes_take(size_t size)
{
    const int statm = open_statm();
    if (statm < 0) {
        return NULL;
    }
    const uint64_t pages = data_pages(statm);
    const size_t unchecked_count = UNCHECKED_SIZE / size + 1;
    uintptr_t end = 0;
    void *list = NULL;
    for (size_t count = 0; count < TAKEN_COUNT_MAX; count++) {
        void *block =
            count % unchecked_count == 0 ? allocate_hole(statm, pages, size, &end) : malloc(size);
        if (block == NULL) {
            break;
        }
        list = memcpy(block, &list, sizeof list);
    }
    (void)close(statm);
    return list;
}

/* ---- unmapping ---- */

/* Takes over the block. Returns false if the kernel has refused. */
static bool unmap(struct unmapped_holes *holes, uint8_t *block, size_t size, size_t page_size)
{
    struct unmapped_hole *hole = (struct unmapped_hole *)(void *)block;
    const size_t begin = sizeof *hole + (0 - (uintptr_t)(hole + 1)) % page_size;
    *hole = (struct unmapped_hole){.pages = block + begin,
                                   .size = (size - begin) / page_size * page_size};
    if (munmap(hole->pages, hole->size) != 0) {
        free(block);
        return false;
    }
    *(holes->first == NULL ? &holes->first : &holes->last->next) = hole;
    holes->last = hole;
    holes->count++;
    return true;
}

/* Maps the oldest hole again and frees it. Returns the address space that this has taken. If the
 * kernel has used the addresses for something else, the block stays allocated. */
static size_t recycle(struct unmapped_holes *holes)
{
    struct unmapped_hole *hole = holes->first;
    const size_t size = hole->size;
    holes->first = hole->next;
    holes->count--;
    void *pages = mmap(hole->pages, size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);
    if (pages == hole->pages) {
        free(hole);
    } else if (pages != MAP_FAILED) {
        (void)munmap(pages, size); /* An old kernel takes the address only as a hint. */
    }
    return size;
}

/* Recycles up to `count` of the oldest holes, within `size_max` bytes. A hole that is too large
 * goes to the end of the list, or it would block the others for good. */
static void recycle_some(struct unmapped_holes *holes, size_t count, size_t size_max)
{
    for (count = least(count, holes->count); count > 0; count--) {
        struct unmapped_hole *hole = holes->first;
        if (hole->size <= size_max) {
            size_max -= recycle(holes);
        } else if (hole != holes->last) {
            holes->first = hole->next;
            hole->next = NULL;
            holes->last->next = hole;
            holes->last = hole;
        }
    }
}

uint64_t heap_holes_unmap(struct unmapped_holes *holes, uint64_t wanted,
                          const struct io_memory_limit *limit)
{
    const size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    const size_t count_max = least(limit->size / page_size / PAGES_PER_HOLE, UNMAPPED_COUNT_MAX);
    const size_t borrowed_max = limit->available / BORROWED_PARTS;
    const int statm = open_statm();
    if (statm < 0) {
        return 0;
    }
    const uint64_t first_pages = data_pages(statm);
    recycle_some(holes, minus(holes->count + BLOCKS_MAX, count_max), borrowed_max);
    uintptr_t end = 0;
    const size_t count_end = least(holes->count + BLOCKS_MAX, count_max);
    uint64_t pages = data_pages(statm);
    for (size_t size = larger(least(wanted, borrowed_max), UNMAPPED_PAGES_MIN * page_size);
         size >= UNMAPPED_PAGES_MIN * page_size && holes->count < count_end &&
         minus(first_pages, pages) * page_size < wanted;
         pages = data_pages(statm)) {
        uint8_t *block = allocate_hole(statm, pages, size, &end);
        if (block == NULL || !unmap(holes, block, size, page_size)) {
            size = size / 4 * 3;
        }
    }
    (void)close(statm);
    return minus(first_pages, pages) * page_size;
}

void heap_holes_done(struct unmapped_holes *holes)
{
    while (holes->first != NULL) {
        (void)recycle(holes);
    }
}
