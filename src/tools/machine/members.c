/*
 * Decides from the leaders' responses which members a machine runs.
 *
 * Data is deleted only on proof of a removal: the cluster that the directory belongs to has had the
 * member at one index, and lacks it at a later one. Anything less leaves a member with data
 * running.
 */
#include "tools/machine/machine.h"

#include "log/data_dir.h"
#include "tools/cert/pem_keys.h"
#include "wire/peer_frames/assignment.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/file.h>
#include <unistd.h>

/* Returns zeros if the directory has none. */
static struct identity read_identity(const struct machine *machine, unsigned shard)
{
    char path[PATH_MAX + sizeof "/IDENTITY"];
    struct identity identity = {0};
    struct buf bytes = {0};
    struct slice members;
    machine_data_dir(machine, shard, path);
    memcpy(path + strlen(path), "/IDENTITY", sizeof "/IDENTITY");
    if (pem_read_file(path, &bytes)) {
        (void)identity_decode(buf_slice(&bytes), &identity, &members);
    }
    buf_done(&bytes);
    return identity;
}

bool machine_has_data(const struct machine *machine, unsigned shard)
{
    return read_identity(machine, shard).node_id != 0;
}

/* ---- responses ---- */

static const struct assigned_member *find_member(const struct assignment_response *response,
                                                 unsigned shard, uint64_t id)
{
    for (size_t i = 0; i < response->member_count; i++) {
        const struct placement *placement = &response->members[i].placement;
        if (placement->shard == shard && placement->id == id) {
            return &response->members[i];
        }
    }
    return NULL;
}

/* A member without a placement stays with the machine that runs it. */
static const struct assigned_member *find_own(const struct machine *machine, unsigned shard,
                                              const struct assignment_response *response)
{
    const struct placement *present = &machine->members[shard].placement;
    const struct assigned_member *found = NULL;
    for (size_t i = 0; i < response->member_count; i++) {
        const struct placement *placement = &response->members[i].placement;
        const bool is_present = placement->id == present->id;
        const bool is_own = placement->machine[0] != '\0'
                                ? strcmp(placement->machine, machine->name) == 0
                                : is_present && strcmp(placement->address, present->address) == 0;
        if (placement->shard == shard && is_own && (found == NULL || is_present)) {
            found = &response->members[i];
        }
    }
    return found;
}

bool machine_is_foreign(const struct machine *machine, const struct assignment_response *response)
{
    const struct machine_member *member = &machine->members[response->shard];
    if (member->placement.id != 0 && member->placement.cluster_id == response->cluster_id) {
        return false;
    }
    const uint64_t cluster_id = read_identity(machine, response->shard).cluster_id;
    return cluster_id != 0 && cluster_id != response->cluster_id;
}

static void take_member(struct machine *machine, const struct assignment_response *response,
                        const struct assigned_member *assigned, bool has_data)
{
    const unsigned shard = assigned->placement.shard;
    struct machine_member *member = &machine->members[shard];
    struct machine_member next = {
        .placement = assigned->placement,
        .has_run = assigned->has_run,
        .is_of_shard = shard != 0 || response->shard_count > 1 ||
                       (member->is_of_shard && response->shard_count == 0),
        .owner = response->shard,
        .index = response->index,
        .generation = member->generation,
    };
    if (next.placement.machine[0] == '\0') {
        next.placement = member->placement;
        next.placement.cluster_id = response->cluster_id;
        next.placement.machine[0] = '\0';
    } else if (member->is_converted && next.placement.id == member->placement.id) {
        next.is_converted = next.placement.is_witness != member->placement.is_witness;
        next.placement.is_witness = member->placement.is_witness;
    }
    for (size_t i = 0; i < response->member_count; i++) {
        const struct placement *peer = &response->members[i].placement;
        if (peer->shard == response->shard) {
            address_list_add(&next.peers, peer->id, peer->address);
        }
    }
    const bool is_other = next.placement.id != member->placement.id ||
                          next.placement.is_witness != member->placement.is_witness ||
                          strcmp(next.placement.address, member->placement.address) != 0;
    if (is_other || (!has_data && (next.has_run != member->has_run ||
                                   next.is_of_shard != member->is_of_shard))) {
        next.generation = ++machine->generation;
    } else if (member->placement.cluster_id == response->cluster_id) {
        next.index = member->index; /* so that a newer index alone causes no save */
    }
    *member = next;
}

static void take_shard(struct machine *machine, unsigned shard,
                       const struct assignment_response *response)
{
    struct machine_member *member = &machine->members[shard];
    const struct assigned_member *own = find_own(machine, shard, response);
    const struct assigned_member *same = find_member(response, shard, member->placement.id);
    const bool is_confirmed =
        member->placement.id != 0 && member->placement.cluster_id == response->cluster_id;
    /* A parent and its children have the same cluster id, but not the same log. */
    const bool is_stale = member->owner != response->shard || response->index < member->index;
    if (member->is_removed || (is_confirmed && is_stale) ||
        (member->placement.id == 0 && own == NULL)) {
        return;
    }
    const struct identity identity = read_identity(machine, shard);
    if (identity.node_id != 0 && identity.cluster_id != response->cluster_id) {
        return;
    }
    if (is_confirmed && same == NULL) {
        machine_log(machine, shard, KVAPP_LOG_INFO, "node %" PRIu64 " was removed from the cluster",
                    member->placement.id);
        member->is_removed = true;
    } else if (own != NULL && (identity.node_id == 0 || member->placement.id == 0 ||
                               identity.node_id == own->placement.id)) {
        take_member(machine, response, own, identity.node_id != 0);
    } else if (own == NULL && is_confirmed && same->placement.machine[0] != '\0') {
        machine_log(machine, shard, KVAPP_LOG_INFO,
                    "node %" PRIu64 " has moved to %s; its data directory stays as it is",
                    member->placement.id, same->placement.address);
        *member = (struct machine_member){0};
    } else if (identity.node_id == 0 && !is_confirmed) {
        *member = (struct machine_member){0};
    }
}

/* The new servers of a split follow their parent's membership until the slots have moved. */
void machine_take_members(struct machine *machine, const struct assignment_response *response)
{
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        struct machine_member *member = &machine->members[shard];
        const bool exists = shard < response->shard_count || shard == response->shard;
        if (exists && member->placement.id != 0 && member->owner != shard) {
            member->owner = shard;
            address_list_add(&member->peers, member->placement.id, member->placement.address);
        }
        const bool is_pending =
            !exists && (find_own(machine, shard, response) != NULL ||
                        (member->placement.id != 0 && member->owner == response->shard));
        if (shard == response->shard || is_pending) {
            take_shard(machine, shard, response);
        }
    }
}

/* ---- deleting ---- */

/* Other shards' directories, and files that kvapp has set aside or not written, stay. IDENTITY goes
 * last, so that the deletion continues after a crash. Returns false while a server has the lock. */
static bool delete_files(const char *path)
{
    DIR *listing = opendir(path);
    if (listing == NULL) {
        return false;
    }
    const int directory = dirfd(listing);
    CHECK(directory >= 0);
    const int lock = openat(directory, "LOCK", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    bool is_deleted = lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0;
    for (const struct dirent *entry; is_deleted && (entry = readdir(listing)) != NULL;) {
        const enum data_file_kind kind = data_file_of(entry->d_name).kind;
        if (kind != DATA_FILE_UNKNOWN && kind != DATA_FILE_LOCK && kind != DATA_FILE_IDENTITY) {
            (void)unlinkat(directory, entry->d_name, 0);
        }
    }
    is_deleted = is_deleted && fsync(directory) == 0 && unlinkat(directory, "IDENTITY", 0) == 0;
    if (lock >= 0) {
        (void)close(lock);
    }
    (void)closedir(listing);
    return is_deleted;
}

void machine_delete_removed(struct machine *machine)
{
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        struct machine_member *member = &machine->members[shard];
        if (!member->is_removed) {
            continue;
        }
        char path[PATH_MAX];
        const struct identity identity = read_identity(machine, shard);
        machine_data_dir(machine, shard, path);
        if (identity.node_id == member->placement.id &&
            identity.cluster_id == member->placement.cluster_id) {
            if (!delete_files(path)) {
                continue;
            }
            machine_log(machine, shard, KVAPP_LOG_INFO,
                        "deleted the data of node %" PRIu64 " in %s", member->placement.id, path);
        }
        *member = (struct machine_member){0};
    }
}
