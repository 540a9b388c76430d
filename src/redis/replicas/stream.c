#include "redis/replicas/stream.h"

#include "base/amounts.h"
#include "redis/replicas/replica.h"
#include "store/commands/call.h"
#include "types/effects/effects.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CHECKPOINT_MS = 1000,
    CHECKPOINT_WAIT_MS = 3 * CHECKPOINT_MS,
    BACKLOG_SHARES = 4, /* of memory_share */
    EFFECTS_COPIES = 4, /* in free memory: their growing buffer, and the values that are written */
    EFFECTS_SIZE_MAX = 1024 * 1024 * 1024,
    ADOPTED_SIZE_MIN = LIMIT(1024 * 1024, 4096),
};

static const char ping[] = "*1\r\n$4\r\nPING\r\n";

static struct replication_stream *stream_at(const struct front *front)
{
    return &front->redis->replication->stream;
}

/* ---- the backlog ---- */

static uint64_t within_memory(const struct front *front, uint64_t size)
{
    const uint64_t share = memory_share(front->memory, UINT64_MAX / BACKLOG_SHARES);
    return least(size, BACKLOG_SHARES * share);
}

uint64_t backlog_size(const struct front *front)
{
    return within_memory(front, front->options->repl_backlog_size);
}

uint64_t backlog_size_max(const struct front *front)
{
    const uint64_t hard = front->redis->kept.replica.hard;
    return larger(backlog_size(front), within_memory(front, hard == 0 ? UINT64_MAX : hard));
}

/* A server with replicas lets one write use its free memory. The other servers spend less, since a
 * checkpoint tells them the offset after a write that they have missed. */
static size_t effects_limit(const struct front *front)
{
    const uint64_t room = replication_count(front) > 0 ? memory_request_room(front->memory) : 0;
    return least(larger(backlog_size_max(front), room / EFFECTS_COPIES), EFFECTS_SIZE_MAX);
}

static void trim(const struct front *front)
{
    struct replication_stream *stream = stream_at(front);
    backlog_trim(&stream->backlog, backlog_size(front), stream->needed_offset);
}

static void append_effects(const struct front *front, struct effects *effects)
{
    struct backlog *backlog = &stream_at(front)->backlog;
    const struct slice bytes = effects_bytes(effects);
    if (bytes.size >= ADOPTED_SIZE_MIN) {
        backlog_adopt(backlog, effects_take(effects), bytes.size);
    } else {
        backlog_append(backlog, bytes);
    }
    for (uint32_t needs = effects_needs(effects); needs != 0; needs &= needs - 1) {
        stream_at(front)->need_ends[__builtin_ctz(needs)] = backlog->end;
    }
    trim(front);
}

uint32_t replication_stream_needs(const struct front *front, uint64_t offset)
{
    uint32_t needs = 0;
    for (unsigned bit = 0; bit < STREAM_NEEDS; bit++) {
        needs |= (uint32_t)(stream_at(front)->need_ends[bit] > offset) << bit;
    }
    return needs;
}

bool replication_stream_continues(const struct front *front, const char *id, uint64_t offset)
{
    const struct replication_stream *stream = stream_at(front);
    const struct source *source = &stream->source;
    const struct backlog *backlog = &stream->backlog;
    const bool is_same = strcmp(id, source->id) == 0 ||
                         (strcmp(id, source->previous_id) == 0 && offset == source->first_offset);
    /* Replicas stop between commands. This guards the bytes that no checkpoint has covered yet. */
    return id[0] != '\0' && is_same && offset >= backlog->begin && offset <= backlog->end &&
           (offset == backlog->end || backlog_at(backlog, offset).data[0] == '*');
}

/* ---- applied entries ---- */

static bool is_recorded(const struct replication_stream *stream)
{
    return stream->state == STREAM_IN_STEP || stream->state == STREAM_UNANCHORED;
}

/* Forgets all bytes and offsets, which disconnects the replicas. */
static void restart(struct front *front, enum stream_state state, uint64_t offset)
{
    struct replication_stream *stream = stream_at(front);
    stream->state = stream->source.id[0] == '\0' ? STREAM_OFF : state;
    stream->generation++;
    stream->needed_offset = UINT64_MAX;
    memset(stream->marks, 0, sizeof stream->marks);
    memset(stream->need_ends, 0, sizeof stream->need_ends);
    backlog_reset(&stream->backlog, offset);
    observe_effects(front->node, is_recorded(stream) ? effects_limit(front) : 0);
}

static void add_mark(struct replication_stream *stream)
{
    memmove(stream->marks + 1, stream->marks, sizeof stream->marks - sizeof stream->marks[0]);
    stream->marks[0] = (struct stream_mark){.index = stream->index, .offset = stream->backlog.end};
}

static void anchor(struct replication_stream *stream, uint64_t shift)
{
    backlog_shift(&stream->backlog, shift);
    for (size_t i = 0; i < STREAM_MARKS; i++) {
        stream->marks[i].offset += shift;
    }
    for (size_t i = 0; i < STREAM_NEEDS; i++) {
        stream->need_ends[i] += stream->need_ends[i] == 0 ? 0 : shift;
    }
    stream->state = STREAM_IN_STEP;
}

static void compare_checkpoint(struct front *front)
{
    struct replication_stream *stream = stream_at(front);
    const struct source *source = &stream->source;
    size_t at = 0;
    while (at < STREAM_MARKS && stream->marks[at].index != source->mark_index) {
        at++;
    }
    if (at == STREAM_MARKS || source->mark_index == 0) {
        return;
    }
    const uint64_t own = stream->marks[at].offset;
    if (stream->state == STREAM_UNANCHORED && own <= source->mark_offset) {
        anchor(stream, source->mark_offset - own);
    } else if (own != source->mark_offset) {
        TRACE(front->trace, TRACE_WARN,
              "the replication stream has offset %" PRIu64 " here and %" PRIu64
              " on another server, which may run a different version: replicas that connect here "
              "need a full sync",
              own, source->mark_offset);
        restart(front, STREAM_DIVERGED, 0);
    }
}

/* The last entry may have been a KV.SOURCE. */
static void read_source(struct front *front, const struct map *map)
{
    struct replication_stream *stream = stream_at(front);
    const struct source old = stream->source;
    const struct source *source = &stream->source;
    stream->source = source_of(map);
    stream->source_digest = source_digest(map);
    if (source->written_revision == old.written_revision) {
        return;
    }
    if (source->mark_index == stream->index || strcmp(source->id, old.id) != 0) {
        restart(front, STREAM_IN_STEP, source->first_offset);
        add_mark(stream);
    } else if (is_recorded(stream)) {
        backlog_append(&stream->backlog, slice_of_string(ping));
        add_mark(stream);
        compare_checkpoint(front);
    }
    stream->submit_ms = front_now_ms(front) + CHECKPOINT_MS;
}

/* Continues after entries whose effects this server lacks. If all servers lack them, as after a
 * restore or recovery, none can log a checkpoint, and the next replica gets a stream with a new id.
 */
static void skip_to(struct front *front, const struct map *map)
{
    struct replication_stream *stream = stream_at(front);
    stream->index = kv_applied_index(view_keys(front->node));
    stream->source = source_of(map);
    stream->source_digest = source_digest(map);
    restart(front, STREAM_UNANCHORED, 0);
    add_mark(stream);
}

static void on_applied(struct kvapp_node *node, const struct applied_entry *entry)
{
    struct front *front = front_of(node);
    struct replication_stream *stream = stream_at(front);
    const struct map *map = kv_map(view_keys(node));
    if (entry->index != ++stream->index || (is_recorded(stream) && entry->effects == NULL)) {
        skip_to(front, map);
        return;
    }
    if (effects_are_lost(entry->effects)) {
        TRACE(front->trace, replication_count(front) > 0 ? TRACE_WARN : TRACE_INFO,
              "entry %" PRIu64
              " is too large for the replication stream, so replicas of this server need a full "
              "sync. Split large writes, or give the server more memory",
              entry->index);
        skip_to(front, map);
        return;
    }
    if (entry->effects != NULL) {
        append_effects(front, entry->effects);
    }
    if (source_digest(map) != stream->source_digest) {
        read_source(front, map);
    }
}

const struct observer replication_observer = {.before_reply = on_applied};

/* ---- calls of KV.SOURCE ---- */

void replication_id_choose(struct front *front, char ret_id[SOURCE_ID_SIZE + 1])
{
    for (size_t i = 0; i < SOURCE_ID_SIZE; i++) {
        ret_id[i] = "0123456789abcdef"[prng_next(&front->chance) % 16];
    }
    ret_id[SOURCE_ID_SIZE] = '\0';
    replication_id_mark(front, ret_id);
}

void source_submit(struct request request, const char *const words[])
{
    struct buf arguments = {0};
    for (; *words != NULL; words++) {
        buf_put_sized(&arguments, slice_of_string(*words));
    }
    const struct command command = command_call(call_row(SOURCE_NUMBER), 0, buf_slice(&arguments));
    submit_own(request, &command);
    buf_done(&arguments);
}

bool replication_stream_awaits_checkpoint(struct front *front)
{
    const struct replication_stream *stream = stream_at(front);
    return stream->state == STREAM_UNANCHORED && view_members(front->node).count > 1 &&
           view_time_ms(front->node) < stream->source.written_ms + CHECKPOINT_WAIT_MS;
}

static bool is_abandoned(struct front *front)
{
    const uint64_t ttl_s = kept_number(&front->redis->kept, "repl-backlog-ttl");
    const uint64_t now_ms = view_time_ms(front->node);
    const uint64_t used_ms = stream_at(front)->source.written_ms + CHECKPOINT_WAIT_MS;
    return ttl_s != 0 && now_ms > used_ms && (now_ms - used_ms) / 1000 >= ttl_s;
}

static void submit_due(struct front *front)
{
    struct replication_stream *stream = stream_at(front);
    const struct request request = {.caller = &stream->caller};
    if (stream->state == STREAM_IN_STEP && stream->needed_offset != UINT64_MAX) {
        char index[24];
        char offset[24];
        (void)snprintf(index, sizeof index, "%" PRIu64, stream->marks[0].index);
        (void)snprintf(offset, sizeof offset, "%" PRIu64, stream->marks[0].offset);
        stream->is_submitting = true;
        source_submit(request,
                      (const char *const[]){"checkpoint", stream->source.id, index, offset, NULL});
    } else if (view_is_leader(front->node) && is_abandoned(front)) {
        stream->is_submitting = true;
        source_submit(request, (const char *const[]){"stop", stream->source.id, NULL});
    }
}

void replication_stream_step(struct front *front)
{
    struct replication_stream *stream = stream_at(front);
    const struct map *map = view_is_serving(front->node) ? view_map(front->node) : NULL;
    if (map == NULL) {
        return;
    }
    if (kv_applied_index(view_keys(front->node)) != stream->index) {
        skip_to(front, map);
    }
    if (is_recorded(stream)) {
        trim(front);
        observe_effects(front->node, effects_limit(front));
    }
    if (stream->state != STREAM_OFF && !stream->is_submitting &&
        front_now_ms(front) >= stream->submit_ms) {
        stream->submit_ms = front_now_ms(front) + CHECKPOINT_MS;
        submit_due(front);
    }
}

/* A call that has failed is submitted again when the next one is due. */
static void on_submitted(struct caller *caller, const struct request *, const struct result *)
{
    CONTAINER_OF(caller, struct replication_stream, caller)->is_submitting = false;
}

void replication_stream_init(struct front *front)
{
    stream_at(front)->needed_offset = UINT64_MAX;
    caller_init(&stream_at(front)->caller, front->node, on_submitted);
}

void replication_stream_done(struct front *front)
{
    caller_done(&stream_at(front)->caller);
    backlog_reset(&stream_at(front)->backlog, 0);
}
