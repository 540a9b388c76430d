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

/* Returns the last entry of the snapshot that this server has loaded. It has no receipts up to
 * there. */
uint64_t receipts_skipped_index(const struct kvapp_node *node);

/* Appends the receipts of a series from the entries after `after_index` up to `last_index`, the
 * oldest first. Each is a tag u64 and a sized reply, which is empty if it was too large to keep.
 * Returns false if this server may lack some of those that it has applied. `tag` has the series,
 * and TAG_BLOCKING if its commands block. */
bool receipts_find(const struct kvapp_node *node, uint64_t tag, uint64_t after_index,
                   uint64_t last_index, struct buf *out);

#endif
