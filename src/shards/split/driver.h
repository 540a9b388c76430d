/* What the files of this directory share. */
#ifndef SHARDS_SPLIT_DRIVER_H
#define SHARDS_SPLIT_DRIVER_H

#include "cluster/node.h"
#include "server/connections/front.h"
#include "shards/internal.h"
#include "shards/shards.h"
#include "store/slots/records.h"
#include "wire/peer_frames/shards.h"

struct kvapp_node;

/* A new server's last report to this leader. */
struct new_server_report {
    bool is_repairing;
    bool is_heard;
    uint64_t index;
    uint64_t capacity;
    uint64_t disk_capacity; /* 0: unknown */
};

/* What a leader has done for one split. It starts again in each term. */
struct split_attempt {
    uint64_t term;
    uint64_t began_ms;
    struct new_server_report reports[MEMBERS_MAX]; /* in the order of the child's row */
    uint64_t probe_index;                          /* 0: no probe is under way */
    uint64_t probe_ms;
    uint64_t slow_probes;
    uint64_t frozen_index; /* the FREEZE that this leader has seen last, */
    uint64_t frozen_ms;    /* and since when */
    uint64_t retry_ms;     /* after an ABORT */
};

struct split_driver {
    /* From the applied state. */
    uint64_t records_digest;
    struct shard_split split; /* without its directory */
    bool has_sweep;
    unsigned child;
    struct shard_row row; /* the child's */

    struct split_attempt attempt;
    uint64_t notice_ms; /* when to repeat the probe or the announcement */
};

/* ---- split.c ---- */

/* Logs a KV.SHARD with up to two numbers. */
void split_log(struct kvapp_node *node, const char *word, size_t count, const uint64_t *numbers);
void split_send(struct kvapp_node *node, uint64_t to, struct split_notice notice);

/* Whether the freeze must wait because this server is preallocating a log segment, which makes the
 * syncs of the handover several times slower. The wait is limited, because the disk of a server
 * under heavy load may never be idle. */
bool split_awaits_idle_disk(struct kvapp_node *node);

/* ---- parent.c ---- */

/* Runs on each data member of the parent. */
void split_parent_step(struct kvapp_node *node, struct split_driver *driver);
void split_parent_take_progress(struct split_driver *driver, uint64_t from,
                                const struct split_notice *notice);
/* Leader: removes the new servers, if the membership has any. */
void split_parent_remove_servers(struct kvapp_node *node);

/* ---- child.c ---- */

void split_child_take_probe(struct kvapp_node *node, uint64_t from, uint64_t index);
void split_child_take_release(struct kvapp_node *node, const struct split_notice *notice);
/* Answers the probe when its entry is applied. */
void split_child_step(struct kvapp_node *node);

static inline struct split *split_of(const struct kvapp_node *node)
{
    return &server_of(node->front->shards)->split;
}

#endif
