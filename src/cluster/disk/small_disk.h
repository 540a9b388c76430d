/*
 * Keeps a server from outgrowing its disk. The log can only be compacted after a snapshot, so the
 * log must leave room for one.
 *
 *     disk   │ previous snapshot │ next snapshot │ log since the previous one │ three segments │
 *
 * When free space is short, the server takes snapshots early, keeps only one, and pauses the log if
 * it would use the space that the next snapshot needs. If that space is gone already, a follower
 * makes room (snapshots/discard.h).
 *
 * A store whose snapshot does not fit has outgrown its disk, which then counts as full although the
 * log could use the rest. That space lets deletes or a split shrink it to a snapshot that fits.
 *
 * A cache also limits its keys to a third of the space beyond three segments. The server reports
 * that to the leader like a memory limit (memory/account.h), and the leader evicts keys.
 */
#ifndef CLUSTER_DISK_SMALL_DISK_H
#define CLUSTER_DISK_SMALL_DISK_H

#include "base/amounts.h"
#include "wire/peer_frames/peer.h"

struct kvapp_node;

struct small_disk {
    /* Set by the server. In the simulator it is NULL, except during some faults. */
    bool (*read_space)(const struct kvapp_node *node, uint64_t *ret_free);
    uint64_t read_us;      /* when to read the free space next */
    uint64_t read_written; /* bytes that the log had written at the last reading */
    uint64_t free;         /* bytes, at the last reading; during a snapshot, it only rises */
    uint64_t free_written; /* bytes that the log had written then */
    uint64_t segments;     /* the log's number of segments then */
    uint64_t log_size;     /* of the log after the newest snapshot, at that time */
    uint64_t capacity;     /* `free` plus the size of the log and the snapshots */
    uint64_t capacity_us;  /* when a reading last confirmed `capacity` */
    uint64_t state_max;    /* the largest cache whose snapshots fit; 0: unknown, or no cache */
    uint64_t newest_index; /* of the newest snapshot, */
    uint64_t newest_size;  /* its size, */
    uint64_t older_size;   /* and that of the snapshot before it */
    uint64_t newest_state; /* the size of the state when the newest one appeared */
    uint64_t copy_us;      /* witness: when it began to wait for a copy; 0: it is not waiting */
    uint64_t copy_reserve; /* witness: bytes withheld from the log at `copy_us` */
    bool is_known;         /* `free` has been read. */
    bool keeps_room;       /* There is room for a snapshot, and the log must leave it free. */
    bool is_short;         /* The next snapshot may not fit beside two older ones. */
    bool needs_snapshot;   /* Soon the next snapshot will not fit even beside one older one. */
    bool is_last_try;      /* By the estimate, the next snapshot does not fit at all. */
    bool is_outgrown;      /* An attempt has confirmed that. */
    bool pauses_log;
    bool has_warned;
};

/* Call it once a turn. */
void small_disk_step(struct kvapp_node *node);

/* Reads the free bytes of the data directory's volume. Returns false if they are unknown. */
bool small_disk_read(const struct kvapp_node *node, uint64_t *ret_free);

/* Estimates the size of the next snapshot, erring on the high side. */
uint64_t small_disk_snapshot_size(const struct kvapp_node *node);

/* Returns the disk space that a copy of this server needs: two snapshots and spare segments, but no
 * more than this server has. Otherwise a full disk could not be split onto identical ones. */
uint64_t small_disk_needed(const struct kvapp_node *node);

/* Reads the free bytes, and adds those of the log and the snapshots. Returns 0 if unknown. */
uint64_t small_disk_read_capacity(const struct kvapp_node *node);

/* Whether the disk is full, or this server needs all of it for its own log and snapshots. */
bool small_disk_lacks_space(const struct kvapp_node *node);

static inline bool small_disk_needs_snapshot(const struct small_disk *disk)
{
    return disk->needs_snapshot;
}

/* Returns UINT64_MAX if the free space is not known. */
static inline uint64_t small_disk_free(const struct small_disk *disk)
{
    return disk->is_known ? disk->free : UINT64_MAX;
}

/* The same, after the older snapshot is deleted. */
static inline uint64_t small_disk_room(const struct small_disk *disk)
{
    return disk->is_known ? disk->free + disk->older_size : UINT64_MAX;
}

static inline uint64_t small_disk_older_size(const struct small_disk *disk)
{
    return disk->older_size;
}

/* Returns how the disk limits the state's size. `state_max` is 0 if it does not. */
static inline struct peer_memory small_disk_limit(const struct small_disk *disk)
{
    return (struct peer_memory){.kind = PEER_MEMORY_DISK,
                                .size = disk->capacity,
                                .available = least(disk->free, disk->capacity),
                                .state_max = disk->state_max};
}

#endif
