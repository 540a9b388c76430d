/* Handling of writes when the disk is full: disk_full.c. */
#ifndef CLUSTER_DISK_DISK_FULL_H
#define CLUSTER_DISK_DISK_FULL_H

#include "base/bytes.h"
#include "wire/peer_frames/peer.h"

struct kvapp_node;
struct request;

struct disk_full {
    bool is_paused;           /* The log takes no writes for a moment: see must_pause. */
    bool is_full;             /* The next segment, or a snapshot that is needed, has no room. */
    bool has_ignored_entries; /* This server had to ignore entries of the leader. */
    bool has_free_segment;    /* A whole segment is free. */
    enum peer_disk quorum;    /* leader: the best disk state that a connected majority has */
    uint64_t recovery_us;     /* leader: until when a full voter is expected to make room */
    uint64_t room;            /* bytes that this turn's writes may add to the log */
    uint64_t since_us;        /* when it became full */
    uint64_t expiry_us;       /* see disk_full_expiry_us */
    uint64_t transfer_us;     /* the earliest time of the next leadership transfer */
    uint64_t pause_us;        /* the wait after the next transfer */
};

void disk_full_step(struct kvapp_node *node);

/* Leader: whether the log can take a command of this size now. If not, the disk is full, or the
 * next segment is not ready yet. */
bool disk_full_has_room(const struct disk_full *full, size_t size);
/* Notes a command that was staged. */
void disk_full_staged(struct disk_full *full, size_t size);
/* Returns the earliest time for an entry whose only purpose is to expire keys; UINT64_MAX: not
 * until the disk has space. */
uint64_t disk_full_expiry_us(const struct kvapp_node *node);
/* Notes that an entry was logged only to let keys expire. */
void disk_full_note_expiry(struct kvapp_node *node);
/* Follower: whether to ignore a message because there is no room for its `size` bytes of
 * entries. */
bool disk_full_ignores(struct kvapp_node *node, size_t size);

/* Returns the disk state that this server reports to the leader. */
enum peer_disk disk_full_report(const struct disk_full *full);

/* Leader: returns the disk state that a member has last reported. */
enum peer_disk disk_full_of_member(const struct kvapp_node *node, uint64_t id);

/* Rejects a write that does not fit even in the current segment. */
void disk_full_refuse(struct disk_full *full, const struct request *request);
/* Rejects a write if it needs disk space or memory that is not available. Returns false if the
 * write may continue. */
bool disk_full_rejects(struct kvapp_node *node, const struct request *request,
                       struct slice command);

/* The same for a command that a script has written. Memory does not matter here: without memory,
 * the script's own call has already failed. */
bool disk_full_rejects_script(struct kvapp_node *node, const struct request *request,
                              struct slice command);

/* Leader: whether writes that need space are rejected now. */
bool disk_full_is_reached(const struct kvapp_node *node);

static inline bool disk_is_full(const struct disk_full *full)
{
    return full->is_full;
}

static inline bool disk_full_pauses_log(const struct disk_full *full)
{
    return full->is_paused;
}

static inline enum peer_disk disk_full_quorum(const struct disk_full *full)
{
    return full->quorum;
}

/* Leader: whether its own disk, or those of a majority, lack space. */
static inline bool disk_full_is_short(const struct disk_full *full)
{
    return full->is_full || full->quorum != PEER_DISK_HAS_SPACE;
}

static inline bool disk_full_drops_entries(const struct disk_full *full)
{
    return full->has_ignored_entries;
}

#endif
