/*
 * Checks that each key is linearizable, and each write applied at most once. Every write appends
 * its own number, so a value is the order of the writes, and no search is needed:
 *
 *  - All values of a key, on any server or in any reply, are prefixes of the longest one.
 *  - A request's place in that value is not before the place of any request that had ended when it
 *    began.
 */
#include "sim/shards/run.h"

#include "base/amounts.h"
#include "base/number.h"
#include "store/values/map.h"

#include <inttypes.h>
#include <stdio.h>

enum { WRITES_PER_KEY = 40 }; /* Then the clients take new keys, in another slot. */

struct key {
    char name[KEY_NAME_SIZE]; /* {tag}number */
    unsigned shard;
    bool is_abandoned;
    struct buf value;    /* the longest one so far */
    size_t replied_size; /* the longest one that a reply has shown */
    uint64_t shown_step; /* of the first reply that has shown a value; 0: none has */
    size_t stored_size;  /* the longest one in a server's state, */
    uint64_t revision;   /* and its revision, which applications use as a fencing token */
};

struct operation_record {
    size_t key;
    size_t writer;
    uint64_t began_step;
    size_t size_min;     /* of the value before the operation */
    size_t replied_size; /* of the value after a write; 0: not acknowledged */
    size_t applied_size; /* the same in the longest value; 0: not applied */
    bool may_apply;      /* It is a write, and was not refused. */
};

struct keys {
    struct buf all;                  /* struct key */
    struct buf operations;           /* struct operation_record */
    size_t present[PINNED_KEYS + 1]; /* the first of each shard's two keys */
};

static size_t key_count(const struct keys *keys)
{
    return keys->all.size / sizeof(struct key);
}

static struct key *key_at(const struct keys *keys, size_t number)
{
    return (struct key *)keys->all.data + number;
}

static size_t operation_count(const struct keys *keys)
{
    return keys->operations.size / sizeof(struct operation_record);
}

static struct operation_record *operation_at(const struct keys *keys, size_t number)
{
    return (struct operation_record *)keys->operations.data + number;
}

/* Returns false for the keys of searchers.c and queue_clients.c, which have no number. */
static bool parse_name(struct slice name, uint64_t *ret_number)
{
    const uint8_t *digits = (const uint8_t *)memchr(name.data, '}', name.size) + 1;
    return number_parse_digits(slice_of(digits, (size_t)(slice_end(name) - digits)), ret_number);
}

/* ---- the order of the writes ---- */

static void place_write(struct sharded *run, size_t key_number, struct slice token)
{
    struct key *key = key_at(run->keys, key_number);
    uint64_t number = 0;
    buf_append_slice(&key->value, token);
    if (!number_parse_digits(token, &number) || number >= operation_count(run->keys) ||
        operation_at(run->keys, number)->key != key_number) {
        simulation_fail(&run->simulation, "integrity", "%s has a write that no client sent",
                        key->name);
        return;
    }
    struct operation_record *write = operation_at(run->keys, number);
    if (write->applied_size != 0 || !write->may_apply) {
        simulation_fail(&run->simulation, "exactly-once", "write %" PRIu64 " of %s is applied %s",
                        number, key->name, write->may_apply ? "twice" : "although it was refused");
    }
    write->applied_size = key->value.size;
}

static void take_value(struct sharded *run, size_t key_number, struct slice value)
{
    const struct key *key = key_at(run->keys, key_number);
    if (value.size % APPENDED_SIZE != 0 ||
        common_prefix_size(value, buf_slice(&key->value)) < least(value.size, key->value.size)) {
        simulation_fail(&run->simulation, "linearizability",
                        "%s has two values of which neither continues the other", key->name);
        return;
    }
    while (key->value.size < value.size) {
        place_write(run, key_number, slice_of(value.data + key->value.size, APPENDED_SIZE));
    }
}

void keys_observe(struct sharded *run, const struct item *item)
{
    uint64_t number = 0;
    if (!parse_name(item->key, &number) || key_at(run->keys, number)->is_abandoned) {
        return;
    }
    struct key *key = key_at(run->keys, number);
    take_value(run, number, item->value);
    if (item->value.size > key->stored_size) {
        if (item->facts.modify <= key->revision) {
            simulation_fail(&run->simulation, "fencing", "the revision of %s has not risen",
                            key->name);
        }
        key->stored_size = item->value.size;
        key->revision = item->facts.modify;
    }
}

/* ---- replies ---- */

/* Checks the size of the value that a request has found. Returns false for an abandoned key. */
static bool take_reply(struct sharded *run, const struct key_request *request, size_t found_size)
{
    const struct operation_record *operation = operation_at(run->keys, request->number);
    struct key *key = key_at(run->keys, operation->key);
    SIMULATION_TRACE(&run->simulation, "clients", "operation %zu found %zu writes in %s",
                     request->number, found_size / APPENDED_SIZE, key->name);
    run->simulation.result->answered++;
    if (!key->is_abandoned && found_size < operation->size_min) {
        simulation_fail(&run->simulation, "linearizability",
                        "operation %zu found %zu writes in %s, but an earlier reply showed %zu",
                        request->number, found_size / APPENDED_SIZE, key->name,
                        operation->size_min / APPENDED_SIZE);
    }
    key->replied_size = larger(key->replied_size, found_size + APPENDED_SIZE * request->is_write);
    if (key->shown_step == 0 && key->replied_size > 0) {
        key->shown_step = run->simulation.step;
    }
    return !key->is_abandoned;
}

void keys_appended(struct sharded *run, const struct key_request *request, uint64_t size)
{
    struct operation_record *write = operation_at(run->keys, request->number);
    if (take_reply(run, request, minus(size, APPENDED_SIZE))) {
        write->replied_size = larger(size, 1);
    }
    if (run->owners[request->slot] != request->shard) {
        simulation_reached(&run->simulation, REACHED_SPLIT_IN_FLIGHT);
    }
    if (write->began_step > run->probe_step) {
        run->written[write->writer] |= 1u << request->shard;
    }
}

void keys_read(struct sharded *run, const struct key_request *request, struct slice value)
{
    if (take_reply(run, request, value.size)) {
        take_value(run, operation_at(run->keys, request->number)->key, value);
    }
}

void keys_refused(struct sharded *run, const struct key_request *request, struct slice error)
{
    struct operation_record *operation = operation_at(run->keys, request->number);
    SIMULATION_TRACE(&run->simulation, "clients", "operation %zu is refused: %.*s", request->number,
                     SLICE_ARGS(error));
    run->simulation.result->answered++;
    operation->may_apply = false;
    if (operation->applied_size != 0) {
        simulation_fail(&run->simulation, "exactly-once",
                        "write %zu of %s is applied, but its client was told: %.*s",
                        request->number, request->key, SLICE_ARGS(error));
    }
}

bool keys_is_checked(const struct sharded *run, const struct key_request *request)
{
    return !key_at(run->keys, operation_at(run->keys, request->number)->key)->is_abandoned;
}

size_t keys_replied_size(const struct sharded *run, const struct key_request *request)
{
    return key_at(run->keys, operation_at(run->keys, request->number)->key)->replied_size;
}

/* ---- scans ---- */

bool keys_mark_found(struct slice name, struct buf *found)
{
    uint64_t number = 0;
    if (!parse_name(name, &number)) {
        return false;
    }
    while (found->size <= number) {
        buf_put_u8(found, false);
    }
    const bool was_found = found->data[number];
    found->data[number] = true;
    return was_found;
}

void keys_check_found(struct sharded *run, struct slice found, uint64_t began_step)
{
    for (size_t i = 0; i < key_count(run->keys); i++) {
        const struct key *key = key_at(run->keys, i);
        if (!key->is_abandoned && key->shown_step != 0 && key->shown_step < began_step &&
            (i >= found.size || !found.data[i])) {
            simulation_fail(&run->simulation, "scan", "a scan has missed %s of shard %u", key->name,
                            key->shard);
        }
    }
}

/* ---- the end ---- */

bool keys_are_complete(const struct sharded *run, unsigned shard, const struct map *map)
{
    for (size_t i = 0; i < key_count(run->keys); i++) {
        const struct key *key = key_at(run->keys, i);
        struct item room;
        const struct item *item = map_find_stored(map, 0, slice_of_string(key->name), &room);
        if (key->shard == shard && !key->is_abandoned &&
            (item == NULL ? 0 : item->value.size) != key->value.size) {
            return false;
        }
    }
    return true;
}

void keys_check_end(struct sharded *run)
{
    for (size_t i = 0; i < operation_count(run->keys); i++) {
        const struct operation_record *write = operation_at(run->keys, i);
        const struct key *key = key_at(run->keys, write->key);
        if (write->applied_size != 0 && write->applied_size <= write->size_min) {
            simulation_fail(&run->simulation, "linearizability",
                            "write %zu of %s is applied before an earlier reply", i, key->name);
        }
        /* The last writes of an abandoned key may never have been observed. */
        if (write->replied_size != 0 && write->replied_size != write->applied_size &&
            !(key->is_abandoned && write->replied_size > key->value.size)) {
            simulation_fail(&run->simulation, "durability", "acknowledged write %zu of %s is %s", i,
                            key->name, write->applied_size == 0 ? "lost" : "in another place");
        }
    }
}

/* ---- requests ---- */

unsigned keys_slot(struct slice key)
{
    if (slice_has_prefix(key, slice_of_string(PINNED_PREFIX))) {
        return SLOT_OF_FIRST_SHARD;
    }
    unsigned crc = 0;
    for (size_t i = 1; key.data[i] != '}'; i++) {
        crc ^= (unsigned)key.data[i] << 8;
        for (int bit = 0; bit < 8; bit++) {
            crc = (crc << 1 ^ ((crc & 0x8000) != 0 ? 0x1021 : 0)) & 0xffff;
        }
    }
    return crc % SLOTS;
}

static void add_pinned_keys(struct keys *keys, bool is_abandoned)
{
    struct key key = {.shard = 0, .is_abandoned = is_abandoned};
    keys->present[PINNED_KEYS] = key_count(keys);
    for (int i = 0; i < 2; i++) {
        const unsigned number = (unsigned)key_count(keys);
        (void)snprintf(key.name, sizeof key.name, PINNED_PREFIX "%u}%u", number, number);
        buf_append(&keys->all, &key, sizeof key);
    }
}

static void add_keys(struct sharded *run, unsigned shard, bool is_abandoned)
{
    if (shard == PINNED_KEYS) {
        add_pinned_keys(run->keys, is_abandoned);
        return;
    }
    struct keys *keys = run->keys;
    struct key key = {.shard = shard, .is_abandoned = is_abandoned};
    unsigned tag;
    do {
        tag = (unsigned)sharded_draw(run, 0, run->simulation.options->splits == 0 ? 9999 : 999999);
        (void)snprintf(key.name, sizeof key.name, "{%u}", tag);
    } while (run->owners[keys_slot(slice_of_string(key.name))] != shard);
    keys->present[shard] = key_count(keys);
    for (int i = 0; i < 2; i++) {
        (void)snprintf(key.name, sizeof key.name, "{%u}%u", tag, (unsigned)key_count(keys));
        buf_append(&keys->all, &key, sizeof key);
    }
}

unsigned keys_draw_shard(struct sharded *run, size_t writer)
{
    unsigned shard = (unsigned)sharded_draw(run, 0, run->count - 1);
    for (unsigned i = 0; i < run->count; i++) { /* A probe needs a write at each running shard. */
        const unsigned other = (shard + i) % run->count;
        if (other != run->down && (run->written[writer] & 1u << other) == 0) {
            return other;
        }
    }
    return shard;
}

struct key_request keys_begin(struct sharded *run, size_t writer, unsigned shard, bool is_second,
                              bool is_write)
{
    struct keys *keys = run->keys;
    const struct key *first = key_at(keys, keys->present[shard]);
    if (!is_second && first->replied_size >= WRITES_PER_KEY * APPENDED_SIZE) {
        add_keys(run, shard, first->is_abandoned);
    }
    const size_t number = keys->present[shard] + is_second;
    const struct key *key = key_at(keys, number);
    const struct operation_record operation = {.key = number,
                                               .writer = writer,
                                               .began_step = run->simulation.step,
                                               .size_min = key->replied_size,
                                               .may_apply = is_write};
    struct key_request request = {.number = operation_count(keys),
                                  .shard = key->shard,
                                  .slot = keys_slot(slice_of_string(key->name)),
                                  .is_write = is_write};
    CHECK(snprintf(request.token, sizeof request.token, "%08zu", request.number) == APPENDED_SIZE);
    memcpy(request.key, key->name, sizeof request.key);
    buf_append(&keys->operations, &operation, sizeof operation);
    run->simulation.result->operations++;
    SIMULATION_TRACE(&run->simulation, "clients", "operation %zu: client %zu %s %s of shard %u",
                     request.number, writer, is_write ? "appends to" : "reads", key->name,
                     key->shard);
    return request;
}

void keys_abandon(struct sharded *run, unsigned shard)
{
    for (size_t i = 0; i < key_count(run->keys); i++) {
        key_at(run->keys, i)->is_abandoned |= key_at(run->keys, i)->shard == shard;
    }
}

void keys_renew(struct sharded *run, unsigned shard)
{
    add_keys(run, shard, false);
    if (shard == 0) {
        add_keys(run, PINNED_KEYS, false);
    }
}

unsigned keys_present_slot(const struct sharded *run, unsigned shard)
{
    return keys_slot(slice_of_string(key_at(run->keys, run->keys->present[shard])->name));
}

void keys_split(struct sharded *run, unsigned parent)
{
    struct keys *keys = run->keys;
    const unsigned child = run->count - 1;
    for (size_t i = 0; i < key_count(keys); i++) {
        struct key *key = key_at(keys, i);
        key->shard = run->owners[keys_slot(slice_of_string(key->name))];
    }
    keys->present[child] = keys->present[parent];
    add_keys(run, key_at(keys, keys->present[child])->shard == child ? parent : child, false);
}

void keys_new(struct sharded *run)
{
    run->keys = arena_new(&run->simulation.arena, 1, sizeof *run->keys);
    for (unsigned shard = 0; shard < run->count; shard++) {
        keys_renew(run, shard);
    }
}

void keys_free(struct sharded *run)
{
    for (size_t i = 0; i < key_count(run->keys); i++) {
        buf_done(&key_at(run->keys, i)->value);
    }
    buf_done(&run->keys->all);
    buf_done(&run->keys->operations);
}
