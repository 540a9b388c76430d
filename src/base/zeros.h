/*
 * Read-only zeros for filling files. They take no memory, because the kernel maps its shared zero
 * page for them.
 */
#ifndef BASE_ZEROS_H
#define BASE_ZEROS_H

#include "base/bytes.h"

/* One write of this size is fast, and does not delay the log for long. */
enum { ZEROS_SIZE = 1024 * 1024 };

struct zeros {
    const uint8_t *data; /* ZEROS_SIZE bytes, aligned to a page */
    /* They are on a huge page, so a disk can read them as one piece. Otherwise a direct write needs
     * hundreds of scatter-gather entries, which makes a virtual disk much slower. */
    bool is_contiguous;
};

/* The first call maps them, so it must come before transparent huge pages are turned off. */
struct zeros zeros_get(void);

#endif
