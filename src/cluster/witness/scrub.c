/*
 * A witness reads its newest snapshot in the background to verify the checksums: after startup,
 * daily, and when a transfer suggests damage. Otherwise damage would only show when a data member
 * needs the file. copies.c replaces a damaged snapshot.
 */
#include "cluster/cluster_clock.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/witness/witness.h"

static const uint64_t PERIOD_US = 24ULL * 3600 * 1000 * 1000;

enum { PAUSE_US = 1000 }; /* between two chunks */

static void note_damage(struct kvapp_node *node, int err, const char *sentence)
{
    node->witness->scrub.damaged_index = node->witness->scrub.index;
    if (node->core.role != RAFT_LEADER) {
        TRACE(&node->trace, TRACE_WARN, "%s; requesting a new snapshot from the leader", sentence);
        return;
    }
    shared_stop(&node->shared, err,
                "%.300s. No data member can replace the file now, so this witness is shutting "
                "down. Restart it: it then uses its older snapshot and the log",
                sentence);
}

static void on_chunk(struct storage_snapshot_read *read, int err, struct slice raw,
                     const char *sentence)
{
    struct kvapp_node *node = CONTAINER_OF(read, struct witness, scrub.read)->node;
    struct snapshot_scrub *scrub = &node->witness->scrub;
    if (node->shared.state >= NODE_CLOSING) {
        return;
    }
    const uint64_t now_us = io_now_us(node->io);
    const bool is_newest = scrub->index == storage_snapshot_newest(node->core.storage);
    scrub->due_us = now_us + (raw.size == 0 ? PERIOD_US : PAUSE_US);
    void (*on_started)(struct kvapp_node *) = scrub->on_started;
    scrub->on_started = NULL;
    if (on_started != NULL && err != 0) {
        node_fail(node, err, sentence);
    } else if (on_started != NULL) {
        /* The log may be empty, and this server's next no-op must not predate the snapshot. */
        cluster_clock_set(node->clock, now_us, snapshot_time_ms(raw));
        on_started(node);
    } else if (err != 0 && is_newest) {
        note_damage(node, err, sentence);
    }
}

static void read_next(struct kvapp_node *node)
{
    struct snapshot_scrub *scrub = &node->witness->scrub;
    if (scrub->read.backend == NULL) {
        scrub->read.on_done = on_chunk;
        scrub->index = storage_snapshot_newest(node->core.storage);
        snapshot_end_doubt(node->snapshot);
    }
    scrub->due_us = UINT64_MAX;
    storage_snapshot_read_next(node->core.storage, &scrub->read);
}

void scrub_start(struct kvapp_node *node, void (*on_started)(struct kvapp_node *node))
{
    node->witness->scrub.on_started = on_started;
    read_next(node);
}

void scrub_step(struct kvapp_node *node)
{
    const struct snapshot_scrub *scrub = &node->witness->scrub;
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    /* A replaced file keeps its disk space until it has been read to the end. */
    const bool is_urgent = snapshot_is_in_doubt(node->snapshot) ||
                           (scrub->read.backend != NULL && scrub->index != newest);
    if (newest > 0 && scrub->due_us != UINT64_MAX &&
        (is_urgent || io_now_us(node->io) >= scrub->due_us)) {
        read_next(node);
    }
}

uint64_t scrub_next_us(struct kvapp_node *node)
{
    return node->witness->scrub.read.backend == NULL ? UINT64_MAX : node->witness->scrub.due_us;
}

bool scrub_found_damage(const struct kvapp_node *node)
{
    const uint64_t damaged = node->witness->scrub.damaged_index;
    return damaged != 0 && damaged == storage_snapshot_newest(node->core.storage);
}

/* ---- the log ---- */

/*
 * A witness reads the log after its snapshot in the background to verify the checksums. Otherwise
 * damage would only show when the witness has the last copy of those entries. A new snapshot from
 * the leader replaces them.
 *
 * It does so after startup and daily. While a data voter is down, the log may be needed at any
 * moment, so it then spends up to a fifth of its time on that.
 */

enum {
    CHUNK_SIZE = LIMIT(1024 * 1024, 2048),
    PAUSE_READS = 4,           /* The pause after a read is this many times as long. */
    LOOK_US = 2 * 1000 * 1000, /* between two passes */
};

static bool lacks_data_voter(const struct kvapp_node *node)
{
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if (member->voter && !member_is_witness(node, member->id) &&
            !member_takes_part(&node->shared, member->id)) {
            return true;
        }
    }
    return false;
}

static void on_read(struct storage_read *read, int err, struct slice entries, uint64_t count,
                    const char *sentence)
{
    struct kvapp_node *node = CONTAINER_OF(read, struct witness, log_scrub.read)->node;
    struct log_scrub *scrub = &node->witness->log_scrub;
    (void)entries;
    scrub->is_reading = false;
    if (node->shared.state >= NODE_CLOSING) {
        return;
    }
    const uint64_t now_us = io_now_us(node->io);
    scrub->due_us = now_us + least(PAUSE_READS * (now_us - scrub->read_us), LOOK_US);
    scrub->next = err == 0 ? scrub->next + count : scrub->read_last + 1;
    if ((err == KV_ERR_DAMAGED || err == KV_ERR_IO) &&
        scrub->read_last > storage_snapshot_newest(node->core.storage)) {
        compaction_bridge(node, scrub->read_last, sentence);
    }
}

void log_scrub_step(struct kvapp_node *node)
{
    struct log_scrub *scrub = &node->witness->log_scrub;
    const uint64_t now_us = io_now_us(node->io);
    if (now_us < scrub->due_us || scrub->is_reading) {
        return;
    }
    struct storage *storage = node->core.storage;
    if (scrub->next == 0) {
        if (scrub->began_us != 0 && now_us < scrub->began_us + PERIOD_US &&
            !lacks_data_voter(node)) {
            scrub->due_us = now_us + LOOK_US;
            return;
        }
        scrub->began_us = now_us;
        scrub->last = node_stored_index(node);
    }
    const uint64_t last = least(scrub->last, node_stored_index(node));
    scrub->next =
        larger(scrub->next,
               larger(storage_snapshot_newest(storage), raft_base_index(node->core.raft)) + 1);
    if (scrub->next > last) {
        scrub->next = 0;
        scrub->due_us = now_us + LOOK_US;
        return;
    }
    scrub->read_last = storage_fit(storage, scrub->next, last, CHUNK_SIZE);
    scrub->read = (struct storage_read){.on_done = on_read, .skips_cache = true};
    scrub->is_reading = true;
    scrub->read_us = now_us;
    storage_read_start(storage, &scrub->read, scrub->next, scrub->read_last, CHUNK_SIZE);
}

uint64_t log_scrub_next_us(struct kvapp_node *node)
{
    const struct log_scrub *scrub = &node->witness->log_scrub;
    return scrub->next == 0 || scrub->is_reading ? UINT64_MAX : scrub->due_us;
}
