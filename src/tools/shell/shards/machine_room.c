#include "tools/shell/shards/machine_room.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "tools/setup/host_list.h"
#include "tools/setup/machine_files.h"
#include "tools/shell/status/info.h"

#include <stdlib.h>

enum { WAIT_MS = 2000 };

bool machine_room_find_port(const struct shard_directory *shards,
                            const struct cluster_directory *files, uint32_t offset,
                            char address[ADDRESS_SIZE_MAX])
{
    struct server_list *taken = memory_new(1, sizeof *taken);
    for (size_t shard = 0; shard < shards->count; shard++) {
        for (size_t i = 0; i < shards->rows[shard].member_count; i++) {
            const char *member = shards->rows[shard].members[i].address;
            if (host_is_same(member, address)) {
                memcpy(taken->at[taken->count++].address, member, ADDRESS_SIZE_MAX);
            }
        }
    }
    if (files != NULL) {
        machine_files_list(files, address, taken);
    }
    const bool is_found = server_list_find_free_port(taken, offset, address);
    free(taken);
    return is_found;
}

struct member_memory {
    uint64_t size;
    uint64_t free;
    uint64_t machine;
    bool has_limit; /* of its own, so `free` says nothing about the machine */
};

static bool ask(struct cli *cli, const char *member, struct member_memory *ret_memory)
{
    struct redis_link *link = redis_link_new(cli->client, member, WAIT_MS);
    struct kvapp_reply info;
    const bool has_replied = info_ask(link, "memory migration", &info);
    if (has_replied) {
        *ret_memory = (struct member_memory){
            .size = info_number(&info, "used_memory_dataset") +
                    info_number(&info, "used_memory_indexes"),
            .free = info_number(&info, "migration_free_memory"),
            .machine = info_number(&info, "total_system_memory"),
            .has_limit = info_number(&info, "maxmemory") != 0,
        };
    }
    redis_link_free(link);
    return has_replied;
}

uint64_t machine_room_size_of(struct cli *cli, const char *member)
{
    struct member_memory memory = {0};
    (void)ask(cli, member, &memory);
    return memory.size;
}

/* Servers reserve a tenth of the machine's memory. A cgroup shows only in what they have free. */
struct machine_room machine_room_ask(struct cli *cli, const struct shard_directory *shards,
                                     const char *address)
{
    struct machine_room room = {0};
    uint64_t physical = UINT64_MAX;
    uint64_t capacity = 0;
    bool knows_capacity = true;
    for (size_t shard = 0; shard < shards->count; shard++) {
        for (size_t i = 0; i < shards->rows[shard].member_count; i++) {
            const struct shard_member *member = &shards->rows[shard].members[i];
            struct member_memory memory;
            if (member->is_witness || !host_is_same(member->address, address)) {
                continue;
            }
            if (!ask(cli, member->address, &memory) || memory.machine == 0) {
                knows_capacity = false;
                continue;
            }
            room.member_count++;
            room.largest = larger(room.largest, memory.size);
            physical = memory.machine - memory.machine / 10;
            capacity += least(memory.size + memory.free, physical);
            knows_capacity &= !memory.has_limit;
        }
    }
    room.share = (knows_capacity ? least(capacity, physical) : physical) / (room.member_count + 1);
    return room;
}
