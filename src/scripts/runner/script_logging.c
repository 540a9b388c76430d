/*
 * Turns the effects of a script that has ended into log entries.
 *
 * A follower cannot derive a script's reply from its effects. A small reply is therefore part of
 * the last entry. A large one, and the strings of its loans, precede the effects in chunks:
 *
 *     chunk │ chunk │ ... │ PART │ PART │ ... │ effects
 *
 * So a majority has the reply before the script takes effect, and the client's server collects it
 * at its own pace (cluster/peers/forwarding/replies_ahead.h). A chunk is the answer of an
 * ENTRY_FORWARDED with the tag 0 and a PURGE. All other readers of the log ignore it, including
 * servers of version 0.8.
 */
#include "scripts/runner/runner.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/disk/disk_full.h"
#include "cluster/interface/receipts.h"
#include "cluster/node.h"
#include "cluster/staging/stage.h"
#include "redis/pubsub/script_messages.h"
#include "wire/peer_frames/forward.h"

#include <stdlib.h>

enum {
    JOIN_ROOM = 128 * 1024, /* bytes of the log for the entry after the last part */
    PARTS_PER_BATCH = 2,    /* of a script's changes */
    CHUNKS_SIZE_PER_BATCH = PARTS_PER_BATCH * VALUE_SIZE_MAX,
};

/* ---- published messages ---- */

/* A script whose entry is not applied yet. */
struct publishing_script {
    struct request request;
    struct buf messages;
};

static void on_script_done(struct caller *caller, const struct request *request,
                           const struct result *result)
{
    struct publishing_script *script = (struct publishing_script *)(uintptr_t)request->id;
    if (result->reply.status == 0) {
        script_messages_queue_unlogged(caller->node->front, &script->messages);
    }
    script->request.term = request->term;
    script->request.caller->on_done(script->request.caller, &script->request, result);
    buf_done(&script->messages);
    free(script);
}

void script_logging_init(struct script_runner *runner)
{
    caller_init(&runner->publisher, runner->node, on_script_done);
    runner->publisher.has_many_clients = true;
}

/*
 * The messages that a script publishes are normally part of its entry. If they are too large, or a
 * member runs too old a version, the leader instead keeps them until the entry is applied. The
 * request then gets another caller, which publishes them if it succeeds.
 * redis/pubsub/script_messages.h describes how messages reach subscribers.
 */
static void keep_unlogged_messages(struct script_runner *runner, struct request *request)
{
    struct buf *messages = &runner->state.messages;
    const bool are_logged =
        !MUTATION(unlogged_messages) && messages->size <= LOGGED_MESSAGES_SIZE_MAX;
    if (messages->size > 0 && !are_logged) {
        struct publishing_script *script = memory_new(1, sizeof *script);
        *script = (struct publishing_script){.request = *request, .messages = *messages};
        *messages = (struct buf){0};
        request->caller = &runner->publisher;
        request->id = (uintptr_t)script;
    }
}

/* ---- effects ---- */

void script_stage(struct script_runner *runner, struct request request)
{
    struct kvapp_node *node = runner->node;
    struct caller *caller = request.caller;
    const bool has_effects = runner->entries.size > 0;
    const uint64_t user = has_effects ? request.user : 0;
    const struct slice runs =
        has_effects ? buf_slice(&runner->state.runs.bytes) : slice_of(NULL, 0);
    if (!has_effects) {
        buf_put_sized(&runner->entries, command_encoded_purge());
        if (runner->state.messages.size == 0) {
            request.tag = 0; /* If the leader dies, it can run again, so the log needs no answer. */
        }
    }
    keep_unlogged_messages(runner, &request);
    const struct slice messages = buf_slice(&runner->state.messages);
    struct reader entries = reader_of(buf_slice(&runner->entries));
    while (entries.left > 0) {
        const struct entry entry = {.index = runner->next_index,
                                    .time_ms = runner->state.now_ms,
                                    .payload = reader_sized(&entries)};
        stage_effects(node, entry, entries.left > 0 ? slice_of(NULL, 0) : messages,
                      entries.left > 0 ? NULL : &request, user, runs);
        caller->write_index = runner->next_index;
        runner->next_index++;
    }
    if (!list_empty(&runner->loans.lent)) {
        loans_hand_over(&runner->loans);
        state_machine_keep_loans(&node->machine, runner->next_index - 1);
    }
}

bool script_log_upload(struct script_runner *runner)
{
    struct kvapp_node *node = runner->node;
    struct reader bytes = reader_of(buf_slice(&runner->state.upload_bytes));
    struct buf encoded = {0};
    bool goes_on = true;
    for (size_t count = 1; goes_on && bytes.left > 0; count++) {
        const size_t offset = runner->state.upload.size - bytes.left;
        const size_t size = bytes.left < VALUE_SIZE_MAX ? bytes.left : VALUE_SIZE_MAX;
        const bool has_room = disk_full_has_room(node->disk_full, size + JOIN_ROOM);
        if (has_room) {
            const struct command part =
                upload_part(&runner->state.upload, offset, reader_bytes(&bytes, size));
            buf_clear(&encoded);
            command_encode(&part, &encoded);
            stage_command(node, runner->next_index++, runner->state.now_ms, buf_slice(&encoded),
                          slice_of(NULL, 0), NULL);
        }
        if (!has_room || count % PARTS_PER_BATCH == 0 || bytes.left == 0) {
            goes_on = task_wait(&runner->task) && !disk_full_is_short(node->disk_full);
        }
    }
    buf_done(&encoded);
    return goes_on;
}

/* ---- large replies ---- */

/* Whether the client's server had room for the reply at its last report. It may copy the reply into
 * a send buffer, and both buffers grow by a quarter at a time. Loans are streamed. */
static bool fits_follower(const struct kvapp_node *node, uint64_t id, uint64_t reply_size,
                          uint64_t size)
{
    const uint64_t needed = size + reply_size + reply_size / 2;
    for (size_t i = 0; i < MEMBERS_MAX && size > REPLY_ROOM_MIN; i++) {
        const struct memory_report *report = &memory_reports(&node->memory)->all[i];
        if (report->id == id && report->memory.system_free != 0) {
            return needed <= minus(report->memory.system_free, memory_critical_line(&node->memory));
        }
    }
    return true;
}

struct reply_writer {
    struct script_runner *runner;
    struct ahead_chunk chunk; /* the next one, without its bytes */
    size_t batch_size;        /* of the chunks in this write batch */
    struct buf encoded;
    int status;
};

static void await_next_batch(struct reply_writer *writer)
{
    if (!task_wait(&writer->runner->task) || disk_full_is_short(writer->runner->node->disk_full)) {
        writer->status = KV_ERR_BUSY;
    }
    writer->batch_size = 0;
}

static void stage_chunk(struct script_runner *runner, struct slice chunk)
{
    struct kvapp_node *node = runner->node;
    uint8_t head[sizeof(uint64_t) + sizeof(uint32_t)] = {0}; /* the tag, and the answer's size */
    put_u32(head + sizeof(uint64_t), (uint32_t)chunk.size);
    const struct slice parts[] = {slice_of(head, sizeof head), chunk, command_encoded_purge()};
    const struct entry entry = {.index = runner->next_index++,
                                .term = raft_term(node->core.raft),
                                .time_ms = runner->state.now_ms,
                                .kind = ENTRY_FORWARDED};
    storage_append_parts(node->core.storage, entry, parts, sizeof parts / sizeof parts[0]);
    disk_full_staged(node->disk_full, sizeof head + chunk.size + parts[2].size);
    runner->state.is_spent = true; /* The store will be entries ahead of the fork. */
}

/* Logs `total` bytes of `reply`, or if it is NULL, of the loan in writer->chunk. A write batch gets
 * only a few chunks, so that heartbeats pass, and always keeps room for the effects. */
static void log_chunks(struct reply_writer *writer, const uint8_t *reply, size_t total)
{
    struct script_runner *runner = writer->runner;
    for (size_t offset = 0; writer->status == 0 && offset < total;) {
        const size_t size = least(total - offset, VALUE_SIZE_MAX);
        if (!disk_full_has_room(runner->node->disk_full, size + JOIN_ROOM)) {
            await_next_batch(writer);
            continue;
        }
        buf_clear(&writer->encoded);
        ahead_chunk_encode(&writer->chunk, &writer->encoded);
        if (reply != NULL) {
            buf_append(&writer->encoded, reply + offset, size);
        } else {
            loans_peek(&runner->loans, writer->chunk.loan, offset, size, &writer->encoded);
        }
        stage_chunk(runner, buf_slice(&writer->encoded));
        offset += size;
        writer->chunk.offset += size;
        writer->batch_size += size;
        if (writer->batch_size >= CHUNKS_SIZE_PER_BATCH ||
            runner->end_index - runner->next_index < SERIES_COUNT_MAX ||
            !disk_full_has_room(runner->node->disk_full, JOIN_ROOM)) {
            await_next_batch(writer);
        }
    }
}

int script_log_reply(struct script_runner *runner, const struct request *request)
{
    struct kvapp_node *node = runner->node;
    if (request->tag == 0 || (request->tag & TAG_RECEIPT) != 0 ||
        (runner->entries.size == 0 && runner->state.messages.size == 0)) {
        return REPLY_NOT_LOGGED;
    }
    const struct buf *reply = request->prepared;
    const size_t reply_size = reply->size > ANSWER_SIZE_MAX ? reply->size : 0;
    const uint64_t size = reply_size + loans_size(&runner->loans);
    if (!fits_follower(node, request->context, reply_size, size)) {
        return KV_ERR_FULL;
    }
    if (size == 0 || !level_is_spoken_by(&node->shared, request->context, LEVEL_LOGGED_REPLIES)) {
        return REPLY_NOT_LOGGED;
    }
    struct reply_writer writer = {
        .runner = runner,
        .chunk = {.tag = request->tag, .size = size},
        .status = disk_full_is_short(node->disk_full) ? KV_ERR_BUSY : 0,
    };
    log_chunks(&writer, reply->data, reply_size);
    for (struct loan loan = {0}; loans_next(&runner->loans, &loan);) {
        writer.chunk.loan = loan.number;
        log_chunks(&writer, NULL, loan.size);
    }
    buf_done(&writer.encoded);
    return writer.status;
}
