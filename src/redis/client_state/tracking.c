#include "redis/client_state/tracking.h"

#include "base/memory.h"
#include "redis/connection.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum {
    TABLE_SIZE_MAX = 1024 * 1024 * 1024, /* bytes; less on a server with little memory */
    /* Work is measured in bytes that are copied. */
    WORK_MAX = 384 * 1024 * 1024, /* per turn */
    MESSAGE_WORK = 256,
    KEY_WORK = 64, /* to check and encode a key for one client of a prefix */
    EVICTION_WORK_MAX = 20 * 1000 * MESSAGE_WORK, /* per turn, for keys that leave a full table */
    FREED_MAX = 1000,                             /* keys that are freed in one turn */
};

#define NO_INDEX UINT64_MAX /* no write */

/* ---- on and off ---- */

static void note_written(struct tracking *tracking, struct front *front, bool notes)
{
    tracking->kv = notes ? view_keys(front->node) : NULL;
    observe_written_keys(front->node, notes);
}

struct tracking_client *tracking_on(struct redis_connection *redis)
{
    struct front *front = redis->connection->front;
    struct tracking *tracking = tracking_of(front);
    struct tracking_client *client = redis->tracking;
    if (client != NULL) {
        return client;
    }
    client = memory_new(1, sizeof *client);
    client->redis = redis;
    list_init(&client->prefixes);
    list_init(&client->unsure);
    list_push_new(&tracking->clients, &client->link);
    redis->tracking = client;
    tracking->count++;
    if (tracking->count == 1) {
        note_written(tracking, front, true);
        tracking->goal_index = view_of(front->node).commit_index;
        tracking->fresh_ms = front_now_ms(front);
    }
    return client;
}

void tracking_off(struct redis_connection *redis)
{
    struct front *front = redis->connection->front;
    struct tracking *tracking = tracking_of(front);
    struct tracking_client *client = redis->tracking;
    if (client == NULL) {
        return;
    }
    tracked_prefixes_remove_all(&tracking->prefixes, &client->prefixes);
    list_remove(&client->link);
    list_remove(&client->unsure);
    free(client);
    redis->tracking = NULL;
    tracking->count--;
    if (tracking->count == 0) {
        note_written(tracking, front, false);
        tracked_keys_clear(&tracking->keys);
        buf_done(&tracking->unchecked);
        node_wake(front->node); /* The next step frees the keys. */
    }
}

/* ---- messages ---- */

/* Tells a client that the one which should hear in its place has left. */
static void tell_broken(struct tracking *tracking, struct tracking_client *client)
{
    const struct resp_writer writer = {.out = &tracking->text, .version = 3};
    client->is_broken = true;
    if (client->redis->version >= 3) {
        buf_clear(&tracking->text);
        resp_push(&writer, 2);
        resp_bulk_string(&writer, "tracking-redir-broken");
        resp_integer(&writer, (int64_t)client->redirect);
        pubsub_send(pubsub_client_of(client->redis), buf_slice(&tracking->text));
    }
}

void tracking_tell(struct tracking_client *client, struct slice keys)
{
    struct tracking *tracking = tracking_of(client->redis->connection->front);
    struct redis_connection *to = client->redis;
    tracking->work += MESSAGE_WORK + keys.size;
    if (client->redirect != 0) {
        to = redis_find_client(to->connection->front, client->redirect);
        if (to == NULL) {
            tell_broken(tracking, client);
            return;
        }
    }
    const struct resp_writer writer = {.out = &tracking->text, .version = pubsub_version(to)};
    buf_clear(&tracking->text);
    if (writer.version >= 3) {
        resp_push(&writer, 2);
        resp_bulk_string(&writer, "invalidate");
    } else if (to != client->redis && pubsub_has_subscriptions(to)) {
        resp_array(&writer, 3);
        resp_bulk_string(&writer, "message");
        resp_bulk_string(&writer, "__redis__:invalidate");
    } else {
        return; /* In RESP2 a client only gets replies, unless it has subscribed. */
    }
    if (keys.size == 0) {
        resp_null(&writer);
    } else {
        buf_append_slice(&tracking->text, keys);
    }
    pubsub_send(pubsub_client_of(to), buf_slice(&tracking->text));
}

void tracking_tell_key(struct tracking_client *client, struct slice key)
{
    struct tracking *tracking = tracking_of(client->redis->connection->front);
    const struct resp_writer writer = {.out = &tracking->room, .version = 3};
    buf_clear(&tracking->room);
    resp_array(&writer, 1);
    resp_bulk(&writer, key);
    tracking_tell(client, buf_slice(&tracking->room));
}

void tracking_forget_all(struct tracking *tracking)
{
    tracked_keys_clear(&tracking->keys);
    buf_clear(&tracking->unchecked);
    while (list_pop(&tracking->unsure) != NULL) {
    }
    LIST_EACH (struct tracking_client, client, &tracking->clients, link) {
        tracking_tell(client, slice_of(NULL, 0));
    }
}

struct tracking_client *tracking_find_reader(const struct front *front, uint64_t id)
{
    struct redis_connection *redis = redis_find_client(front, id);
    struct tracking_client *client = redis == NULL ? NULL : redis->tracking;
    return client == NULL || client->is_broadcast ? NULL : client;
}

/* ---- writes ---- */

/* Whether the client has made the write with this revision. */
static bool is_own(const struct tracking_client *client, uint64_t revision,
                   const struct caller *writer)
{
    return client->is_no_loop && (&client->redis->connection->caller == writer ||
                                  client->redis->write_revision == revision);
}

/* Tells the clients that have read the key. A client that does not hear of its own write still has
 * to hear of the next one. */
static void invalidate(struct front *front, struct slice name, uint64_t revision,
                       const struct caller *writer)
{
    struct tracking *tracking = tracking_of(front);
    struct tracked_key *key = tracked_keys_find(&tracking->keys, name);
    if (key != NULL && tracking->work > WORK_MAX) {
        tracking_forget_all(tracking);
        return;
    }
    uint64_t kept = 0;
    for (uint32_t i = 0; key != NULL && i < key->client_count; i++) {
        struct tracking_client *client = tracking_find_reader(front, key->clients[i]);
        if (client != NULL && is_own(client, revision, writer)) {
            kept = key->clients[i];
        } else if (client != NULL) {
            tracking_tell_key(client, name);
        }
    }
    if (kept != 0) {
        tracked_keys_keep_one(&tracking->keys, key, kept);
    } else if (key != NULL) {
        tracked_keys_remove(&tracking->keys, key);
    }
}

/* Returns the id of a client of the prefix that has made the write and does not want to hear of it;
 * 0: none. */
static uint64_t find_writer(const struct tracked_prefix *prefix, uint64_t revision,
                            const struct caller *writer)
{
    LIST_EACH (struct prefix_client, prefix_client, &prefix->clients, of_prefix) {
        const struct tracking_client *client = prefix_client->owner;
        if (is_own(client, revision, writer)) {
            return client->redis->connection->id;
        }
    }
    return 0;
}

static void tell_unsure(struct tracking *tracking, const struct caller *writer)
{
    for (struct list *at = tracking->unsure.next, *next; at != &tracking->unsure; at = next) {
        struct tracking_client *client = CONTAINER_OF(at, struct tracking_client, unsure);
        next = at->next;
        if (!is_own(client, tracking->told_revision, writer)) {
            list_remove(at);
            tracking_tell(client, slice_of(NULL, 0));
        }
    }
}

void tracking_tell_readers(struct front *front, const struct caller *writer)
{
    struct tracking *tracking = tracking_of(front);
    bool has_cleared = false; /* FLUSHALL clears several databases. */
    for (struct reader reader = reader_of(tracking->written); reader.left > 0;) {
        /* As in Redis, copies have no database. */
        const bool is_all = reader_u8(&reader) == WRITTEN_ALL;
        const struct slice key = reader_sized(&reader);
        if (!is_all) {
            invalidate(front, key, tracking->told_revision, writer);
        } else if (!has_cleared) {
            tracking_forget_all(tracking);
            has_cleared = true;
        }
    }
    if (tracking->written.size > 0) {
        tell_unsure(tracking, writer);
    }
}

void tracking_written(struct front *front, uint64_t revision, const struct caller *writer)
{
    struct tracking *tracking = tracking_of(front);
    tracking->written = tracking->untold;
    tracking->untold = slice_of(NULL, 0);
    tracking->told_revision = revision;
    tracking_tell_readers(front, writer);
    for (struct reader reader = reader_of(tracking->written); reader.left > 0;) {
        const bool is_all = reader_u8(&reader) == WRITTEN_ALL;
        const struct slice key = reader_sized(&reader);
        struct tracked_prefix *prefix = NULL;
        size_t place = 0;
        while (!is_all &&
               (prefix = tracked_prefixes_match(&tracking->prefixes, key, &place)) != NULL) {
            if (prefix->revision != revision) {
                prefix->revision = revision;
                prefix->writer = find_writer(prefix, revision, writer);
            }
            tracked_prefix_note(&tracking->prefixes, prefix, key, prefix->writer);
        }
    }
    node_wake(front->node);
}

static void before_reply(struct kvapp_node *node, const struct applied_entry *entry)
{
    if (entry->written.size > 0 && !entry->is_replayed) { /* Every copy is newer than those. */
        tracking_of(front_of(node))->untold = entry->written;
    }
}

static void after_reply(struct kvapp_node *node, const struct applied_entry *entry)
{
    if (entry->written.size > 0 && tracking_of(front_of(node))->untold.size > 0) {
        tracking_written(front_of(node), kv_reported_revision(view_keys(node)), entry->writer);
    }
}

const struct observer tracking_observer = {before_reply, after_reply};

/* ---- BCAST ---- */

/* Appends the keys that the client may hear of, as an array. Returns their number. */
static size_t put_keys(const struct tracking_client *client, const struct written_key *keys,
                       size_t count, struct buf *out)
{
    const struct client_connection *connection = client->redis->connection;
    const struct resp_writer writer = {.out = out, .version = 3};
    struct buf names = {0};
    const struct resp_writer name_writer = {.out = &names, .version = 3};
    size_t told = 0;
    for (size_t i = 0; i < count; i++) {
        const bool is_forbidden = connection->limits != NULL &&
                                  !user_may_read_key(connection->account->user, keys[i].key);
        if (keys[i].writer != client->redis->connection->id && !is_forbidden) {
            resp_bulk(&name_writer, keys[i].key);
            told++;
        }
    }
    resp_array(&writer, told);
    buf_append_slice(out, buf_slice(&names));
    buf_done(&names);
    return told;
}

/* Tells the clients of a prefix which keys were written in this turn. */
static void broadcast(struct tracking *tracking, struct tracked_prefix *prefix)
{
    struct buf array = {0};
    const size_t count = tracked_prefix_keys(prefix, &tracking->room);
    const struct written_key *keys = (const struct written_key *)tracking->room.data;
    bool has_writers = false;
    for (size_t i = 0; i < count; i++) {
        has_writers = has_writers || keys[i].writer != 0;
    }
    bool is_common = false; /* `array` is the same for every client that may hear of all keys. */
    LIST_EACH (struct prefix_client, prefix_client, &prefix->clients, of_prefix) {
        struct tracking_client *client = prefix_client->owner;
        if (tracking->work > WORK_MAX) {
            tracking_tell(client, slice_of(NULL, 0));
            continue;
        }
        const bool hears_all =
            (!client->is_no_loop || !has_writers) && client->redis->connection->limits == NULL;
        size_t told = count;
        if (!is_common || !hears_all) {
            buf_clear(&array);
            told = put_keys(client, keys, count, &array);
            tracking->work += count * KEY_WORK;
            is_common = hears_all;
        }
        if (told > 0) {
            tracking_tell(client, buf_slice(&array));
        }
    }
    buf_done(&array);
    redis_clear_buffer(&prefix->keys);
}

/* ---- the turn ---- */

/* Keeps the table within its limits. The clients whose keys leave it forget their copies. */
static void limit_table(struct front *front)
{
    struct tracking *tracking = tracking_of(front);
    const uint64_t keys_max =
        front->options->tracking_keys == 0 ? UINT64_MAX : front->options->tracking_keys;
    const uint64_t size_max = memory_share(front->memory, TABLE_SIZE_MAX);
    while (tracking->keys.table.count > keys_max || tracking->keys.size > size_max) {
        if (tracking->work > EVICTION_WORK_MAX) {
            node_wake(front->node);
            break;
        }
        struct tracked_key *oldest = tracked_keys_oldest(&tracking->keys);
        invalidate(front, tracked_key_name(oldest), NO_INDEX, NULL);
        tracking->work += MESSAGE_WORK;
    }
}

static void on_answer(struct caller *caller, const struct request *, const struct result *result)
{
    tracking_of(front_of(caller->node))->is_asking = false;
    if (result->reply.status == 0) {
        node_wake(caller->node);
    }
}

/* Reads from the present state, as long as there are entries of which this server does not know
 * whether they are committed. The answer comes when it has applied all that were. */
static void ask_for_commits(struct front *front)
{
    struct tracking *tracking = tracking_of(front);
    const bool is_behind =
        view_of(front->node).last_index > kv_applied_index(view_keys(front->node));
    if (!is_behind || tracking->is_asking || view_leader(front->node) == 0 ||
        view_is_leader(front->node) || !view_is_serving(front->node)) {
        return;
    }
    tracking->is_asking = true;
    submit_barrier(&tracking->caller, 0, false);
}

/* Tells all clients to forget their copies if this server may have missed writes for as long as
 * clients wait for a leader: it has no leader, or has not applied what is committed. A server that
 * lags behind its leader repeats this every few seconds, since its clients read new copies through
 * the leader. */
static void check_contact(struct front *front)
{
    struct tracking *tracking = tracking_of(front);
    const uint64_t now_ms = front_now_ms(front);
    const bool has_leader = view_leader(front->node) != 0;
    if (has_leader && kv_applied_index(view_keys(front->node)) >= tracking->goal_index) {
        const uint64_t late_ms = view_lag(front->node).late_since_ms;
        tracking->goal_index = view_of(front->node).commit_index;
        tracking->fresh_ms = late_ms > tracking->fresh_ms ? late_ms : tracking->fresh_ms;
    }
    tracking->is_cut_off = tracking->is_cut_off && !has_leader;
    if (!tracking->is_cut_off &&
        now_ms >= view_leader_deadline_ms(front->node, tracking->fresh_ms)) {
        tracking_forget_all(tracking);
        tracking->fresh_ms = now_ms;
        tracking->is_cut_off = !has_leader;
    }
}

static void step(struct front *front)
{
    struct tracking *tracking = tracking_of(front);
    if (!tracked_keys_free_step(&tracking->keys, FREED_MAX)) {
        node_wake(front->node);
    }
    if (tracking->count == 0) {
        return;
    }
    if (tracking->kv != view_keys(front->node)) { /* A snapshot was loaded. */
        note_written(tracking, front, true);
        tracking_forget_all(tracking);
    }
    check_contact(front);
    ask_for_commits(front);
    tracking_check_reads(front);
    LIST_DRAIN (struct tracked_prefix, prefix, &tracking->prefixes.written, written) {
        broadcast(tracking, prefix);
    }
    tracking->work = 0;
    limit_table(front);
    redis_clear_buffer(&tracking->text);
    redis_clear_buffer(&tracking->room);
}

static void init(struct front *front)
{
    struct tracking *tracking = tracking_of(front);
    caller_init(&tracking->caller, front->node, on_answer);
    list_init(&tracking->clients);
    list_init(&tracking->unsure);
    tracked_keys_init(&tracking->keys);
    tracked_prefixes_init(&tracking->prefixes);
}

static void done(struct front *front)
{
    struct tracking *tracking = tracking_of(front);
    caller_done(&tracking->caller);
    CHECK(tracking->count == 0);
    tracked_keys_done(&tracking->keys);
    tracked_prefixes_done(&tracking->prefixes);
    buf_done(&tracking->unchecked);
    buf_done(&tracking->reports);
    buf_done(&tracking->text);
    buf_done(&tracking->room);
}

static void closed(struct client_connection *connection)
{
    tracking_off(redis_of(connection));
}

static bool is_on(const struct redis_connection *redis)
{
    return redis->tracking != NULL;
}

/* Any write may outdate a copy of the same program, which can have several connections. */
static bool may_use_batch(struct client_connection *connection)
{
    if (tracking_of(connection->front)->count > 0) {
        redis_of(connection)->batch.traits |= TRAIT_APPLIED_HERE;
    }
    return true;
}

const struct redis_hooks tracking_hooks = {
    .init = init,
    .step = step,
    .done = done,
    .reset = closed,
    .closed = closed,
    .watches = is_on,
    .before = tracking_before,
    .taken = tracking_taken,
    .may_use_batch = may_use_batch,
    .before_replies = tracking_before_replies,
    .after_replies = tracking_after_replies,
};
