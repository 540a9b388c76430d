#include "front/activity.h"

#include "base/heavy_hitters.h"
#include "base/memory.h"
#include "base/prng.h"
#include "front/front.h"
#include "state/commands/admin/largest_keys.h"
#include "state/commands/call.h"

#include <stdlib.h>

enum {
    /* The first requests of a window are all counted, so that a quiet server shows each of them. Of
     * the others one in RARITY is, at random distances: a pipeline may repeat itself. */
    COUNTED_ALL = 1024,
    RARITY = 16,

    WINDOW_MS_MIN = 800, /* Somebody else who looks sooner gets the last window again. */
    IDLE_MS_MAX = 15000, /* without a look for so long, nobody looks any more */
    TOP_MAX = 50,        /* names of each kind that a look tells */
    PREFIXES_MAX = 4,    /* of one key */

    /* The walk through the keys: about 50 us of work, and a pause. */
    STEP_KEYS = 512,
    STEP_PAUSE_MS = 2,
    WALK_PAUSE_MS = 5000,
};

enum { READS, WRITES, NAMED_KINDS = ACTIVITY_CLIENT + 1 };

struct window {
    uint64_t started_us;
    uint64_t duration_us; /* 0: it has not ended */
    uint64_t counts[2];   /* READS, WRITES */
    /* Names of keys and prefixes begin with a byte for the database. */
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
    struct largest_keys largest;
    uint64_t step_us; /* when to look at more keys */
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
    struct command named = *command;
    struct command_keys keys;
    struct slice key;
    if (operation_has(command->operation, IS_OF_SESSION)) {
        return;
    }
    if (operation_has(command->operation, HAS_POSITION)) {
        named.key = slice_of(NULL, 0);
    }
    note_client(activity, connection, name, kind, weight);
    for (command_keys_begin(&keys, &named); command_keys_next(&keys, &key);) {
        note_key(activity, keys.database, key, kind, weight);
    }
}

static void note_encoded(struct activity *activity, const struct client_connection *connection,
                         struct slice name, struct slice bytes)
{
    struct command command;
    const uint64_t weight = take_weight(activity);
    if (weight > 0 && command_decode(bytes, &command) == 0) {
        note_command(activity, connection, name, &command, weight);
    }
}

void activity_note(const struct client_connection *connection, struct slice name,
                   struct slice command)
{
    struct activity *activity = connection->front->activity;
    if (!operation_is_batch(command.data[0])) {
        note_encoded(activity, connection, name, command);
        return;
    }
    struct command batch;
    if (command_decode(command, &batch) == 0) {
        struct reader commands = reader_of(batch.commands);
        while (commands.left > 0) {
            note_encoded(activity, connection, name, reader_sized(&commands));
        }
    }
}

void activity_note_key(const struct client_connection *connection, struct slice name,
                       struct slice key, bool is_write)
{
    struct activity *activity = connection->front->activity;
    const uint64_t weight = take_weight(activity);
    if (weight > 0) {
        note_client(activity, connection, name, is_write ? WRITES : READS, weight);
        note_key(activity, 0, key, is_write ? WRITES : READS, weight);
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

static struct activity *begin(uint64_t now_us)
{
    struct activity *activity = memory_new(1, sizeof *activity);
    activity->present = &activity->windows[0];
    activity->last = &activity->windows[1];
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

static void put_entry(struct activity_response *response, struct buf *entries,
                      const struct activity_entry *entry)
{
    activity_entry_encode(entry, entries);
    response->count++;
}

static void put_names(struct activity_response *response, struct buf *entries,
                      const struct window *window, enum activity_kind kind)
{
    const struct heavy_hitter *top[TOP_MAX];
    const size_t count = heavy_hitters_top(&window->names[kind], TOP_MAX, top);
    const size_t skipped = kind == ACTIVITY_CLIENT ? 0 : 1; /* the byte for the database */
    for (size_t i = 0; i < count; i++) {
        const struct buf *name = &top[i]->name;
        const struct activity_entry entry = {
            .kind = kind,
            .database = skipped == 0 ? 0 : name->data[0],
            .numbers = {top[i]->counts[READS], top[i]->counts[WRITES]},
            .name = slice_of(name->data + skipped, name->size - skipped),
        };
        put_entry(response, entries, &entry);
    }
}

static void put_largest(struct activity_response *response, struct buf *entries,
                        const struct large_keys *keys)
{
    for (size_t i = 0; i < keys->count; i++) {
        const struct activity_entry entry = {
            .kind = ACTIVITY_LARGE_KEY,
            .database = keys->at[i].database,
            .numbers = {keys->at[i].size, keys->at[i].type},
            .name = buf_slice(&keys->at[i].key),
        };
        put_entry(response, entries, &entry);
    }
}

struct activity_response activity_look(struct front *front, struct buf *entries)
{
    const uint64_t now_us = io_now_us(front->io);
    if (front->activity == NULL) {
        front->activity = begin(now_us);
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
        .keys = kv_key_count(view_keys(front->node)),
        .visited = activity->largest.visited,
    };
    for (size_t i = 0; i < NAMED_KINDS; i++) {
        put_names(&response, entries, activity->last, (enum activity_kind)i);
    }
    for (size_t i = 0; front->clients->protocols[i] != NULL; i++) {
        response.count += front->clients->protocols[i]->put_commands(front, entries);
    }
    put_largest(&response, entries, largest_keys_found(&activity->largest));
    return response;
}

/* ---- turns ---- */

void activity_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct activity *activity = front->activity;
    const uint64_t now_us = io_now_us(front->io);
    if (activity == NULL || now_us < activity->step_us) {
        return;
    }
    if (now_us - activity->looked_us > IDLE_MS_MAX * 1000) {
        activity_free(activity);
        front->activity = NULL;
        return;
    }
    const struct map *map =
        kv_map(view_keys(front->node)); /* NULL: a command is changing the keys */
    const bool is_over = map != NULL && largest_keys_step(&activity->largest, map, STEP_KEYS);
    const uint64_t pause_ms = is_over ? WALK_PAUSE_MS : STEP_PAUSE_MS;
    activity->step_us = now_us + 1000 * pause_ms;
}

uint64_t activity_next_us(struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return front->activity == NULL ? UINT64_MAX : front->activity->step_us;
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
    largest_keys_done(&activity->largest);
    buf_done(&activity->name);
    free(activity);
}
