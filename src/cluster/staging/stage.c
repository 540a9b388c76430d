#include "cluster/staging/stage.h"

#include "cluster/disk/disk_full.h"
#include "cluster/node.h"
#include "cluster/requests/user_names.h"
#include "cluster/waits/wait_queue.h"
#include "cluster/writes/pending_writes.h"
#include "store/commands/call.h"
#include "store/encoding/origin.h"

#include <inttypes.h>
#include <stdio.h>

enum { SCRATCH_KEPT = 4096 };

static const struct entry_budget no_budget;

/* Begins the payload of the next entry with its origin, unless that is the default one. */
static void put_origin(struct kvapp_node *node, uint64_t user, struct slice runs)
{
    struct buf *out = &node->staging->scratch;
    if (user != 0 || runs.size > 0) {
        (void)buf_extend(out, ENTRY_ORIGIN_OFFSET);
        origin_encode(user_names_find(node->user_names, user), runs, out);
        put_u16(out->data + 1, (uint16_t)(out->size - ENTRY_ORIGIN_OFFSET));
    }
}

/* Stages a command with its budget, if it has one, and with what other servers need to know of its
 * request: the tag and the answer of a script if it was forwarded, and the messages that a script
 * has published. The command is copied only once, into the log cache. */
static void stage_entry(struct kvapp_node *node, struct entry entry, struct slice messages,
                        const struct request *request, const struct entry_budget *budget)
{
    struct buf *around = &node->staging->scratch;
    struct slice command = entry.payload;
    const bool has_origin = around->size > 0;
    entry.term = raft_term(node->core.raft);
    entry.kind = ENTRY_COMMAND;
    if (request != NULL && (request->tag != 0 || messages.size > 0)) {
        struct forwarded_command forwarded = {.tag = request->tag};
        if (request->tag != 0 && request->prepared != NULL &&
            request->prepared->size <= ANSWER_SIZE_MAX) {
            forwarded.answer = buf_slice(request->prepared);
        }
        if (messages.size > 0) {
            buf_put_sized(around, messages);
        }
        forwarded_command_encode(&forwarded, around);
        entry.kind = messages.size > 0 ? ENTRY_PUBLISHING : ENTRY_FORWARDED;
    }
    if (has_origin) {
        around->data[0] = (uint8_t)entry.kind;
        entry.kind = ENTRY_WITH_ORIGIN;
    }
    size_t before = around->size;
    if (budget->weight_max != 0) {
        command_encode_with_budget(slice_of(command.data, COMMAND_HEADER_SIZE), budget, around);
        before += COMMAND_HEADER_SIZE;
        command = slice_of(command.data + COMMAND_HEADER_SIZE, command.size - COMMAND_HEADER_SIZE);
    }
    const struct slice parts[] = {
        slice_of(around->data, before), command,
        slice_of(before == 0 ? NULL : around->data + before, around->size - before)};
    storage_append_parts(node->core.storage, entry, parts, sizeof parts / sizeof parts[0]);
    buf_clear(around);
    buf_shrink(around, SCRATCH_KEPT);
}

static void stage_with_origin(struct kvapp_node *node, struct entry entry, struct slice messages,
                              const struct request *request, const struct entry_budget *budget,
                              uint64_t user, struct slice runs)
{
    const uint64_t index = entry.index;
    wait_queue_staged(node, index, entry.payload);
    put_origin(node, user, runs);
    const size_t size = node->staging->scratch.size + entry.payload.size + messages.size;
    stage_entry(node, entry, messages, request, budget);
    disk_full_staged(node->disk_full, size + (budget->weight_max != 0 ? sizeof *budget : 0));
    if (request == NULL) {
        return;
    }
    struct request pending = *request;
    pending.term = raft_term(node->core.raft);
    pending.index = index;
    pending.deadline_ms = state_machine_request_ms(&node->machine) + REQUEST_TIMEOUT_MS;
    pending_writes_add(node->pending_writes, index, &pending);
    pending.caller->write_index = index;
    if (request->started_us < node->staging->submitted_us) {
        node->staging->submitted_us = request->started_us;
    }
}

void stage_request(struct kvapp_node *node, struct entry entry, struct slice messages,
                   const struct request *request, const struct entry_budget *budget)
{
    stage_with_origin(node, entry, messages, request, budget, request == NULL ? 0 : request->user,
                      slice_of(NULL, 0));
}

void stage_effects(struct kvapp_node *node, struct entry entry, struct slice messages,
                   const struct request *request, uint64_t user, struct slice runs)
{
    stage_with_origin(node, entry, messages, request, &no_budget, user, runs);
}

void stage_command(struct kvapp_node *node, uint64_t index, uint64_t time_ms, struct slice command,
                   struct slice messages, const struct request *request)
{
    const struct entry entry = {.index = index, .time_ms = time_ms, .payload = command};
    stage_request(node, entry, messages, request, &no_budget);
}

void stage_purge(struct kvapp_node *node, uint64_t index, uint64_t time_ms)
{
    const struct entry entry = {
        .index = index, .time_ms = time_ms, .payload = command_encoded_purge()};
    stage_entry(node, entry, slice_of(NULL, 0), NULL, &no_budget);
}

void staging_done(struct staging *staging)
{
    buf_done(&staging->scratch);
}

bool stage_lacks_level(const struct kvapp_node *node, struct slice command)
{
    return node->level.used != LEVEL_NEWEST &&
           encoded_command_level(command) > level_of(newest_members(node));
}

bool stage_rejects_level(const struct kvapp_node *node, const struct request *request,
                         struct slice command)
{
    if (!stage_lacks_level(node, command)) {
        return false;
    }
    char sentence[LEVEL_SENTENCE_SIZE];
    (void)snprintf(sentence, sizeof sentence,
                   "the cluster stays at feature level %" PRIu32 ", below %" PRIu32
                   ", so that the upgrade can be rolled back: run `kvapp client upgrade finish` "
                   "first",
                   level_of(newest_members(node)), encoded_command_level(command));
    request_fail(request, KV_ERR_REFUSED, sentence);
    return true;
}
