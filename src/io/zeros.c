#include "io/zeros.h"

#include "base/memory.h"

#include <pthread.h>
#include <sys/mman.h>

enum { HUGE_PAGE_SIZE = 2 * IO_ZEROS_SIZE, MAPPED_SIZE = 2 * HUGE_PAGE_SIZE };

static pthread_once_t once = PTHREAD_ONCE_INIT;
static struct io_zeros zeros;

static void map_zeros(void)
{
    uint8_t *mapped = mmap(NULL, MAPPED_SIZE, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapped == MAP_FAILED) {
        memory_exhausted("address space for a page of zeros");
    }
    uint8_t *page = mapped + -(uintptr_t)mapped % HUGE_PAGE_SIZE;
    (void)madvise(page, HUGE_PAGE_SIZE, MADV_HUGEPAGE);
    (void)*(volatile uint8_t *)page;
    /* Reading the first byte has mapped the second half too, if the page is huge. */
    unsigned char is_mapped = 0;
    (void)mincore(page + IO_ZEROS_SIZE, 1, &is_mapped);
    zeros = (struct io_zeros){.data = page, .is_contiguous = (is_mapped & 1) != 0};
}

struct io_zeros io_zeros(void)
{
    (void)pthread_once(&once, map_zeros);
    return zeros;
}
