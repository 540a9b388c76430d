/*
 * Most of the time of a large copy goes into page faults, and memcpy cannot pause. So long work
 * touches the destination first, with pause points (pause.h).
 */
#ifndef BASE_PREFAULT_H
#define BASE_PREFAULT_H

#include "base/bytes.h"
#include "base/memory.h"
#include "base/pause.h"

enum { PREFAULT_SIZE_MIN = 4 * 1024 * 1024 };

/* Touches each page of a large block, whose content becomes undefined. May pause. Each page is
 * added to the memory count, because a measurement during a pause includes only resident pages. */
static inline void prefault(void *block, size_t size)
{
    enum { PAGE_BYTES = 4096, PAGE_WORK = 2000 };
    for (size_t at = 0; size >= PREFAULT_SIZE_MIN && at < size; at += PAGE_BYTES) {
        ((volatile uint8_t *)block)[at] = 0;
        memory_add_to_count(PAGE_BYTES);
        pause_point(PAGE_WORK);
    }
}

/* Prepares the buffer for `size` more bytes. May pause. */
static inline void buf_prefault(struct buf *buf, size_t size)
{
    if (size >= PREFAULT_SIZE_MIN) {
        prefault(buf_reserve(buf, size), size);
    }
}

#endif
