/* Damage to data that a disk has stored. */
#include "sim/faults/faults.h"

#include "sim/checks/reference_log.h"
#include "sim/cluster.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    ROT_SEGMENTS = 64,
    ROT_SNAPSHOT_BYTES = 4096,
    ROT_ENTRIES = 256, /* a shorter log is not damaged */
};

/* Flips a bit of the file at `offset`, or makes that place unreadable. */
static int rot(struct simulation *simulation, struct server *server, const char *path,
               uint64_t offset)
{
    unsigned bit = (unsigned)simulation_draw(simulation, 0, 7);
    return simulation_chance(simulation, 30) ? sim_disk_break(server->host, path, offset)
                                             : sim_disk_flip(server->host, path, offset, bit);
}

static void flip_snapshot(struct simulation *simulation, struct server *server)
{
    const struct storage *storage = server->node->core.storage;
    bool newest = simulation_chance(simulation, 50);
    uint64_t index = newest ? storage_snapshot_newest(storage) : storage_snapshot_oldest(storage);
    char path[64];
    (void)snprintf(path, sizeof path, "/data/snapshot-%016" PRIx64, index);
    uint64_t offset = simulation_draw(simulation, 0, ROT_SNAPSHOT_BYTES - 1);
    (void)rot(simulation, server, path, offset);
}

/* Damages the older half of a server's log. The newest batches stay intact: there, recovery cannot
 * tell damage from a torn tail (docs/reference/data-directory.md). */
static void flip_log(struct simulation *simulation, struct server *server)
{
    const struct view *view = &server->view;
    uint64_t base = raft_base_index(server->node->core.raft);
    if (view->durable < base + ROT_ENTRIES) {
        return;
    }
    uint64_t size = 0;
    for (uint64_t i = base; i < base + (view->durable - base) / 2; i++) {
        size += view->log[i]->encoded.size;
    }
    uint64_t segment_size = simulation->cluster->segment_size;
    uint64_t limit = size < segment_size ? size : segment_size;
    uint64_t offset = simulation_draw(simulation, 0, limit - 1);
    int err = -ENOENT;
    for (unsigned number = 1; number <= ROT_SEGMENTS && err == -ENOENT; number++) {
        char path[64];
        (void)snprintf(path, sizeof path, "/data/log-%016x", number);
        err = rot(simulation, server, path, offset);
    }
}

void rot_inject(struct simulation *simulation, struct server *server)
{
    if (simulation_chance(simulation, 50)) {
        flip_snapshot(simulation, server);
    } else {
        flip_log(simulation, server);
    }
}
