/*
 * Keeps a cache within its disk. The log can only be truncated after a snapshot, so a cache whose
 * snapshot does not fit would refuse writes forever.
 *
 *     disk   │ previous snapshot │ next snapshot │ log since the previous one │ three segments │
 *
 * So a cache may use a third of the space beyond three segments. The server reports that to the
 * leader like a memory limit (memory/account.h), and the leader evicts keys. When free space is
 * short, the server also takes snapshots early, keeps only one, and pauses the log if it would use
 * the space that the next snapshot needs.
 */
#ifndef NODE_MEMORY_SMALL_DISK_H
#define NODE_MEMORY_SMALL_DISK_H

#include <stdbool.h>
#include <stdint.h>

struct kvapp_node;

/* All zero, except `read_space`, unless the cluster is a cache. */
struct small_disk {
    /* io_disk_space, or NULL in the simulator */
    bool (*read_space)(const char *path, uint64_t *ret_free, uint64_t *ret_size);
    uint64_t read_us;      /* when to read the free space next */
    uint64_t read_written; /* bytes that the log had written at the last reading */
    uint64_t free;         /* bytes, at the last reading without a running snapshot */
    uint64_t free_written; /* bytes that the log had written then */
    uint64_t capacity;     /* `free` plus the size of the log and the snapshots */
    uint64_t capacity_us;  /* when a reading last confirmed `capacity` */
    uint64_t state_max;    /* the largest state whose snapshots fit; 0: unknown */
    uint64_t newest_index; /* of the newest snapshot, */
    uint64_t newest_size;  /* its size, */
    uint64_t older_size;   /* and that of the snapshot before it */
    bool is_short;         /* The next snapshot may not fit beside two older ones. */
    bool needs_snapshot;   /* Soon it will not fit beside one. */
    bool pauses_log;
    bool has_warned;
};

/* Call it once a turn. */
void small_disk_step(struct kvapp_node *node);

/* Whether the disk is full, or a cache needs all of it for its own log and snapshots. */
bool small_disk_lacks_space(const struct kvapp_node *node);

#endif
