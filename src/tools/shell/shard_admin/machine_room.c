#include "tools/shell/shard_admin/machine_room.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "tools/setup/host_list.h"
#include "tools/shell/new_member.h"
#include "tools/shell/status/info.h"
#include "tools/shell/status/overview.h"

#include <stdlib.h>

enum { WAIT_MS = 2000 };

bool machine_place_parse(struct cli *cli, struct slice word, const char *example,
                         struct machine_place *ret_place)
{
    char error[OPTIONS_ERROR_SIZE];
    struct address_list hosts;
    (void)snprintf(error, sizeof error, "name one host, as in `%s`", example);
    if (memchr(word.data, '=', word.size) != NULL ||
        host_list_parse(&word, 1, &hosts, error, sizeof error) != 0 || hosts.count != 1) {
        (void)output_usage(&cli->output, "Error: %s", error);
        return false;
    }
    const char *port = strrchr(hosts.at[0].address, ':');
    memcpy(ret_place->address, hosts.at[0].address, ADDRESS_SIZE_MAX);
    ret_place->has_port = strcmp(port, ADDRESS_DEFAULT_PORT) != 0 ||
                          slice_equal(word, slice_of_string(hosts.at[0].address));
    (void)snprintf(ret_place->name, sizeof ret_place->name, "%.*s", SLICE_ARGS(word));
    return new_member_check_address(cli, ret_place->address);
}

bool machine_room_find_port(const struct shard_directory *shards, uint32_t offset,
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
    const bool is_found = server_list_find_free_port(taken, offset, address);
    free(taken);
    return is_found;
}

bool machine_room_has_host(const struct shard_directory *shards, unsigned own, const char *address)
{
    for (size_t shard = 0; shard < shards->count; shard++) {
        const struct shard_row *row = &shards->rows[shard];
        for (size_t i = 0; i < row->member_count && shard != own; i++) {
            if (host_is_same(row->members[i].address, address)) {
                return true;
            }
        }
    }
    return false;
}

/* ---- memory and disk space ---- */

struct member_needs member_needs_of(const struct kvapp_reply *info)
{
    return (struct member_needs){
        .memory =
            info_number(info, "used_memory_dataset") + info_number(info, "used_memory_indexes"),
        .disk = info_number(info, "kvapp_disk_needed"),
    };
}

struct member_resources {
    struct member_needs needs;
    uint64_t capacity; /* for data */
    uint64_t machine_memory;
    bool has_limit;     /* of its own, so `capacity` says nothing about the machine */
    uint64_t free_disk; /* UINT64_MAX: unknown */
};

/* Release 0.8 reports only what the smallest member of the shard has free. */
static uint64_t capacity_of(const struct kvapp_reply *info)
{
    return larger(info_number(info, "migration_own_capacity"),
                  member_needs_of(info).memory + info_number(info, "migration_free_memory"));
}

static bool ask(struct cli *cli, const char *member, struct member_resources *ret_resources)
{
    struct redis_link *link = redis_link_new(cli->client, member, WAIT_MS);
    struct kvapp_reply info;
    const bool has_replied = info_ask(link, "memory persistence migration", &info);
    if (has_replied) {
        const bool knows_disk = info_text(&info, "kvapp_disk_free").size > 0;
        *ret_resources = (struct member_resources){
            .needs = member_needs_of(&info),
            .capacity = capacity_of(&info),
            .machine_memory = info_number(&info, "total_system_memory"),
            .has_limit = info_number(&info, "maxmemory") != 0,
            .free_disk = knows_disk ? info_number(&info, "kvapp_disk_free") : UINT64_MAX,
        };
    }
    redis_link_free(link);
    return has_replied;
}

struct member_needs member_needs_ask(struct cli *cli, const char *member)
{
    struct member_resources resources = {0};
    (void)ask(cli, member, &resources);
    return resources.needs;
}

/* In bytes. */
struct machine_room {
    size_t member_count; /* the data members that have replied. If it is 0, nothing is known. */
    uint64_t memory;     /* for the data of all members */
    uint64_t largest;    /* the data of the largest member */
    uint64_t free_disk;  /* on the emptiest disk that a member uses */
};

/* Servers reserve a tenth of the machine's memory. A cgroup shows only in what they have free. */
static struct machine_room ask_machine(struct cli *cli, const struct shard_directory *shards,
                                       const char *address)
{
    struct machine_room room = {0};
    uint64_t physical = UINT64_MAX;
    uint64_t capacity = 0;
    bool knows_capacity = true;
    for (size_t shard = 0; shard < shards->count; shard++) {
        for (size_t i = 0; i < shards->rows[shard].member_count; i++) {
            const struct shard_member *member = &shards->rows[shard].members[i];
            struct member_resources own;
            if (member->is_witness || !host_is_same(member->address, address)) {
                continue;
            }
            if (!ask(cli, member->address, &own) || own.machine_memory == 0) {
                knows_capacity = false;
                continue;
            }
            room.member_count++;
            room.largest = larger(room.largest, own.needs.memory);
            room.free_disk = larger(room.free_disk, own.free_disk);
            physical = own.machine_memory - own.machine_memory / 10;
            capacity += least(own.capacity, physical);
            knows_capacity &= !own.has_limit;
        }
    }
    room.memory = knows_capacity ? least(capacity, physical) : physical;
    return room;
}

enum exit_status machine_room_check(struct cli *cli, const struct shard_directory *shards,
                                    const struct machine_guests *guests, bool *ret_is_known)
{
    char has[SIZE_TEXT];
    char needs[SIZE_TEXT];
    char host[ADDRESS_SIZE_MAX];
    const struct machine_room room = ask_machine(cli, shards, guests->address);
    *ret_is_known = room.member_count > 0;
    if (room.member_count == 0) {
        return EXIT_DONE;
    }
    address_host(guests->address, host);
    /* A machine divides its memory equally among its data members. */
    const size_t data_count = room.member_count + guests->count - guests->witness_count;
    const uint64_t largest = larger(guests->needs.memory, room.largest);
    if (data_count > room.member_count && largest > room.memory / data_count) {
        return output_refuse(&cli->output,
                             "%s would have room for about %s in each of its %zu data members, but "
                             "one needs %s; choose another machine, add memory, or add --force",
                             host, overview_describe_size(room.memory / data_count, has),
                             data_count, overview_describe_size(largest, needs));
    }
    const uint64_t disk = guests->count * guests->needs.disk;
    if (disk > room.free_disk) {
        return output_refuse(&cli->output,
                             "%s has %s of free disk space, but needs %s for the new snapshots and "
                             "log; choose another machine, free or add disk space, or add --force",
                             host, overview_describe_size(room.free_disk, has),
                             overview_describe_size(disk, needs));
    }
    return EXIT_DONE;
}
