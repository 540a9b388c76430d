/*
 * Read-only zeros for filling files. They take no memory, because the kernel maps its shared zero
 * page for them.
 */
#ifndef IO_ZEROS_H
#define IO_ZEROS_H

#include <stdint.h>

/* One write of this size is fast, and does not delay the log for long. */
enum { IO_ZEROS_SIZE = 1024 * 1024 };

struct io_zeros {
    const uint8_t *data; /* IO_ZEROS_SIZE bytes, aligned to a page */
    /* They are on a huge page, so a disk can read them as one piece. Otherwise a direct write needs
     * hundreds of scatter-gather entries, which makes a virtual disk much slower. */
    bool is_contiguous;
};

/* The first call maps them, so it must come before transparent huge pages are turned off. */
struct io_zeros io_zeros(void);

#endif
