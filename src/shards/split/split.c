/* Follows the split in the applied state, and does what both sides have in common. */
#include "shards/split/split.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/propose/propose.h"
#include "cluster/snapshots/snapshots.h"
#include "shards/split/driver.h"
#include "store/commands/call.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PREALLOCATION_MS_MAX = 2000 };

void split_log(struct kvapp_node *node, const char *word, size_t count, const uint64_t *numbers)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string(word));
    for (size_t i = 0; i < count; i++) {
        char text[sizeof "-9223372036854775808"];
        (void)snprintf(text, sizeof text, "%" PRId64, (int64_t)numbers[i]);
        buf_put_sized(&arguments, slice_of_string(text));
    }
    const struct command call = command_call(call_row(SHARD_NUMBER), 0, buf_slice(&arguments));
    propose_first(node, &call);
    buf_done(&arguments);
}

void split_send(struct kvapp_node *node, uint64_t to, struct split_notice notice)
{
    struct send_buffer *out = node->shared.callbacks->reply_buffer(node->peers, to);
    if (out != NULL) {
        split_notice_encode(&notice, send_buffer_begin(out));
        send_buffer_end(out);
    }
}

bool split_awaits_idle_disk(struct kvapp_node *node)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (!storage_is_preallocating(node->core.storage)) {
        split_of(node)->busy_until_ms = 0;
    } else if (split_of(node)->busy_until_ms == 0) {
        split_of(node)->busy_until_ms = now_ms + PREALLOCATION_MS_MAX;
    }
    return now_ms < split_of(node)->busy_until_ms;
}

int split_received(struct front *front, uint64_t from, const struct frame *frame)
{
    struct kvapp_node *node = front->node;
    struct split_notice notice;
    const int err = split_notice_decode(frame->payload, &notice);
    if (err != 0) {
        return err;
    }
    if (notice.kind == SPLIT_PROBE) {
        split_child_take_probe(node, from, notice.index);
    } else if (notice.kind == SPLIT_RELEASE) {
        split_child_take_release(node, &notice);
    } else if (split_of(node)->driver != NULL) {
        split_parent_take_progress(split_of(node)->driver, from, &notice);
    }
    return 0;
}

/* ---- the turn ---- */

static void read_records(struct kvapp_node *node, struct split_driver *driver,
                         const struct map *map)
{
    const struct shard_split split = shard_stored_split(map);
    struct shard_directory *after = shard_directory_decode(split.directory);
    if (after != NULL) {
        driver->child = (unsigned)after->count - 1;
        if (driver->row.identity != after->rows[driver->child].identity) {
            driver->attempt.term = 0;
        }
        driver->row = after->rows[driver->child];
        free(after);
    }
    if (split.phase != driver->split.phase) {
        driver->notice_ms = 0;
    }
    if (driver->has_sweep && !map->shard.has_foreign_keys) {
        TRACE(&node->trace, TRACE_INFO, "has deleted the keys that belong to other shards");
    }
    driver->records_digest = map_items_digest(map, SHARDS_DATABASE);
    driver->split = split;
    driver->split.directory = slice_of(NULL, 0);
    driver->has_sweep = map->shard.has_foreign_keys;
}

/* Whether this leader has applied all entries of its predecessors, and its own last step. */
static bool may_log(const struct kvapp_node *node)
{
    return node_leads(node) && node->core.applied_term == raft_term(node->core.raft) &&
           !propose_has_first(node);
}

/* During a snapshot, a sweep would copy every leaf. Like a delete, it runs on a full disk. */
static void sweep(struct kvapp_node *node)
{
    if (may_log(node) && snapshot_is_idle(node->snapshot)) {
        split_log(node, "sweep", 0, NULL);
    }
}

/* Returns whether writes must wait. */
static bool drive(struct kvapp_node *node, struct split_driver *driver)
{
    const struct shard_split *split = &driver->split;
    /* A restored or recovered copy leaves the split to the operator. */
    if (split->phase == SPLIT_NONE || driver->row.cluster_id != node->cluster_id ||
        new_servers_include_self(node)) {
        new_servers_set_limit(node->new_servers, 0, 0);
        return false;
    }
    const bool is_child =
        MUTATION(shared_terms)
            ? shard_row_member(&driver->row, node->config.id) != NULL
            : raft_term(node->core.raft) >> RAFT_GENERATION_SHIFT > split->generation;
    if (split->phase == SPLIT_FROZEN && is_child) {
        /* The child's log has FREEZE, so its leader need not wait for its no-op. */
        if (node_leads(node) && !propose_has_first(node)) {
            split_log(node, "own", 1, &split->index);
        }
        return true;
    }
    split_parent_step(node, driver);
    return split->phase == SPLIT_FROZEN ||
           (propose_is_holding(node->proposer) && propose_has_first(node));
}

static void step_with_state(struct kvapp_node *node, const struct map *map)
{
    struct split *own = split_of(node);
    if (own->driver == NULL) {
        own->driver = memory_new(1, sizeof *own->driver);
    }
    struct split_driver *driver = own->driver;
    if (map_items_digest(map, SHARDS_DATABASE) != driver->records_digest) {
        read_records(node, driver, map);
    }
    const bool holds_writes = drive(node, driver) && !MUTATION(write_while_frozen);
    node->shared.more_work |= propose_is_holding(node->proposer) != holds_writes;
    propose_hold(node->proposer, holds_writes);
    if (driver->split.phase == SPLIT_NONE && may_log(node)) {
        split_parent_remove_servers(node);
    }
    if (driver->has_sweep && driver->split.phase <= SPLIT_COPYING) {
        sweep(node);
    }
    if (driver->split.phase == SPLIT_NONE && !driver->has_sweep) {
        split_done(own);
    }
}

void split_step(struct kvapp_node *node)
{
    if (split_of(node)->prober != 0) {
        split_child_step(node);
    }
    const struct map *map = kv_map(node_kv(node));
    if (map != NULL && !node->config.is_witness && !node->shared.has_dropped_state &&
        (map->shard.phase != SPLIT_NONE || map->shard.has_foreign_keys ||
         split_of(node)->driver != NULL || node->core.hides_new_servers)) {
        step_with_state(node, map);
    }
}

uint64_t split_next_us(struct kvapp_node *node)
{
    const struct split_driver *driver = split_of(node)->driver;
    if (driver == NULL || driver->split.phase == SPLIT_NONE) {
        return UINT64_MAX;
    }
    return io_now_us(node->io) + 1000 * (uint64_t)node->config.timing.heartbeat_ms;
}

void split_done(struct split *split)
{
    free(split->driver);
    split->driver = NULL;
}
