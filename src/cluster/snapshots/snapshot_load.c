/*
 * Loads the state machine from the newest snapshot: at startup, and when a snapshot of the leader
 * has replaced entries that this server has not applied. In the second case the old state is freed
 * first, in steps, because there may be no memory for both. Until the new state is loaded nothing
 * can be read here; only the old state's counters remain (kv_drop_content).
 */
#include "cluster/founding.h"
#include "cluster/memory/ceiling.h"
#include "cluster/node.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"

#include <inttypes.h>

enum { RETRY_US = 100 * 1000 };

static void fail(struct kvapp_node *node, int err)
{
    node_fail(node, err,
              "the newest snapshot has valid checksums, but this version of kvapp cannot load it");
}

static void finish(struct kvapp_node *node)
{
    struct snapshot_load *load = node->load;
    const struct storage_snapshot_meta *meta = &load->read.meta;
    struct kv *kv = NULL;
    int err = kv_load_end(load->kv, meta->index, meta->digest, &kv);
    if (err != 0) {
        fail(node, err);
        return;
    }
    load->kv = NULL;
    kv_free(node_kv(node));
    state_machine_use_state(&node->machine, kv);
    node->shared.has_dropped_state = false;
    node->core.skip_count++;
    node->core.skipped_index = meta->index;
    snapshot_count_anew(node);
    TRACE(&node->trace, TRACE_INFO,
          "%" PRIu64 " keys loaded from the snapshot at entry %" PRIu64 " in %" PRIu64 " ms",
          kv_key_count(kv), meta->index, (io_now_us(node->io) - load->began_us) / 1000);
    load->on_loaded(node);
}

/* A server whose limit is too small for the snapshot waits, until it can get a smaller one. */
static void read_next(struct io_timer *timer)
{
    struct kvapp_node *node = CONTAINER_OF(timer, struct snapshot_load, retry)->node;
    struct snapshot_load *load = node->load;
    if (node->shared.state >= NODE_CLOSING) {
        return;
    }
    if (load->has_waited && catch_up_wants_replacement(node->catch_up, UINT64_MAX)) {
        storage_snapshot_read_stop(&load->read);
        kv_load_free(load->kv);
        load->kv = NULL;
        return;
    }
    if (load->has_waited) {
        memory_read(&node->memory);
    }
    if (kv_load_memory(load->kv) < CLIENT_MEMORY_MIN ||
        memory_is_above_floor(&node->memory, KV_CHUNK_SIZE)) {
        storage_snapshot_read_next(node->core.storage, &load->read);
        return;
    }
    if (!load->has_waited) {
        TRACE(&node->trace, TRACE_WARN,
              "not enough memory to load the snapshot: this server waits until its memory limit is "
              "raised%s",
              node->shared.state == NODE_STARTING ? "" : ", or the data has shrunk");
    }
    load->has_waited = true;
    io_timer_set(node->io, timer, io_now_us(node->io) + RETRY_US);
}

static void on_chunk(struct storage_snapshot_read *read, int err, struct slice raw,
                     const char *sentence)
{
    struct snapshot_load *load = CONTAINER_OF(read, struct snapshot_load, read);
    struct kvapp_node *node = load->node;
    if (node->shared.state >= NODE_CLOSING) {
        return;
    }
    if (err != 0) {
        node_fail(node, err, sentence);
        return;
    }
    if (raw.size == 0) {
        finish(node);
        return;
    }
    err = kv_load_chunk(load->kv, raw);
    if (err != 0) {
        fail(node, err);
        return;
    }
    read_next(&load->retry);
}

void snapshot_load_begin(struct kvapp_node *node, void (*on_loaded)(struct kvapp_node *node))
{
    struct snapshot_load *load = node->load;
    CHECK(load->kv == NULL);
    load->kv = kv_load_begin(&kv_options_default);
    load->read =
        (struct storage_snapshot_read){.on_done = on_chunk, .task = "loading the snapshot"};
    load->on_loaded = on_loaded;
    load->began_us = io_now_us(node->io);
    load->has_waited = false;
    io_timer_init(&load->retry, read_next);
    memory_read(&node->memory);
    storage_snapshot_read_next(node->core.storage, &load->read);
}

void snapshot_load_again(struct kvapp_node *node, void (*on_loaded)(struct kvapp_node *node))
{
    if (!node->shared.has_dropped_state) {
        snapshot_stop(node);
        if (node->snapshot->releasing != NULL) {
            node->shared.more_work = true; /* snapshot_take first frees the abandoned snapshot,
                                              which shares memory with the state. */
            return;
        }
        founding_keep_version(node);
        kv_drop_content(node_kv(node));
        node->shared.has_dropped_state = true;
    }
    if (!kv_lazy_free_step(node_kv(node), LAZY_FREE_NODES)) {
        node->shared.more_work = true;
    } else if (!catch_up_wants_replacement(node->catch_up, UINT64_MAX)) {
        snapshot_load_begin(node, on_loaded);
    }
}

uint64_t snapshot_load_memory(const struct snapshot_load *load)
{
    return load->kv == NULL ? 0 : kv_load_memory(load->kv);
}

void snapshot_load_done(struct kvapp_node *node)
{
    if (node->load->kv != NULL) {
        io_timer_cancel(node->io, &node->load->retry);
    }
    kv_load_free(node->load->kv);
}
