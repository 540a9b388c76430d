#include "cluster/waits/stream_waits.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "cluster/interface/submit.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "cluster/waits/waits.h"
#include "store/commands/call.h"
#include "store/commands/waits.h"
#include "store/encoding/reply_value.h"

#include <stdlib.h>

enum {
    LEADER_TIME_MS = 1000, /* how long a client whose time is up waits for a leader's answer */
    PAUSE_HEARTBEATS = 2,  /* between two reads of a wait that is paused */
    TURN_SIZE_MAX = 4 * 1024 * 1024,
};

enum stream_wait_state {
    STREAM_ENDS,       /* The leader is asked what "$" means. */
    STREAM_FIRST_READ, /* A linearizable read is on its way. */
    STREAM_PAUSED,     /* There was no leader for it, or this server is far behind. */
    STREAM_WAITS,
    STREAM_LAST_READ, /* The client's time is up. */
};

/* The waits for all streams whose keys have one hash. */
struct waited_stream {
    struct hash_node node; /* in stream_waits.keys */
    struct list links;
    uint64_t marked_turn; /* the last turn that has marked its waits as ready */
};

struct stream_link {
    struct list link; /* in waited_stream.links */
    struct waited_stream *stream;
    struct stream_wait *wait;
};

struct stream_wait {
    struct hash_node node;
    struct heap_node deadline;
    struct list all;
    struct list ready;
    uint64_t id;
    uint64_t until_ms; /* 0: it waits for ever */
    enum stream_wait_state state;
    struct request request;
    struct buf command;
    bool found_nothing;  /* A read has found nothing, so the client is blocked. */
    bool must_read_here; /* The request or its reply is too large to be forwarded. */
    bool has_fixed_ids;  /* Ids have replaced the client's "$" or "+". */
    bool is_ended;       /* The client is gone, or gets `error`. */
    struct buf error;    /* a text */
    size_t key_count;    /* 0 unless it waits for this server's state */
    size_t written; /* the first key that was written since the last read; key_count: perhaps any of
                       them */
    struct stream_link *keys;
};

static struct stream_wait *find(const struct stream_waits *waits, uint64_t id)
{
    struct hash_node *node = hash_table_find(&waits->waits, id);
    return node == NULL ? NULL : CONTAINER_OF(node, struct stream_wait, node);
}

static void mark_ready(struct stream_waits *waits, struct stream_wait *wait)
{
    if (list_empty(&wait->ready)) {
        list_push(&waits->ready, &wait->ready);
    }
}

/* ---- the end ---- */

static void forget_keys(struct stream_waits *waits, struct stream_wait *wait)
{
    for (size_t i = 0; i < wait->key_count; i++) {
        struct waited_stream *stream = wait->keys[i].stream;
        list_remove(&wait->keys[i].link);
        if (list_empty(&stream->links)) {
            hash_table_remove(&waits->keys, &stream->node);
            free(stream);
        }
    }
    free(wait->keys);
    wait->keys = NULL;
    wait->key_count = 0;
}

static void finish(struct stream_waits *waits, struct stream_wait *wait,
                   const struct result *result)
{
    const struct request request = wait->request;
    waits->blocked_count -= wait->found_nothing;
    hash_table_remove(&waits->waits, &wait->node);
    forget_keys(waits, wait);
    heap_remove(&waits->deadlines, &wait->deadline);
    list_remove(&wait->all);
    list_remove(&wait->ready);
    buf_done(&wait->command);
    buf_done(&wait->error);
    free(wait);
    request.caller->wait = 0;
    request_finish(&request, result);
}

static void fail(struct stream_waits *waits, struct stream_wait *wait, int status)
{
    const struct result result = {.reply.status = status};
    finish(waits, wait, &result);
}

static void set_deadline(struct stream_waits *waits, struct stream_wait *wait, uint64_t due_ms)
{
    heap_remove(&waits->deadlines, &wait->deadline);
    if (due_ms != 0) {
        heap_push(&waits->deadlines, &wait->deadline, due_ms);
    }
}

/* ---- beginning ---- */

static struct waited_stream *find_stream(const struct stream_waits *waits, uint64_t hash)
{
    struct hash_node *node = hash_table_find(&waits->keys, hash);
    return node == NULL ? NULL : CONTAINER_OF(node, struct waited_stream, node);
}

static void link_stream(struct stream_waits *waits, struct stream_link *link, uint64_t hash)
{
    link->stream = find_stream(waits, hash);
    if (link->stream == NULL) {
        link->stream = memory_new(1, sizeof *link->stream);
        list_init(&link->stream->links);
        hash_table_insert(&waits->keys, &link->stream->node, hash);
    }
    list_init(&link->link);
    list_push(&link->stream->links, &link->link);
}

/* Begins to wait for the streams of the command. */
static void begin(struct kvapp_node *node, struct stream_wait *wait)
{
    struct buf fixed = {0};
    struct command command;
    struct command_keys keys;
    struct slice key;
    features_waits()->fix_stream_ids(kv_store(node_kv(node)), buf_slice(&wait->command), &fixed);
    wait->has_fixed_ids |= !slice_equal(buf_slice(&fixed), buf_slice(&wait->command));
    buf_done(&wait->command);
    wait->command = fixed;
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    size_t count = 0;
    for (command_keys_begin(&keys, &command); command_keys_next(&keys, &key);) {
        count++;
    }
    wait->keys = memory_new(count, sizeof wait->keys[0]);
    for (command_keys_begin(&keys, &command); command_keys_next(&keys, &key);) {
        struct stream_link *link = &wait->keys[wait->key_count++];
        link->wait = wait;
        link_stream(&node->waits->streams, link,
                    hash_bytes_seeded(key.data, key.size, keys.database));
    }
    request_note(&wait->request, STEP_FOUND_NOTHING, node->config.id);
    wait->state = STREAM_WAITS;
    node->waits->streams.is_behind = false; /* The next turn looks again. */
    wait->written = wait->key_count;
    set_deadline(&node->waits->streams, wait, wait->until_ms);
    mark_ready(&node->waits->streams, wait); /* There may be entries since the first read. */
    node->shared.more_work = true;
}

/* Reads again in a moment, or when the client's time is up. */
static void pause_wait(struct kvapp_node *node, struct stream_wait *wait)
{
    const uint64_t due_ms = shared_now_ms(&node->shared) +
                            PAUSE_HEARTBEATS * (uint64_t)node->config.timing.heartbeat_ms;
    forget_keys(&node->waits->streams, wait);
    wait->state = STREAM_PAUSED;
    set_deadline(&node->waits->streams, wait,
                 wait->until_ms != 0 && wait->until_ms < due_ms ? wait->until_ms : due_ms);
}

/* ---- reads ---- */

static bool needs_leader(const struct kvapp_node *node, const struct stream_wait *wait)
{
    return reads_need_leader(node) && !wait->must_read_here &&
           reads_kind(node, wait->request.reads) != READ_STALE;
}

/* Submits a read for the wait, or forwards it. It ends in on_read. */
static void send_read(struct stream_waits *waits, struct stream_wait *wait, struct slice command)
{
    struct request request = wait->request;
    request.caller = &waits->caller;
    request.id = wait->id;
    request.size = (uint32_t)command.size;
    request.takes_stream = request.takes_stream && wait->state != STREAM_ENDS;
    request.timeline = NULL; /* The read may outlive the client. */
    request.read_place = wait->must_read_here ? READ_HERE : READ_ANYWHERE;
    request_accept(&request);
    submit_anywhere(request, command);
}

/* Reads the present state of all streams. */
static void read_all(struct stream_waits *waits, struct stream_wait *wait,
                     enum stream_wait_state state)
{
    wait->state = state;
    wait->must_read_here |= wait->command.size > COMMAND_SIZE_MAX; /* Ids have replaced "$". */
    send_read(waits, wait, buf_slice(&wait->command));
}

static void read_first(struct stream_waits *waits, struct stream_wait *wait)
{
    struct buf ends = {0};
    set_deadline(waits, wait, wait->until_ms == 0 ? 0 : wait->until_ms + LEADER_TIME_MS);
    const bool asks =
        needs_leader(waits->caller.node, wait) && stream_ends_ask(buf_slice(&wait->command), &ends);
    wait->must_read_here |= asks && !stream_ends_fit_request(buf_slice(&ends));
    if (asks && !wait->must_read_here) {
        wait->state = STREAM_ENDS;
        send_read(waits, wait, buf_slice(&ends));
    } else {
        read_all(waits, wait, STREAM_FIRST_READ);
    }
    buf_done(&ends);
}

static bool is_over(const struct kvapp_node *node, const struct stream_wait *wait)
{
    return wait->until_ms != 0 && wait->until_ms <= shared_now_ms(&node->shared);
}

static void read_failed(struct kvapp_node *node, struct stream_wait *wait,
                        const struct request *request, int status)
{
    struct stream_waits *waits = &node->waits->streams;
    const bool is_too_large = request->is_forwarded && status == KV_ERR_REPLY_TOO_LARGE;
    const bool is_behind =
        !request->is_forwarded && status == KV_ERR_NOT_LEADER && needs_leader(node, wait);
    const bool lacks_leader = status == KV_ERR_NOT_LEADER || status == KV_ERR_NO_LEADER ||
                              status == KV_ERR_BUSY || status == KV_ERR_TIMEOUT;
    wait->must_read_here = wait->must_read_here || is_too_large;
    if ((is_too_large || is_behind) && wait->state == STREAM_LAST_READ) {
        read_all(waits, wait, STREAM_LAST_READ);
    } else if (is_too_large || is_behind) {
        read_first(waits, wait);
    } else if (lacks_leader && !is_over(node, wait) && wait->state != STREAM_LAST_READ) {
        pause_wait(node, wait);
    } else {
        fail(waits, wait, status);
    }
}

static void on_read(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct kvapp_node *node = caller->node;
    struct stream_waits *waits = &node->waits->streams;
    struct stream_wait *wait = find(waits, request->id);
    if (wait == NULL || wait->is_ended) {
        return; /* The client is gone, or gets an error. */
    }
    /* As in Redis, a waiting client ignores keys with values of other types. */
    const bool is_nothing =
        reply_is_null(&result->reply) || (wait->found_nothing && reply_is_error(&result->reply));
    if (result->reply.status != 0) {
        read_failed(node, wait, request, result->reply.status);
    } else if (wait->state == STREAM_ENDS) {
        stream_ends_fix(&wait->command, result->reply.data);
        wait->has_fixed_ids = true;
        read_all(waits, wait, STREAM_FIRST_READ);
    } else if (!is_nothing) {
        finish(waits, wait, result);
    } else if (wait->state == STREAM_LAST_READ) {
        const struct result nothing = waits_nothing(node_kv(node));
        finish(waits, wait, &nothing);
    } else {
        waits->blocked_count += !wait->found_nothing;
        wait->found_nothing = true;
        (request->is_forwarded ? pause_wait : begin)(node, wait);
    }
}

void stream_waits_add(struct kvapp_node *node, const struct request *request, struct slice command,
                      uint64_t timeout_ms, uint64_t id)
{
    struct stream_wait *wait = memory_new(1, sizeof *wait);
    wait->id = id;
    wait->until_ms = timeout_ms == 0 ? 0 : shared_now_ms(&node->shared) + timeout_ms;
    wait->request = *request;
    buf_append_slice(&wait->command, command);
    list_init(&wait->all);
    list_init(&wait->ready);
    list_push(&node->waits->streams.all, &wait->all);
    hash_table_insert(&node->waits->streams.waits, &wait->node, id);
    request->caller->wait = id;
    read_first(&node->waits->streams, wait);
}

/* Ends the wait in the next turn. Without a text, the client is gone. */
static bool end(struct kvapp_node *node, const struct caller *caller, struct slice error)
{
    struct stream_wait *wait = find(&node->waits->streams, caller->wait);
    if (wait != NULL && !wait->is_ended) {
        wait->is_ended = true;
        buf_append_slice(&wait->error, error);
        mark_ready(&node->waits->streams, wait);
        node->shared.more_work = true;
    }
    return wait != NULL;
}

bool stream_waits_give_up(struct kvapp_node *node, const struct caller *caller)
{
    return end(node, caller, slice_of(NULL, 0));
}

bool stream_waits_refuse(struct kvapp_node *node, const struct caller *caller, struct slice error)
{
    return end(node, caller, error);
}

bool stream_waits_time_out(struct kvapp_node *node, const struct caller *caller)
{
    struct stream_wait *wait = find(&node->waits->streams, caller->wait);
    if (wait != NULL && wait->found_nothing && wait->state != STREAM_LAST_READ) {
        const bool is_reading = wait->state != STREAM_WAITS && wait->state != STREAM_PAUSED;
        wait->until_ms = shared_now_ms(&node->shared);
        set_deadline(&node->waits->streams, wait,
                     wait->until_ms + (is_reading ? LEADER_TIME_MS : 0));
        node->shared.more_work = true;
    }
    return wait != NULL;
}

bool stream_waits_is_blocked(const struct stream_waits *waits, const struct caller *caller)
{
    const struct stream_wait *wait = find(waits, caller->wait);
    return wait != NULL && wait->found_nothing;
}

struct slice waits_fixed_ids(const struct caller *caller)
{
    const struct stream_wait *wait = find(&caller->node->waits->streams, caller->wait);
    if (wait == NULL || !wait->has_fixed_ids) {
        return slice_of(NULL, 0);
    }
    struct command xread;
    CHECK(command_decode(buf_slice(&wait->command), &xread) == 0);
    const struct reader ids = stream_ends_ids(&xread);
    return slice_of(ids.at, ids.left);
}

/* ---- the turn ---- */

static void mark_all_ready(struct stream_waits *waits)
{
    for (struct list *at = waits->all.next; at != &waits->all; at = at->next) {
        mark_ready(waits, CONTAINER_OF(at, struct stream_wait, all));
    }
}

/* Marks the waits whose streams were written. Different keys may have the same hash: then a wait is
 * read in vain. */
static void take_written(struct kvapp_node *node)
{
    struct reader reader = reader_of(kv_journal_take(node_kv(node), JOURNAL_STREAMS));
    while (reader.left > 0) {
        const uint8_t database = reader_u8(&reader);
        const struct slice key = reader_sized(&reader);
        struct waited_stream *stream =
            find_stream(&node->waits->streams, hash_bytes_seeded(key.data, key.size, database));
        if (database == WRITTEN_ALL) {
            mark_all_ready(&node->waits->streams);
        }
        if (stream == NULL || stream->marked_turn == node->waits->streams.turn) {
            continue;
        }
        stream->marked_turn = node->waits->streams.turn;
        for (struct list *at = stream->links.next; at != &stream->links; at = at->next) {
            const struct stream_link *link = CONTAINER_OF(at, struct stream_link, link);
            if (list_empty(&link->wait->ready)) {
                link->wait->written = (size_t)(link - link->wait->keys);
            }
            mark_ready(&node->waits->streams, link->wait);
        }
    }
}

/* The state machine is another one: this server has begun, or loaded a snapshot. */
static void take_state(struct kvapp_node *node)
{
    node->waits->streams.kv = node_kv(node);
    node->waits->streams.notes_written = false;
    mark_all_ready(&node->waits->streams);
}

/* Answers the client if one of its streams has entries for it. Like Redis, the answer has only this
 * stream, and values of other types do not matter. */
static bool read_key(struct kvapp_node *node, struct stream_wait *wait, size_t place)
{
    struct command command;
    struct result result = {0};
    struct buf one = {0};
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    if (wait->key_count > 1) {
        command_with_key(&command, place, &one);
        CHECK(command_decode(buf_slice(&one), &command) == 0);
    }
    const size_t room = least(memory_reply_room(&node->memory), LOCAL_REPLY_SIZE_MAX);
    char sentence[160];
    if (wait->request.takes_stream && room >= REPLY_ROOM_MIN) {
        state_machine_begin_loans(&node->machine);
        kv_stream_reply(node_kv(node));
    }
    kv_query_lending(node_kv(node), &command, room, wait->request.takes_loans, &result.reply);
    if (result.reply.status == KV_ERR_REPLY_TOO_LARGE && room < LOCAL_REPLY_SIZE_MAX) {
        result = starved_reads_error(node, room, sentence, sizeof sentence);
    }
    const bool has_answer = result.is_out_of_memory ||
                            (!reply_is_null(&result.reply) && !reply_is_error(&result.reply));
    if (has_answer) {
        node->waits->streams.turn_size += result.reply.data.size;
        request_note(&wait->request, STEP_OFFERED, node->config.id);
        finish(&node->waits->streams, wait, &result);
    }
    buf_done(&one);
    return has_answer;
}

static void read_again(struct kvapp_node *node, struct stream_wait *wait)
{
    const size_t first = wait->written;
    if (wait->is_ended && wait->error.size > 0) {
        struct buf value = {0};
        buf_put_u8(&value, VALUE_ERROR);
        buf_put_sized(&value, buf_slice(&wait->error));
        const struct result result = {.reply.data = buf_slice(&value)};
        finish(&node->waits->streams, wait, &result);
        buf_done(&value);
    } else if (wait->is_ended) {
        fail(&node->waits->streams, wait, KV_ERR_CONNECTION);
    } else if (wait->state == STREAM_WAITS) {
        wait->written = wait->key_count;
        if (first < wait->key_count && read_key(node, wait, first)) {
            return;
        }
        enum group_state state;
        const size_t place = features_waits()->find_stream(kv_store(node_kv(node)),
                                                           buf_slice(&wait->command), 0, &state);
        if (state == GROUP_HAS_ENTRIES) {
            (void)read_key(node, wait, place);
        }
    }
}

static void go_on(struct kvapp_node *node, struct stream_wait *wait)
{
    const bool is_paused = wait->state == STREAM_PAUSED;
    if (is_paused && !is_over(node, wait)) {
        read_first(&node->waits->streams, wait);
    } else if (wait->state == STREAM_WAITS || (is_paused && wait->found_nothing)) {
        set_deadline(&node->waits->streams, wait, shared_now_ms(&node->shared) + LEADER_TIME_MS);
        read_all(&node->waits->streams, wait, STREAM_LAST_READ);
    } else {
        fail(&node->waits->streams, wait, KV_ERR_NO_LEADER);
    }
}

/* A server that is far behind would not see new entries in its own state. */
static void pause_if_behind(struct kvapp_node *node)
{
    struct stream_waits *waits = &node->waits->streams;
    const bool was_behind = waits->is_behind;
    waits->is_behind = reads_need_leader(node);
    for (struct list *at = waits->all.next; waits->is_behind && !was_behind && at != &waits->all;
         at = at->next) {
        struct stream_wait *wait = CONTAINER_OF(at, struct stream_wait, all);
        if (wait->state == STREAM_WAITS && needs_leader(node, wait)) {
            pause_wait(node, wait);
        }
    }
}

/* Under memory pressure, only handles the clients that have left or are refused. */
static void end_abandoned(struct kvapp_node *node)
{
    const bool is_pressed = memory_was_pressed(&node->memory);
    for (struct list *at = node->waits->streams.ready.next;
         is_pressed && at != &node->waits->streams.ready;) {
        struct stream_wait *wait = CONTAINER_OF(at, struct stream_wait, ready);
        at = at->next;
        if (wait->is_ended) {
            list_remove(&wait->ready);
            read_again(node, wait);
        }
    }
}

/* Charges the turn for a wait. Returns false if the wait must be left to the next turn. */
static bool fits_turn(struct kvapp_node *node, const struct stream_wait *wait)
{
    if (node->waits->streams.turn_size >= TURN_SIZE_MAX) {
        node->shared.more_work = true;
        return false;
    }
    node->waits->streams.turn_size += TURN_SIZE_MAX / TURN_WAITS_MAX + wait->command.size;
    return true;
}

void stream_waits_step(struct kvapp_node *node)
{
    struct stream_waits *waits = &node->waits->streams;
    const bool is_used = !list_empty(&waits->all);
    if (waits->kv != node_kv(node)) {
        take_state(node);
    }
    if (is_used != waits->notes_written) {
        waits->notes_written = is_used;
        kv_journal_switch(node_kv(node), JOURNAL_STREAMS, is_used);
    }
    if (!is_used) {
        return;
    }
    waits->turn++;
    waits->turn_size = 0;
    pause_if_behind(node);
    take_written(node);
    end_abandoned(node);
    /* Each client gets its own copy of new entries, so they wait while memory is short. */
    while (!list_empty(&waits->ready) && memory_pressure(&node->memory) == PRESSURE_NONE &&
           fits_turn(node, CONTAINER_OF(waits->ready.next, struct stream_wait, ready))) {
        read_again(node, CONTAINER_OF(list_pop(&waits->ready), struct stream_wait, ready));
    }
    waits->turn_size = 0; /* Busy streams must not delay timeouts. */
    struct heap_node *first;
    while ((first = heap_top(&waits->deadlines)) != NULL &&
           first->key <= shared_now_ms(&node->shared) &&
           fits_turn(node, CONTAINER_OF(first, struct stream_wait, deadline))) {
        go_on(node, CONTAINER_OF(first, struct stream_wait, deadline));
    }
}

uint64_t stream_waits_next_ms(const struct stream_waits *waits)
{
    const struct heap_node *first = heap_top(&waits->deadlines);
    return first == NULL ? UINT64_MAX : first->key;
}

void stream_waits_stop(struct stream_waits *waits)
{
    while (!list_empty(&waits->all)) {
        fail(waits, CONTAINER_OF(waits->all.next, struct stream_wait, all), KV_ERR_STOPPED);
    }
}

void stream_waits_init(struct stream_waits *waits, struct kvapp_node *node)
{
    caller_init(&waits->caller, node, on_read);
    waits->caller.has_many_clients = true;
    list_init(&waits->all);
    list_init(&waits->ready);
}

void stream_waits_done(struct stream_waits *waits)
{
    CHECK(waits->waits.count == 0);
    hash_table_done(&waits->waits);
    hash_table_done(&waits->keys);
    heap_done(&waits->deadlines);
    caller_done(&waits->caller);
}
