/* The leader's checks of a script request, before it runs and before its effects are logged. */
#include "scripts/runner/runner.h"

#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/staging/stage.h"
#include "cluster/writes/write_queue.h"
#include "store/commands/check.h"
#include "store/executor/executor.h"

bool script_effects_lack_level(const struct kvapp_node *node, struct slice entries)
{
    for (struct reader reader = reader_of(entries); reader.left > 0;) {
        if (stage_lacks_level(node, reader_sized(&reader))) {
            return true;
        }
    }
    return false;
}

bool script_effects_rejected(struct kvapp_node *node, const struct request *request,
                             struct slice entries, size_t messages_size)
{
    struct reader reader = reader_of(entries);
    const size_t runs_size = reader_count_sized(reader) * node->scripts->state.runs.bytes.size;
    if ((disk_is_full(node->disk_full) &&
         !disk_full_has_room(node->disk_full, entries.size + runs_size + messages_size)) ||
        disk_full_quorum(node->disk_full) == PEER_DISK_PACKED) {
        disk_full_refuse(node->disk_full, request);
        return true;
    }
    while (reader.left > 0) {
        const struct slice command = reader_sized(&reader);
        if (stage_rejects_level(node, request, command) ||
            quarantine_rejects(node->quarantine, request, command) ||
            disk_full_rejects_script(node, request, command)) {
            return true;
        }
    }
    return false;
}

bool script_commands_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes)
{
    struct script_parts parts = script_parts_of(bytes);
    struct slice part;
    while (disk_full_is_reached(node) && script_parts_next(&parts, &part)) {
        if (!script_is_request(part) && write_needs_space(part)) {
            request_queue_take(write_queue_scripts(node->queue));
            return disk_full_rejects(node, request, part);
        }
    }
    return false;
}

bool script_expiries_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes)
{
    const uint64_t ahead_ms = cluster_clock_far_ahead_ms(node);
    struct script_parts parts = script_parts_of(bytes);
    for (struct slice part; ahead_ms > 0 && script_parts_next(&parts, &part);) {
        if (!script_is_request(part) &&
            absolute_expiry_comes_early(command_iterator_of_encoded(part),
                                        cluster_clock_now_ms(node), ahead_ms)) {
            request_queue_take(write_queue_scripts(node->queue));
            request_fail(request, KV_ERR_REFUSED, absolute_expiry_sentence);
            return true;
        }
    }
    return false;
}

bool script_slots_rejected(struct kvapp_node *node, const struct request *request,
                           struct slice bytes)
{
    const struct shard_state *shard = &kv_map_unchecked(node_kv(node))->shard;
    if (!shard_state_has_lost_keys(shard) || script_request_foreign_slot(bytes, shard) < 0) {
        return false;
    }
    request_queue_take(write_queue_scripts(node->queue));
    request_fail(request, KV_ERR_WRONG_SHARD, NULL);
    return true;
}

bool script_suspects_rejected(struct kvapp_node *node, const struct request *request,
                              struct slice bytes)
{
    struct script_parts parts = script_parts_of(bytes);
    struct script_expansion expansion = {.enclosing = bytes};
    struct slice part;
    bool is_suspect = false;
    while (!is_suspect && quarantine_has_suspects(node->quarantine) &&
           script_parts_next(&parts, &part)) {
        if (script_is_request(part)) {
            const struct slice script = script_expand(&expansion, part);
            const struct raw_request words = script_words(&script);
            is_suspect = quarantine_refuses_words(node->quarantine, &words);
        } else {
            is_suspect = quarantine_refuses(node->quarantine, part);
        }
    }
    buf_done(&expansion.bytes);
    if (is_suspect) {
        request_queue_take(write_queue_scripts(node->queue));
        quarantine_fail(request);
    }
    return is_suspect;
}

void script_fail_undelivered(const struct request *request, bool lacks_memory)
{
    if (lacks_memory) {
        const struct result result = {
            .reply.status = KV_ERR_FULL,
            .sentence = "this server has no memory for the reply, so the script's changes were "
                        "discarded: send it to the leader, or add memory",
            .is_out_of_memory = true,
        };
        request_finish(request, &result);
    } else if (disk_full_is_short(request->caller->node->disk_full)) {
        request_fail(request, KV_ERR_FULL,
                     "the disk is too full to log the reply, so the script's changes were "
                     "discarded: send it to the leader, return less, or free some space");
    } else {
        request_fail(request, KV_ERR_BUSY,
                     "the script was interrupted, and its changes were discarded: try again");
    }
}

size_t script_changes_size_max(const struct kvapp_node *node)
{
    const size_t size = memory_system_room(&node->memory) / APPLIED_COPIES;
    return least(larger(size, CLIENT_MEMORY_MIN), STRING_SIZE_MAX);
}
