#include "server/connections/activity.h"

#include "base/heavy_hitters.h"
#include "base/memory.h"
#include "base/prng.h"
#include "server/connections/front.h"
#include "server/connections/size_report.h"
#include "server/logins/acl_rights.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"

#include <stdlib.h>

enum {
    /* The first requests of a window are all counted, so that a quiet server shows each of them. Of
     * the others one in RARITY is, at random distances: a pipeline may repeat itself. */
    COUNTED_ALL = 1024,
    RARITY = 16,

    WINDOW_MS_MIN = 800, /* A request that comes sooner gets the last window again. */
    IDLE_MS_MAX = 15000, /* without a request, after which counting stops */
    TOP_MAX = 50,        /* names of each kind in a response */
    PREFIXES_MAX = 4,    /* of one key */
};

enum { READS, WRITES, NAMED_KINDS = ACTIVITY_CLIENT + 1 };

struct window {
    uint64_t started_us;
    uint64_t duration_us; /* 0: it has not ended */
    uint64_t counts[2];   /* READS, WRITES */
    /* Names of keys and prefixes begin with a byte for the keyspace. */
    struct heavy_hitters names[NAMED_KINDS];
};

struct activity {
    struct window windows[2];
    struct window *present;
    struct window *last;
    uint64_t looked_us;
    uint64_t counted;  /* requests of this window */
    uint64_t distance; /* how many requests away the next one is that will be counted */
    uint64_t weight;   /* how many requests that one stands for */
    struct prng chance;
    struct buf name;
    struct size_report sizes;
    uint64_t refreshed_id; /* of the newest connection when `sizes` was last restarted */
};

/* ---- counting ---- */

/* Returns how many requests this one stands for in the sample, or 0 if it is not counted. */
static uint64_t take_weight(struct activity *activity)
{
    if (--activity->distance > 0) {
        return 0;
    }
    const uint64_t weight = activity->weight;
    const bool counts_all = ++activity->counted < COUNTED_ALL;
    activity->weight = counts_all ? 1 : RARITY;
    activity->distance = counts_all ? 1 : prng_between(&activity->chance, 1, 2 * RARITY - 1);
    return weight;
}

static void note_key(struct activity *activity, uint8_t database, struct slice key, unsigned kind,
                     uint64_t weight)
{
    struct heavy_hitters *names = activity->present->names;
    /* The report must fit a frame. */
    key.size = key.size < SHORT_KEY_SIZE_MAX ? key.size : SHORT_KEY_SIZE_MAX;
    buf_clear(&activity->name);
    buf_put_u8(&activity->name, database);
    buf_append_slice(&activity->name, key);
    heavy_hitters_add(&names[ACTIVITY_KEY], buf_slice(&activity->name), kind, weight);
    size_t prefixes = 0;
    for (size_t i = 0; i < key.size && prefixes < PREFIXES_MAX; i++) {
        if (key.data[i] == ':' || key.data[i] == '/' || key.data[i] == '.') {
            heavy_hitters_add(&names[ACTIVITY_PREFIX], slice_of(activity->name.data, i + 2), kind,
                              weight);
            prefixes++;
        }
    }
}

/* Connections of a program differ in their ports, so these are left out. */
static void note_client(struct activity *activity, const struct client_connection *connection,
                        struct slice name, unsigned kind, uint64_t weight)
{
    const struct client_address peer = connection_peer(connection);
    const char *address = peer.text;
    const char *port = strrchr(address, ':');
    buf_clear(&activity->name);
    buf_append(&activity->name, address, port == NULL ? strlen(address) : (size_t)(port - address));
    buf_put_u8(&activity->name, ' ');
    buf_append_slice(&activity->name,
                     slice_of_string(connection->user == NULL ? "default" : connection->user));
    if (name.size > 0) {
        buf_put_u8(&activity->name, ' ');
        buf_append_slice(&activity->name, name);
    }
    heavy_hitters_add(&activity->present->names[ACTIVITY_CLIENT], buf_slice(&activity->name), kind,
                      weight);
    activity->present->counts[kind] += weight;
}

static void note_command(struct activity *activity, const struct client_connection *connection,
                         struct slice name, const struct command *command, uint64_t weight)
{
    const unsigned kind = operation_is_write(command->operation) ? WRITES : READS;
    struct command_keys keys;
    struct slice key;
    if (operation_has(command->operation, IS_OF_SESSION)) {
        return;
    }
    note_client(activity, connection, name, kind, weight);
    for (command_keys_begin_without_position(&keys, command); command_keys_next(&keys, &key);) {
        note_key(activity, keys.database, key, kind, weight);
    }
}

void activity_note(const struct client_connection *connection, struct slice name,
                   struct slice command)
{
    struct activity *activity = connection->front->activity;
    struct command_iterator commands = command_iterator_of_encoded(command);
    for (struct slice bytes; command_next_encoded(&commands, &bytes);) {
        struct command one;
        const uint64_t weight = take_weight(activity);
        if (weight > 0 && command_decode(bytes, &one) == 0) {
            note_command(activity, connection, name, &one, weight);
        }
    }
}

void activity_note_etcd_key(const struct client_connection *connection, struct slice name,
                            struct slice key, bool is_write)
{
    struct activity *activity = connection->front->activity;
    const uint64_t weight = take_weight(activity);
    if (weight > 0) {
        note_client(activity, connection, name, is_write ? WRITES : READS, weight);
        note_key(activity, KEYSPACE_ETCD, key, is_write ? WRITES : READS, weight);
    }
}

void activity_note_script(const struct client_connection *connection, struct slice name,
                          uint8_t database, struct slice keys)
{
    struct activity *activity = connection->front->activity;
    const uint64_t weight = take_weight(activity);
    if (weight > 0) {
        note_client(activity, connection, name, WRITES, weight);
        for (struct reader reader = reader_of(keys); reader.left > 0;) {
            note_key(activity, database, reader_sized(&reader), WRITES, weight);
        }
    }
}

/* ---- looking ---- */

static void begin_window(struct activity *activity, uint64_t now_us)
{
    struct window *window = activity->present;
    for (size_t i = 0; i < NAMED_KINDS; i++) {
        heavy_hitters_clear(&window->names[i]);
    }
    window->started_us = now_us;
    window->duration_us = 0;
    memset(window->counts, 0, sizeof window->counts);
    activity->counted = 0;
    activity->distance = 1;
    activity->weight = 1;
}

static struct activity *begin(struct front *front, uint64_t now_us)
{
    struct activity *activity = memory_new(1, sizeof *activity);
    activity->present = &activity->windows[0];
    activity->last = &activity->windows[1];
    size_report_init(&activity->sizes, front);
    prng_init(&activity->chance, now_us);
    begin_window(activity, now_us);
    return activity;
}

static void end_window(struct activity *activity, uint64_t now_us)
{
    struct window *ended = activity->present;
    ended->duration_us = now_us - ended->started_us;
    activity->present = activity->last;
    activity->last = ended;
    begin_window(activity, now_us);
}

/* Leaves out the keys and prefixes of other keyspaces than these (bits). */
static void put_names(struct activity_response *response, struct buf *entries,
                      const struct window *window, enum activity_kind kind, uint32_t keyspaces,
                      uint32_t etcd_database)
{
    const struct heavy_hitter *top[HEAVY_HITTERS_MAX];
    const size_t count = heavy_hitters_top(&window->names[kind], HEAVY_HITTERS_MAX, top);
    const size_t skipped = kind == ACTIVITY_CLIENT ? 0 : 1; /* the byte for the keyspace */
    const uint32_t count_max = response->count + TOP_MAX;
    for (size_t i = 0; i < count && response->count < count_max; i++) {
        const struct buf *name = &top[i]->name;
        const unsigned keyspace = skipped == 0 ? 0 : name->data[0];
        const struct activity_entry entry = {
            .kind = kind,
            .database = keyspace == KEYSPACE_ETCD ? etcd_database : keyspace,
            .numbers = {top[i]->counts[READS], top[i]->counts[WRITES]},
            .name = slice_of(name->data + skipped, name->size - skipped),
        };
        if (keyspace < KEYSPACES && (keyspaces >> keyspace & 1) != 0) {
            activity_entry_encode(&entry, entries);
            response->count++;
        }
    }
}

struct activity_response activity_look(const struct client_connection *connection,
                                       uint32_t etcd_database, struct buf *entries)
{
    struct front *front = connection->front;
    const uint32_t keyspaces = keyspaces_of(connection);
    const uint64_t now_us = io_now_us(front->io);
    if (front->activity == NULL) {
        front->activity = begin(front, now_us);
    }
    struct activity *activity = front->activity;
    activity->looked_us = now_us;
    if (now_us - activity->present->started_us >= WINDOW_MS_MIN * 1000) {
        end_window(activity, now_us);
    }
    struct activity_response response = {
        .id = front->config->id,
        .time_us = now_us,
        .window_us = activity->last->duration_us,
        .reads = activity->last->counts[READS],
        .writes = activity->last->counts[WRITES],
    };
    for (size_t i = 0; i < NAMED_KINDS; i++) {
        put_names(&response, entries, activity->last, (enum activity_kind)i, keyspaces,
                  etcd_database);
    }
    for (size_t i = 0; front->clients->protocols[i] != NULL; i++) {
        response.count += front->clients->protocols[i]->put_commands(front, entries);
    }
    size_report_put(&activity->sizes, keyspaces, &response, entries);
    return response;
}

void activity_refresh_sizes(const struct client_connection *connection)
{
    const struct front *front = connection->front;
    if (connection->id > front->activity->refreshed_id) {
        front->activity->refreshed_id = front->client_index.last_id;
        size_report_restart(&front->activity->sizes);
    }
}

/* ---- turns ---- */

static uint64_t idle_us(const struct activity *activity)
{
    return activity->looked_us + (uint64_t)IDLE_MS_MAX * 1000;
}

void activity_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    if (front->activity == NULL) {
        return;
    }
    if (io_now_us(front->io) >= idle_us(front->activity)) {
        activity_free(front->activity);
        front->activity = NULL;
    } else {
        size_report_step(&front->activity->sizes);
    }
}

uint64_t activity_next_us(struct kvapp_node *node)
{
    const struct activity *activity = front_of(node)->activity;
    return activity == NULL ? UINT64_MAX : idle_us(activity);
}

void activity_free(struct activity *activity)
{
    if (activity == NULL) {
        return;
    }
    for (size_t i = 0; i < NAMED_KINDS; i++) {
        heavy_hitters_done(&activity->windows[0].names[i]);
        heavy_hitters_done(&activity->windows[1].names[i]);
    }
    size_report_done(&activity->sizes);
    buf_done(&activity->name);
    free(activity);
}
