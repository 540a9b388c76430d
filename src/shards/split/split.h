/* Drives the split of a shard, on the parent's servers and on the new ones: README.md. */
#ifndef SHARDS_SPLIT_SPLIT_H
#define SHARDS_SPLIT_SPLIT_H

#include "base/bytes.h"

struct frame;
struct front;
struct kvapp_node;
struct split_driver;

struct split {
    struct split_driver *driver; /* NULL unless the state has a split or a sweep */
    uint64_t busy_until_ms;      /* the end of split_awaits_idle_disk's wait; 0: the disk is idle */
    /* A new server: the leader that waits until it has applied `probed_index`; 0: none does. */
    uint64_t prober;
    uint64_t probed_index;
    /* The highest reading, because a partly received snapshot is neither free nor counted. */
    uint64_t disk_capacity;
};

/* Call it in each turn, after entries were applied. */
void split_step(struct kvapp_node *node);
uint64_t split_next_us(struct kvapp_node *node);
void split_done(struct split *split);

/* Takes a FRAME_SPLIT_NOTICE. Returns an error if it is malformed. */
int split_received(struct front *front, uint64_t from, const struct frame *frame);

/* Leader: returns whether a split needs the operator, and then writes the cause and the remedy. */
bool split_explain(const struct kvapp_node *node, char *sentence, size_t sentence_size);

#endif
