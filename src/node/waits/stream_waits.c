#include "node/waits/stream_waits.h"

#include "base/hash.h"
#include "base/memory.h"
#include "commands/call.h"
#include "commands/reply_value.h"
#include "commands/waits.h"
#include "node/node.h"

#include <stdlib.h>

enum { LEADER_TIME_MS = 1000 /* how long a client whose time is up waits for a leader's answer */ };

enum stream_wait_state {
    STREAM_FIRST_READ, /* A linearizable read is on its way. */
    STREAM_PAUSED,     /* There was no leader for it. */
    STREAM_WAITS,
    STREAM_LAST_READ, /* The client's time is up. */
};

/* A wait in the table of keys. */
struct stream_link {
    struct hash_node node;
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
    bool is_ended;    /* The client is gone, or gets `error`. */
    struct buf error; /* a text */
    size_t key_count; /* 0 until the first read has found nothing */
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

static void finish(struct stream_waits *waits, struct stream_wait *wait,
                   const struct result *result)
{
    const struct request request = wait->request;
    hash_table_remove(&waits->waits, &wait->node);
    for (size_t i = 0; i < wait->key_count; i++) {
        hash_table_remove(&waits->keys, &wait->keys[i].node);
    }
    heap_remove(&waits->deadlines, &wait->deadline);
    list_remove(&wait->all);
    list_remove(&wait->ready);
    buf_done(&wait->command);
    buf_done(&wait->error);
    free(wait->keys);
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

static uint64_t hash_of(uint8_t database, struct slice key)
{
    return hash_bytes_seeded(key.data, key.size, database);
}

/* Begins to wait for the streams of the command. */
static void begin(struct stream_waits *waits, struct stream_wait *wait)
{
    struct buf fixed = {0};
    struct command command;
    struct command_keys keys;
    struct slice key;
    wait_fix_stream_ids(kv_store(waits->machine->kv), buf_slice(&wait->command), &fixed);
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
        hash_table_insert(&waits->keys, &link->node, hash_of(keys.database, key));
    }
    request_note(&wait->request, STEP_FOUND_NOTHING, waits->shared->config->id);
    wait->state = STREAM_WAITS;
    wait->written = wait->key_count;
    set_deadline(waits, wait, wait->until_ms);
    mark_ready(waits, wait); /* There may be entries since the first read. */
    waits->shared->more_work = true;
}

/* Reads the present state of all streams. */
static void read_all(struct stream_waits *waits, struct stream_wait *wait,
                     enum stream_wait_state state)
{
    struct request request = wait->request;
    request.caller = &waits->caller;
    request.id = wait->id;
    request.size = (uint32_t)wait->command.size;
    wait->state = state;
    request_accept(&request);
    request_submit(&request, buf_slice(&wait->command));
    waits->shared->more_work = true;
}

static bool is_error(const struct reply *reply)
{
    return reply->status == 0 && reply->data.size > 0 && reply->data.data[0] == VALUE_ERROR;
}

static void read_failed(struct stream_waits *waits, struct stream_wait *wait, int status)
{
    const uint64_t now_ms = shared_now_ms(waits->shared);
    const bool is_over = wait->until_ms != 0 && wait->until_ms <= now_ms;
    const bool lacks_leader = status == KV_ERR_NOT_LEADER || status == KV_ERR_NO_LEADER ||
                              status == KV_ERR_BUSY || status == KV_ERR_TIMEOUT;
    if (lacks_leader && !is_over && wait->state == STREAM_FIRST_READ) {
        wait->state = STREAM_PAUSED;
        set_deadline(waits, wait, now_ms + waits->shared->config->timing.heartbeat_ms);
    } else {
        fail(waits, wait, status);
    }
}

static void on_read(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct stream_waits *waits = CONTAINER_OF(caller, struct stream_waits, caller);
    struct stream_wait *wait = find(waits, request->id);
    if (wait == NULL || wait->is_ended) {
        return; /* The client is gone, or gets an error. */
    }
    if (result->reply.status != 0) {
        read_failed(waits, wait, result->reply.status);
    } else if (wait->state == STREAM_LAST_READ && is_error(&result->reply)) {
        /* As in Redis, a waiting client ignores keys with values of other types. */
        const struct result nothing = waits_nothing(waits->machine->kv);
        finish(waits, wait, &nothing);
    } else if (wait->state == STREAM_FIRST_READ && waits_is_nothing(&result->reply)) {
        begin(waits, wait);
    } else {
        finish(waits, wait, result);
    }
}

void stream_waits_add(struct stream_waits *waits, const struct request *request,
                      struct slice command, uint64_t timeout_ms, uint64_t id)
{
    struct stream_wait *wait = memory_new(1, sizeof *wait);
    wait->id = id;
    wait->until_ms = timeout_ms == 0 ? 0 : shared_now_ms(waits->shared) + timeout_ms;
    wait->request = *request;
    buf_append_slice(&wait->command, command);
    list_init(&wait->all);
    list_init(&wait->ready);
    list_push(&waits->all, &wait->all);
    hash_table_insert(&waits->waits, &wait->node, id);
    set_deadline(waits, wait, wait->until_ms == 0 ? 0 : wait->until_ms + LEADER_TIME_MS);
    request->caller->wait = id;
    read_all(waits, wait, STREAM_FIRST_READ);
}

/* Ends the wait in the next turn. Without a text, the client is gone. */
static bool end(struct stream_waits *waits, const struct caller *caller, struct slice error)
{
    struct stream_wait *wait = find(waits, caller->wait);
    if (wait != NULL && !wait->is_ended) {
        wait->is_ended = true;
        buf_append_slice(&wait->error, error);
        mark_ready(waits, wait);
        waits->shared->more_work = true;
    }
    return wait != NULL;
}

bool stream_waits_give_up(struct stream_waits *waits, const struct caller *caller)
{
    return end(waits, caller, slice_of(NULL, 0));
}

bool stream_waits_refuse(struct stream_waits *waits, const struct caller *caller,
                         struct slice error)
{
    return end(waits, caller, error);
}

bool stream_waits_time_out(struct stream_waits *waits, const struct caller *caller)
{
    struct stream_wait *wait = find(waits, caller->wait);
    if (wait != NULL && wait->state == STREAM_WAITS) {
        heap_remove(&waits->deadlines, &wait->deadline);
        heap_push(&waits->deadlines, &wait->deadline, 0);
        waits->shared->more_work = true;
    }
    return wait != NULL;
}

bool stream_waits_is_blocked(const struct stream_waits *waits, const struct caller *caller)
{
    const struct stream_wait *wait = find(waits, caller->wait);
    return wait != NULL && wait->key_count > 0;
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
static void take_written(struct stream_waits *waits)
{
    struct reader reader = reader_of(kv_take_written(waits->machine->kv, WAITS_FOR_ENTRIES));
    while (reader.left > 0) {
        const uint8_t database = reader_u8(&reader);
        const struct slice key = reader_sized(&reader);
        const uint64_t hash = hash_of(database, key);
        if (key.size == 0) {
            mark_all_ready(waits);
        }
        for (struct hash_node *at = hash_table_find(&waits->keys, hash); at != NULL;
             at = hash_node_next(at)) {
            const struct stream_link *link = CONTAINER_OF(at, struct stream_link, node);
            if (list_empty(&link->wait->ready)) {
                link->wait->written = (size_t)(link - link->wait->keys);
            }
            mark_ready(waits, link->wait);
        }
    }
}

/* The state machine is another one: this server has begun, or loaded a snapshot. */
static void take_state(struct stream_waits *waits)
{
    waits->kv = waits->machine->kv;
    waits->notes_written = false;
    mark_all_ready(waits);
}

/* Answers the client if one of its streams has entries for it. Like Redis, the answer has only this
 * stream, and values of other types do not matter. */
static bool read_key(struct stream_waits *waits, struct stream_wait *wait, size_t place)
{
    struct command command;
    struct result result = {0};
    struct buf one = {0};
    CHECK(command_decode(buf_slice(&wait->command), &command) == 0);
    if (wait->key_count > 1) {
        command_with_key(&command, place, &one);
        CHECK(command_decode(buf_slice(&one), &command) == 0);
    }
    kv_query(waits->machine->kv, &command, LOCAL_REPLY_SIZE_MAX, &result.reply);
    const bool has_answer = !waits_is_nothing(&result.reply) && !is_error(&result.reply);
    if (has_answer) {
        request_note(&wait->request, STEP_OFFERED, waits->shared->config->id);
        finish(waits, wait, &result);
    }
    buf_done(&one);
    return has_answer;
}

static void read_again(struct stream_waits *waits, struct stream_wait *wait)
{
    const size_t first = wait->written;
    if (wait->is_ended && wait->error.size > 0) {
        struct buf value = {0};
        buf_put_u8(&value, VALUE_ERROR);
        buf_put_sized(&value, buf_slice(&wait->error));
        const struct result result = {.reply.data = buf_slice(&value)};
        finish(waits, wait, &result);
        buf_done(&value);
    } else if (wait->is_ended) {
        fail(waits, wait, KV_ERR_CONNECTION);
    } else if (wait->state == STREAM_WAITS) {
        wait->written = wait->key_count;
        bool is_done = first < wait->key_count && read_key(waits, wait, first);
        for (size_t i = 0; !is_done && i < wait->key_count; i++) {
            is_done = read_key(waits, wait, i);
        }
    }
}

static void go_on(struct stream_waits *waits, struct stream_wait *wait)
{
    const uint64_t now_ms = shared_now_ms(waits->shared);
    const bool is_over = wait->until_ms != 0 && wait->until_ms <= now_ms;
    if (wait->state == STREAM_PAUSED && !is_over) {
        set_deadline(waits, wait, wait->until_ms == 0 ? 0 : wait->until_ms + LEADER_TIME_MS);
        read_all(waits, wait, STREAM_FIRST_READ);
    } else if (wait->state == STREAM_WAITS) {
        set_deadline(waits, wait, now_ms + LEADER_TIME_MS);
        read_all(waits, wait, STREAM_LAST_READ);
    } else {
        fail(waits, wait, KV_ERR_NO_LEADER);
    }
}

void stream_waits_step(struct stream_waits *waits)
{
    const bool is_used = !list_empty(&waits->all);
    if (waits->kv != waits->machine->kv) {
        take_state(waits);
    }
    if (is_used != waits->notes_written) {
        waits->notes_written = is_used;
        kv_note_written(waits->machine->kv, WAITS_FOR_ENTRIES, is_used);
    }
    if (!is_used) {
        return;
    }
    take_written(waits);
    for (struct list *at = list_pop(&waits->ready); at != NULL; at = list_pop(&waits->ready)) {
        read_again(waits, CONTAINER_OF(at, struct stream_wait, ready));
    }
    struct heap_node *first;
    while ((first = heap_top(&waits->deadlines)) != NULL &&
           first->key <= shared_now_ms(waits->shared)) {
        go_on(waits, CONTAINER_OF(first, struct stream_wait, deadline));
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
    waits->shared = &node->shared;
    waits->machine = &node->machine;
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
