#include "io/share.h"

#include "base/amounts.h"
#include "io/backend.h"

void io_set_share(struct io *io, struct io_share share)
{
    io->share = share;
}

uint64_t io_memory_of_others(const struct io *io, uint64_t share_size)
{
    const uint64_t others = minus(io->share.memory_parts, 1);
    return others == 0 ? 0 : others * share_size + io->share.memory_set_aside;
}

uint64_t io_disk_share(const struct io *io, uint64_t free)
{
    return free / larger(io->share.disk_parts, 1);
}

/* The share follows changes of the control group's limit. Each process has its own `ulimit`. */
void io_add_memory_share(const struct io_share *share, struct io_memory *memory)
{
    uint64_t whole = UINT64_MAX;
    for (size_t i = 0; i < memory->limit_count; i++) {
        if (memory->limits[i].kind != IO_MEMORY_PROCESS) {
            whole = least(whole, memory->limits[i].size);
        }
    }
    if (share->memory_parts < 2 || whole == UINT64_MAX ||
        memory->limit_count == IO_MEMORY_LIMITS_MAX) {
        return;
    }
    const uint64_t size =
        larger(minus(whole, share->memory_set_aside), whole / 2) / share->memory_parts;
    memory->limits[memory->limit_count++] = (struct io_memory_limit){
        .kind = IO_MEMORY_GROUP, .size = size, .available = minus(size, memory->used)};
}
