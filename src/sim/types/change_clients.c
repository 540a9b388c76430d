/*
 * Tests the change stream. A consumer connects to any server, enables the stream and reads it with
 * XREAD.
 *
 * After each committed entry, a copy of the keys that is built from the stream alone must match
 * both the reference state machine and the model. The consumer must receive the same changes in the
 * same order, and may miss only those that were trimmed.
 */
#include "sim/clients/client_kinds.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/number.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/redis/replies.h"
#include "store/commands/call.h"
#include "store/kv/kv.h"
#include "types/stream/stream.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    PATIENCE_US = 8 * 1000 * 1000,
    /* Trimming must not remove a change in the entry that has made it, or the copy would miss it.
     */
    LENGTH_MIN = 100,
    LENGTH_MAX = 400,
    /* the values in the reply to XREAD that come before the entries, and those of each entry */
    HEAD_VALUES = 4,
    ENTRY_VALUES = 11,
    READ_COUNT = 20,
};

static const char stream_name[] = "changes";

struct copied_key {
    uint8_t database;
    struct slice key;  /* owned */
    uint64_t revision; /* 0: it does not exist */
};

struct change_clients {
    struct simulation *simulation;
    bool is_used; /* false once the copy has missed a change */
    uint64_t length;
    /* the checker */
    struct copied_key *keys;
    size_t key_count;
    size_t key_capacity;
    struct stream_id *ids; /* of all changes so far */
    size_t id_count;
    size_t id_capacity;
    /* the consumer */
    struct tcp_link link;
    bool is_on;        /* The cluster has confirmed its CONFIG SET. */
    size_t read_count; /* Its next change is ids[read_count]. */
};

/* ---- the copy ---- */

static struct copied_key *copy_of(struct change_clients *clients, uint8_t database,
                                  struct slice key)
{
    for (size_t i = 0; i < clients->key_count; i++) {
        if (clients->keys[i].database == database && slice_equal(clients->keys[i].key, key)) {
            return &clients->keys[i];
        }
    }
    clients->keys = memory_make_room(clients->keys, clients->key_count, &clients->key_capacity,
                                     sizeof *clients->keys);
    clients->keys[clients->key_count] = (struct copied_key){
        .database = database, .key = arena_copy(&clients->simulation->arena, key)};
    return &clients->keys[clients->key_count++];
}

/* Reads all keys, as a consumer does after `reset`. */
static void copy_all(struct change_clients *clients, const struct map *map)
{
    for (uint8_t database = 0; database < DATABASES && database < map->database_count; database++) {
        const struct items *items = &map->databases[database].items;
        struct elements_place place;
        struct item room;
        items_seek(items, slice_of(NULL, 0), &place);
        for (const struct item *item; (item = items_next(items, &place, &room)) != NULL;) {
            if (database != 0 || !slice_is_word(item->key, stream_name)) {
                copy_of(clients, database, item->key)->revision = item->facts.modify;
            }
        }
    }
}

static void copy_change(struct change_clients *clients, struct stream_entry *entry,
                        const struct map *map)
{
    enum { DATABASE, EVENT, KEY, REVISION, FIELDS };
    struct slice values[FIELDS];
    int64_t database = 0;
    uint64_t revision = 0;
    CHECK(entry->field_count == FIELDS);
    for (size_t i = 0; i < FIELDS; i++) {
        struct slice name;
        stream_entry_field(entry, &name, &values[i]);
    }
    CHECK(number_parse(values[DATABASE], &database));
    CHECK(number_parse_digits(values[REVISION], &revision));
    if (clients->id_count == 0 && slice_is_word(values[EVENT], "reset")) {
        copy_all(clients, map);
    } else {
        copy_of(clients, (uint8_t)database, values[KEY])->revision = revision;
    }
    clients->ids = memory_make_room(clients->ids, clients->id_count, &clients->id_capacity,
                                    sizeof *clients->ids);
    clients->ids[clients->id_count++] = entry->id;
}

/* The model knows the revisions of strings. It removes expired keys at once, and the store later.
 */
static bool agrees_with_model(const struct change_clients *clients, const struct copied_key *copy,
                              const struct item *item, uint64_t index)
{
    uint64_t until;
    const struct version *version = model_at(clients->simulation->reference_log->model,
                                             copy->database, copy->key, index, &until);
    return version == NULL || (version->expired && item != NULL) ||
           copy->revision == (version->present ? version->index : 0);
}

static void check_copy(struct change_clients *clients, const struct map *map, uint64_t index)
{
    uint64_t stored = 0;
    uint64_t copied = 1; /* the stream */
    for (unsigned i = 0; i < DATABASES && i < map->database_count; i++) {
        stored += items_count(&map->databases[i].items);
    }
    for (size_t i = 0; i < clients->key_count; i++) {
        const struct copied_key *copy = &clients->keys[i];
        struct item room;
        const struct item *item =
            items_get(&map->databases[copy->database].items, copy->key, &room);
        copied += copy->revision != 0;
        if (copy->revision != (item == NULL ? 0 : item->facts.modify) ||
            !agrees_with_model(clients, copy, item, index)) {
            simulation_fail(clients->simulation, "changes",
                            "after entry %" PRIu64
                            " the stream gives %.*s the wrong revision %" PRIu64,
                            index, SLICE_ARGS(copy->key), copy->revision);
            return;
        }
    }
    if (copied != stored) {
        simulation_fail(clients->simulation, "changes",
                        "after entry %" PRIu64 " there is a key that is missing from the stream",
                        index);
    }
}

/* Checks what the entry has added to the stream. */
static void check_stream(void *state, uint64_t index)
{
    struct change_clients *clients = state;
    const struct kv *reference = clients->simulation->reference_log->reference;
    const struct map *map = kv_map(reference);
    struct item room;
    const struct item *item =
        clients->is_used ? items_get(&map->databases[0].items, slice_of_string(stream_name), &room)
                         : NULL;
    if (item == NULL || kv_is_in_series(reference)) {
        return;
    }
    const struct collection collection = collection_of_item(item, 0);
    const struct stream stream = stream_of(&collection);
    struct stream_walk walk;
    stream_walk_begin(&stream, (struct stream_id){index, 0}, false, &walk);
    for (struct stream_entry entry; stream_walk_next(&walk, &entry);) {
        copy_change(clients, &entry, map);
    }
    if (stream.added != clients->id_count) {
        /* One entry has made more changes than the stream keeps. */
        clients->is_used = false;
        return;
    }
    if (stream.length != (stream.added < clients->length ? stream.added : clients->length)) {
        simulation_fail(clients->simulation, "changes", "the stream has %" PRIu64 " entries",
                        stream.length);
    }
    check_copy(clients, map, index);
}

/* ---- the consumer ---- */

static void pause_consumer(struct tcp_link *link)
{
    const struct change_clients *clients = link->clients;
    tcp_link_end_round(link);
    sim_world_cancel(link->simulation->world, &link->next);
    if (!link->simulation->workload->quiet && clients->is_used) {
        tcp_link_pause(link);
    }
}

static void next(struct tcp_link *link)
{
    struct change_clients *clients = link->clients;
    if (link->simulation->workload->quiet) {
        pause_consumer(link);
        return;
    }
    if (clients->is_on) {
        const struct stream_id last =
            clients->read_count == 0 ? STREAM_ID_ZERO : clients->ids[clients->read_count - 1];
        tcp_link_ask_line(link, PATIENCE_US,
                          "XREAD COUNT %d BLOCK 2000 STREAMS %s %" PRIu64 "-%" PRIu64, READ_COUNT,
                          stream_name, last.ms, last.sequence);
    } else {
        tcp_link_ask_line(link, PATIENCE_US,
                          "CONFIG SET changes-stream %s changes-stream-length %" PRIu64,
                          stream_name, clients->length);
    }
}

static bool is_id(struct slice text, struct stream_id id)
{
    char expected[48];
    (void)snprintf(expected, sizeof expected, "%" PRIu64 "-%" PRIu64, id.ms, id.sequence);
    return slice_is_word(text, expected);
}

static void check_received(struct change_clients *clients, struct slice id, bool is_first)
{
    size_t at = clients->read_count;
    /* What the consumer gets may begin behind changes that were trimmed. */
    while (is_first && at + clients->length < clients->id_count && !is_id(id, clients->ids[at])) {
        at++;
    }
    if (at == clients->id_count || !is_id(id, clients->ids[at])) {
        simulation_fail(clients->simulation, "changes",
                        "the consumer gets the change %.*s, which is out of order", SLICE_ARGS(id));
        return;
    }
    clients->read_count = at + 1;
    const struct server *server = clients->link.server;
    if (server != NULL && server->node != NULL && server->node->core.role != RAFT_LEADER) {
        simulation_reached(clients->simulation, REACHED_CHANGE_STREAM);
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct change_clients *clients = link->clients;
    struct redis_reply values[HEAD_VALUES + READ_COUNT * ENTRY_VALUES];
    size_t size = redis_replies_decode(bytes, values, 1);
    size_t count = 0;
    if (size > 0 && values[0].kind == '*' && !values[0].null) {
        if (redis_replies_decode(bytes, values, HEAD_VALUES) == 0) {
            return 0;
        }
        count = (size_t)values[HEAD_VALUES - 1].number;
        CHECK(count <= READ_COUNT);
        size = redis_replies_decode(bytes, values, HEAD_VALUES + count * ENTRY_VALUES);
    }
    if (size == 0 || !link->is_asking) {
        return size;
    }
    clients->is_on = clients->is_on || values[0].kind == '+';
    for (size_t i = 0; i < count && clients->is_used; i++) {
        check_received(clients, values[HEAD_VALUES + i * ENTRY_VALUES + 1].text, i == 0);
    }
    pause_consumer(link);
    return size;
}

/* Whether this is the consumer's CONFIG SET. */
static bool wrote(const struct command *command)
{
    struct reader arguments = reader_of(command->arguments);
    return command_is_call(command->operation) &&
           slice_is_word(reader_sized(&arguments), "changes-stream");
}

static void init(struct client_group *group)
{
    struct change_clients *clients = group->state;
    clients->simulation = group->simulation;
    clients->is_used = true;
    clients->length = simulation_draw(group->simulation, LENGTH_MIN, LENGTH_MAX);
    tcp_link_init(&clients->link, group, next, on_received, pause_consumer);
}

static void done(void *state)
{
    struct change_clients *clients = state;
    free(clients->keys);
    free(clients->ids);
}

const struct client_kind change_kind = {
    .size = sizeof(struct change_clients),
    .traits = CLIENTS_NEED_MODEL,
    .init = init,
    .done = done,
    .check_state = check_stream,
    .wrote = wrote,
};
