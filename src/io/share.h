/*
 * The part of a machine's memory and disk that this process may use, if it is one of several
 * servers there. The kernel does not enforce it. Instead, io_memory reports the share as one more
 * limit, like that of a control group, so that no server takes the memory that another one needs.
 */
#ifndef IO_SHARE_H
#define IO_SHARE_H

#include <stdint.h>

struct io;

struct io_share {
    uint32_t memory_parts;     /* the servers that divide the memory; below 2: there is no share */
    uint64_t memory_set_aside; /* bytes for other processes, which are not divided */
    uint32_t disk_parts;       /* the servers that write to the disk of the data directory */
};

void io_set_share(struct io *io, struct io_share share);

/* Returns the memory that the machine has for other servers, if this process's share is
 * `share_size`. Returns 0 if the memory is not divided. */
uint64_t io_memory_of_others(const struct io *io, uint64_t share_size);

/* Returns this process's part of a disk's free bytes. */
uint64_t io_disk_share(const struct io *io, uint64_t free);

#endif
