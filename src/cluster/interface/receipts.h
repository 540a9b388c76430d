/*
 * A server of another shard does not have this shard's log, so it cannot see there what became of a
 * write whose leader was lost. Instead, the write's entry has a tag with TAG_RECEIPT, every member
 * keeps its reply for a while, and that server asks the next leader.
 *
 * Receipts are not part of the state. A member knows since which entry it has all of them.
 */
#ifndef CLUSTER_INTERFACE_RECEIPTS_H
#define CLUSTER_INTERFACE_RECEIPTS_H

#include "store/encoding/command.h"

struct kvapp_node;

/* The highest bits of such a tag. A request with one is never forwarded. */
static const uint64_t TAG_RECEIPT = UINT64_C(1) << 63;
static const uint64_t TAG_SCRIPT = UINT64_C(1) << 62;
static const uint64_t TAG_BLOCKING = UINT64_C(1) << 61;

/* Tags that differ only in these bits, and in the three above, belong to one series. */
static const uint64_t TAG_PLACE = 0xffff;
static const uint64_t TAG_SERIES = (TAG_BLOCKING - 1) & ~TAG_PLACE;

/* A server that has loaded a snapshot reads the tags of the entries before it from the log. Call
 * this until it returns true, and then receipts_find. */
bool receipts_prepare(struct kvapp_node *node, uint64_t after_index);

/* Appends the receipts of a series that come after an entry, the oldest first. Each is a tag u64
 * and a sized reply, which is empty if it was not kept. Returns false if this server may
 * lack some. `tag` has the series, and TAG_BLOCKING if its commands block. */
bool receipts_find(const struct kvapp_node *node, uint64_t tag, uint64_t after_index,
                   struct buf *out);

#endif
