#include "tools/setup/server_name.h"

#include "base/fixed_text.h"
#include "tools/setup/host_list.h"

#include <inttypes.h>

/* Notes that the name fits a server at `address`. Returns the text, for its description. */
static struct buf *add_meaning(struct named_machine *machine, const char *address)
{
    char host[ADDRESS_SIZE_MAX];
    if (machine->host_count == 0) {
        text_copy(machine->address, sizeof machine->address, slice_of_string(address));
    }
    machine->host_count += machine->host_count == 0 || !host_is_same(machine->address, address);
    address_host(address, host);
    buf_print(&machine->meanings, "%s%s has ", machine->meanings.size > 0 ? ", " : "", host);
    return &machine->meanings;
}

static bool is_named(const struct server_name *name, unsigned shard, uint64_t id,
                     const char *address)
{
    return (!name->has_shard || name->shard == shard) &&
           (name->id != 0 ? name->id == id : host_is_same(name->host, address));
}

static void find_members(const struct server_name *name, const struct kvapp_peers *shards,
                         size_t shard_count, struct named_machine *machine)
{
    for (unsigned shard = 0; shard < shard_count; shard++) {
        for (size_t i = 0; i < shards[shard].count; i++) {
            const struct kvapp_peer *peer = &shards[shard].at[i];
            if (!is_named(name, shard, peer->id, peer->address)) {
                continue;
            }
            buf_print(add_meaning(machine, peer->address), "node %" PRIu64, peer->id);
            if (shard_count > 1) {
                buf_print(&machine->meanings, " of shard %u", shard);
            }
        }
    }
}

/* Whether the file describes a server with the name. A file without sections is of shard 0. */
static bool has_server(const struct server_name *name, const struct config_file *file,
                       const char *address)
{
    if (!config_file_has_sections(file)) {
        return is_named(name, 0, file->settings[OPTION_NODE_ID].number, address);
    }
    for (unsigned shard = config_file_next_shard(file, 0); shard < SHARDS_MAX;
         shard = config_file_next_shard(file, shard + 1)) {
        if (is_named(name, shard, config_file_setting(file, shard, OPTION_NODE_ID)->number,
                     address)) {
            return true;
        }
    }
    return false;
}

static void look_at_file(const struct server_name *name, const struct config_file *file,
                         uint64_t number, bool is_member, struct named_machine *machine)
{
    char address[ADDRESS_SIZE_MAX];
    text_copy(address, sizeof address, cluster_file_address(file));
    if (address[0] == '\0') {
        return;
    }
    /* A node id in a file counts only if no member has it, because shards reuse ids. */
    if ((!name->has_shard && name->id == number) ||
        ((!is_member || name->id == 0) && has_server(name, file, address))) {
        buf_print(add_meaning(machine, address), "the file server-%" PRIu64 ".conf", number);
        buf_put_u64(&machine->files, number);
    } else if (is_member && host_is_same(address, machine->address)) {
        buf_put_u64(&machine->files, number);
    }
}

void server_name_find(const struct server_name *name, const struct cluster_directory *directory,
                      const struct kvapp_peers *shards, size_t shard_count,
                      struct named_machine *ret_machine)
{
    *ret_machine = (struct named_machine){0};
    find_members(name, shards, shard_count, ret_machine);
    const bool is_member = ret_machine->host_count > 0;
    for (uint64_t number = 0; (number = cluster_directory_next_server(directory, number)) != 0;) {
        char path[CLUSTER_FILE_SIZE];
        char error[OPTIONS_ERROR_SIZE];
        struct config_file *file = NULL;
        (void)cluster_directory_server_path(directory, number, path);
        (void)config_file_read_first(path, error, sizeof error, &file);
        if (file != NULL) {
            look_at_file(name, file, number, is_member, ret_machine);
        }
        config_file_free(file);
    }
}

void named_machine_done(struct named_machine *machine)
{
    buf_done(&machine->files);
    buf_done(&machine->meanings);
}
