#include "etcd/state/import.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"
#include "base/protobuf.h"
#include "etcd/state/auth.h"
#include "etcd/state/calls.h"
#include "etcd/state/execute.h"
#include "etcd/state/view.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/values/links.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { SCANNED_MAX = 512 };

/* Leaves room for all later revisions: see item_is_sound in databases.c. */
static const int64_t REVISION_MAX = INT64_MAX / 4;

/* ---- pairs ---- */

static struct pair pair_decode(struct slice key_value)
{
    return (struct pair){
        .key = protobuf_bytes(key_value, KV_KEY),
        .value = protobuf_bytes(key_value, KV_VALUE),
        .create = (int64_t)protobuf_number(key_value, KV_CREATE_REVISION),
        .modify = (int64_t)protobuf_number(key_value, KV_MOD_REVISION),
        .version = (int64_t)protobuf_number(key_value, KV_VERSION),
        .lease = (int64_t)protobuf_number(key_value, KV_LEASE),
    };
}

static int64_t pair_digest(const struct pair *pair)
{
    uint8_t numbers[32];
    put_u64(numbers, (uint64_t)pair->create);
    put_u64(numbers + 8, (uint64_t)pair->modify);
    put_u64(numbers + 16, (uint64_t)pair->version);
    put_u64(numbers + 24, (uint64_t)pair->lease);
    const uint64_t seed = hash_bytes(numbers, sizeof numbers);
    return (int64_t)(hash_bytes_seeded(pair->value.data, pair->value.size, seed) >> 1);
}

int64_t etcd_import_digest(struct slice key_value)
{
    const struct pair pair = pair_decode(key_value);
    return pair_digest(&pair);
}

const char *etcd_import_flaw(struct slice key_value, int64_t revision)
{
    const struct pair pair = pair_decode(key_value);
    if (pair.key.size == 0 || !protobuf_is_message(key_value)) {
        return "a key is malformed";
    }
    if (!layout_key_fits(pair.key)) {
        return "a key is longer than 4000 bytes, counting each zero byte twice";
    }
    if (pair.value.size > ETCD_LARGE_REQUEST_SIZE_MAX) {
        return "a value is larger than 32 MiB";
    }
    const bool is_possible = pair.create >= 1 && pair.create <= pair.modify &&
                             pair.modify <= revision && pair.version >= 1 &&
                             pair.version - 1 <= pair.modify - pair.create;
    return is_possible ? NULL : "a key has impossible revisions";
}

/* ---- events ---- */

struct event {
    struct slice key;
    struct slice bytes;
    bool is_superseded;
};

struct events {
    struct event *at;
    size_t count;
    size_t capacity;
};

static bool event_deletes(struct slice event)
{
    return protobuf_number(event, IMPORT_EVENT_DELETES) != 0;
}

static const char *event_flaw(struct slice event, int64_t revision, bool is_loaded)
{
    const struct slice key_value = protobuf_bytes(event, IMPORT_EVENT_KV);
    const bool fits = is_loaded ? !event_deletes(event)
                                : protobuf_number(key_value, KV_MOD_REVISION) == (uint64_t)revision;
    if (!fits || !protobuf_is_message(event)) {
        return "an event does not belong to this revision";
    }
    return event_deletes(event) ? NULL : etcd_import_flaw(key_value, revision);
}

static const char *events_flaw(struct slice message, int64_t revision, bool is_loaded)
{
    const char *flaw = NULL;
    struct reader reader = reader_of(message);
    for (struct slice event; flaw == NULL && next_repeated(&reader, IMPORT_EVENT, &event);) {
        pause_point(PAUSE_COMPARE);
        flaw = event_flaw(event, revision, is_loaded);
    }
    return flaw;
}

static int by_position(const void *first, const void *second)
{
    const uint8_t *a = ((const struct event *)first)->bytes.data;
    const uint8_t *b = ((const struct event *)second)->bytes.data;
    pause_point(PAUSE_COMPARE);
    return (a > b) - (a < b);
}

static int by_key(const void *first, const void *second)
{
    pause_point(PAUSE_COMPARE);
    const int order =
        slice_compare(((const struct event *)first)->key, ((const struct event *)second)->key);
    return order != 0 ? order : by_position(first, second);
}

/* An etcd Txn can change a key twice in one revision. Only the last change is stored. */
static struct events events_of_revision(struct slice message)
{
    struct events events = {0};
    struct reader reader = reader_of(message);
    for (struct slice event; next_repeated(&reader, IMPORT_EVENT, &event);) {
        events.at = memory_make_room(events.at, events.count, &events.capacity, sizeof *events.at);
        events.at[events.count++] = (struct event){
            .key = protobuf_bytes(protobuf_bytes(event, IMPORT_EVENT_KV), KV_KEY), .bytes = event};
    }
    if (events.count > 1) {
        qsort(events.at, events.count, sizeof *events.at, by_key);
        for (size_t i = 1; i < events.count; i++) {
            events.at[i - 1].is_superseded = slice_equal(events.at[i - 1].key, events.at[i].key);
        }
        qsort(events.at, events.count, sizeof *events.at, by_position);
    }
    return events;
}

/* A watch does not report revoked leases, so a lease is removed with its last key. */
static void store_event(struct writer *writer, struct slice event, bool is_loaded)
{
    struct map *map = &writer->store->map;
    const struct pair pair = pair_decode(protobuf_bytes(event, IMPORT_EVENT_KV));
    struct pair old = {0};
    struct etcd_lease lease;
    pause_point(PAUSE_SORT);
    (void)pair_find(map, pair.key, writer->before, &old);
    if (event_deletes(event)) {
        writer_delete(writer, pair.key);
    } else {
        if (pair.lease != 0 && !etcd_lease_find(map, pair.lease, &lease)) {
            lease_import(map, pair.lease, protobuf_number(event, IMPORT_EVENT_TTL));
        }
        (is_loaded ? writer_load : writer_put_pair)(writer, &pair);
    }
    lease_remove_if_unused(map, old.lease);
}

/* ---- the receipt ---- */

static const char receipt_key[] = "etcd-receipt";

static const struct item *find_receipt(const struct map *map, struct item *room)
{
    return map_find_stored(map, MIGRATION_DATABASE, slice_of_string(receipt_key), room);
}

/* Must not create the database, which older feature levels lack. */
void etcd_import_remove_receipt(struct map *map)
{
    struct item room;
    if (find_receipt(map, &room) != NULL) {
        layout_remove(map, MIGRATION_DATABASE, slice_of_string(receipt_key));
    }
}

/* ---- actions: each returns NULL, or an error before it changes anything ---- */

static const char *begin(struct writer *writer, int64_t revision, struct slice)
{
    struct map *map = &writer->store->map;
    if (revision < writer->keyspace.revision || revision > REVISION_MAX) {
        return "revisions never go back, and stay below 2^61";
    }
    for (unsigned i = ETCD_KEYS_DATABASE; i <= ETCD_FACTS_DATABASE; i++) {
        map_select(map, i);
        (void)map_clear(map);
    }
    etcd_import_remove_receipt(map);
    keyspace_save(&(struct keyspace){.revision = revision, .compacted = revision + 1}, map);
    return NULL;
}

static const char *load(struct writer *writer, int64_t revision, struct slice message)
{
    const char *flaw = keyspace_is_loading(&writer->keyspace) ? events_flaw(message, revision, true)
                                                              : "BEGIN is missing";
    struct reader reader = reader_of(message);
    for (struct slice event; flaw == NULL && next_repeated(&reader, IMPORT_EVENT, &event);) {
        store_event(writer, event, true);
    }
    return flaw;
}

static const char *apply(struct writer *writer, int64_t revision, struct slice message)
{
    const char *flaw = revision - 1 == writer->before ? events_flaw(message, revision, false)
                                                      : "this is not the next revision";
    if (flaw != NULL) {
        return flaw;
    }
    const struct events events = events_of_revision(message);
    for (size_t i = 0; i < events.count; i++) {
        if (!events.at[i].is_superseded) {
            store_event(writer, events.at[i].bytes, false);
        }
    }
    free(events.at);
    writer->keyspace.revision = revision; /* even if its changes cancel out */
    keyspace_save(&writer->keyspace, &writer->store->map);
    return NULL;
}

static void end_loading(struct map *map)
{
    struct keyspace keyspace = keyspace_of(map);
    if (keyspace_is_loading(&keyspace)) {
        keyspace.compacted = keyspace.revision;
        keyspace_save(&keyspace, map);
    }
}

static const char *open_loaded(struct writer *writer, int64_t, struct slice)
{
    end_loading(&writer->store->map);
    return NULL;
}

static const char *compact(struct writer *writer, int64_t, struct slice message)
{
    if (!executor_has_work_limit(writer->store)) {
        return "syntax error";
    }
    const enum etcd_error error = etcd_execute_compact(writer, message);
    return error == ETCD_OK || error == ETCD_ERR_COMPACTED ? NULL : etcd_error_text(error);
}

/* `visit` may change or remove the lease. */
static void for_each_lease(struct map *map, void (*visit)(struct map *map, int64_t id))
{
    struct etcd_lease_walk walk;
    struct etcd_lease lease;
    for (etcd_leases_begin(&walk, map, 0); etcd_leases_next(&walk, &lease);
         etcd_leases_begin(&walk, map, lease.id)) {
        pause_point(PAUSE_SORT);
        visit(map, lease.id);
    }
}

static const char *store_leases(struct writer *writer, int64_t, struct slice message)
{
    struct map *map = &writer->store->map;
    for_each_lease(map, lease_remove_if_unused); /* left by a cut-over that failed */
    struct reader reader = reader_of(message);
    for (struct slice lease; next_repeated(&reader, IMPORT_LEASE, &lease);) {
        const int64_t id = (int64_t)protobuf_number(lease, IMPORT_LEASE_ID);
        pause_point(PAUSE_SORT);
        if (id != 0) {
            lease_import(map, id, protobuf_number(lease, IMPORT_LEASE_TTL));
        }
    }
    return NULL;
}

static const char *store_users(struct writer *writer, int64_t, struct slice message)
{
    const enum etcd_error error = auth_import(writer, message);
    return error == ETCD_OK ? NULL : etcd_error_text(error);
}

static const char *seal(struct writer *writer, int64_t, struct slice message)
{
    const struct slice receipt = protobuf_bytes(message, IMPORT_RECEIPT);
    if (receipt.size == 0 || receipt.size > IMPORT_RECEIPT_SIZE_MAX) {
        return "the receipt is malformed";
    }
    map_put_in(&writer->store->map, MIGRATION_DATABASE, slice_of_string(receipt_key), receipt);
    return NULL;
}

static const struct action {
    const char *name;
    const char *(*execute)(struct writer *writer, int64_t revision, struct slice message);
    bool moves_revision;
} actions[] = {
    {"begin", begin, true},       {"load", load, false},           {"apply", apply, true},
    {"open", open_loaded, false}, {"leases", store_leases, false}, {"users", store_users, false},
    {"seal", seal, false},        {"compact", compact, false},
};

static const char *execute_action(struct store *store, struct slice name, int64_t revision,
                                  struct slice message)
{
    struct writer writer = writer_begin(store);
    if (!protobuf_is_message(message)) {
        return "the message is malformed";
    }
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        if (slice_is_word(name, actions[i].name)) {
            return actions[i].moves_revision || revision == writer.before
                       ? actions[i].execute(&writer, revision, message)
                       : "the keyspace is at another revision";
        }
    }
    return "syntax error";
}

static bool parse_revision(struct store *store, struct reader *arguments, int64_t *ret_revision)
{
    if (!number_parse(reader_sized(arguments), ret_revision) || *ret_revision < 0) {
        put_error(store, "ERR the revision is not an integer or out of range");
        return false;
    }
    return true;
}

static void execute_import(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice action = reader_sized(arguments);
    int64_t revision;
    if (store->following.state != ENTRY_FOLLOWED || (store->map.followed & FOLLOWED_ETCD) == 0) {
        put_error(store, "ERR this command is for kvapp migrate: it must follow KV.FOLLOW AT");
        return;
    }
    if (!parse_revision(store, arguments, &revision)) {
        return;
    }
    struct buf message = {0};
    while (arguments->left > 0) {
        buf_append_slice(&message, reader_sized(arguments));
    }
    const char *failure = execute_action(store, action, revision, buf_slice(&message));
    if (failure == NULL) {
        reply_put_ok(&store->page);
    } else {
        put_error(store, "ERR %s", failure);
    }
    buf_done(&message);
    buf_reset(&store->value, ETCD_REQUEST_SIZE_MAX);
}

bool etcd_import_would_undo(const struct command *call)
{
    if (call->number != ETCD_CALL_AUTH) {
        return false;
    }
    switch (protobuf_number(internal_call_of(call).request, AUTH_CHANGE_OPERATION)) {
    case AUTH_SET_SECRET:
    case AUTH_USER_CHANGE_PASSWORD:
    case AUTH_ENABLE:
    case AUTH_DISABLE: /* An import never disables auth, so operators must be able to. */
        return false;
    default:
        return true;
    }
}

static void restart_lease(struct map *map, int64_t id)
{
    struct etcd_lease lease;
    if (etcd_lease_find(map, id, &lease)) {
        lease_import(map, id, (uint64_t)lease.ttl);
    }
}

void etcd_import_end(struct map *map)
{
    end_loading(map);
    for_each_lease(map, restart_lease);
}

/* ---- held leases ---- */

/* Each hold is a record of this link, which cannot exist because its name is not printable. */
static const char holds[] = "\tleases";

static struct slice decimal_of(int64_t number, char room[INTEGER_TEXT_SIZE_MAX + 1])
{
    (void)snprintf(room, INTEGER_TEXT_SIZE_MAX + 1, "%" PRId64, number);
    return slice_of_string(room);
}

bool etcd_import_holds_lease(const struct map *map, int64_t id)
{
    char name[INTEGER_TEXT_SIZE_MAX + 1];
    (void)decimal_of(id, name);
    return link_find_number(map, holds, name, &(uint64_t){0});
}

static void hold_lease(struct map *map, int64_t id)
{
    char room[INTEGER_TEXT_SIZE_MAX + 1];
    link_record(map, holds, decimal_of(id, room), slice_of_string("1"));
}

void etcd_import_hold_leases(struct map *map)
{
    char room[INTEGER_TEXT_SIZE_MAX + 1];
    if (etcd_leases_count(map) > 0) {
        for_each_lease(map, hold_lease);
        link_record(map, "", slice_of_string(RECORD_HELD_LEASES),
                    decimal_of((int64_t)map->time_ms, room));
    }
}

void etcd_import_release_lease(struct map *map, struct slice id)
{
    link_record(map, holds, id, slice_of(NULL, 0));
}

static void restart_if_held(struct map *map, int64_t id)
{
    struct etcd_lease lease;
    if (etcd_import_holds_lease(map, id) && etcd_lease_find(map, id, &lease) &&
        !etcd_lease_is_ending(&lease)) {
        restart_lease(map, id);
    }
}

void etcd_import_release_leases(struct map *map)
{
    for_each_lease(map, restart_if_held);
    link_remove(map, holds);
    link_record(map, "", slice_of_string(RECORD_HELD_LEASES), slice_of(NULL, 0));
}

/* ---- KV.ETCDSCAN ---- */

static void put_scanned(struct store *store, const struct keyspace *keyspace, int64_t revision,
                        struct slice after)
{
    const struct span all = {slice_of("", 1), slice_of("", 1)};
    struct buf pairs = {0};
    struct buf cursor = {0};
    struct view view;
    struct pair pair;
    size_t count = 0;
    view_begin(&view, keyspace, all, revision, after);
    for (size_t seen = 1; cursor.size == 0; seen++) {
        const enum view_step step = view_next(&view, &pair);
        if (step == VIEW_END) {
            break;
        }
        if (step == VIEW_PAIR) {
            reply_put_bytes(&pairs, pair.key);
            reply_put_integer(&pairs, pair_digest(&pair));
            count++;
            seen += pair.value.size / (VALUE_SIZE_MAX / 16);
        }
        if (seen >= SCANNED_MAX || pairs.size > store->room / 2) {
            buf_append_slice(&cursor, pair.key);
        }
    }
    (void)reply_put_many(&store->page, VALUE_ARRAY, 1 + 2 * count);
    reply_put_bytes(&store->page, buf_slice(&cursor));
    buf_append_slice(&store->page, buf_slice(&pairs));
    buf_done(&pairs);
    buf_done(&cursor);
}

static void execute_scan(struct store *store, struct reader *arguments, struct reply *)
{
    const struct keyspace keyspace = keyspace_of(&store->map);
    int64_t revision;
    if (!parse_revision(store, arguments, &revision)) {
        return;
    }
    if (revision > keyspace.revision) {
        put_error(store, "ERR %s", etcd_error_text(ETCD_ERR_FUTURE_REVISION));
    } else if (revision != 0 && revision < keyspace.compacted) {
        put_error(store, "ERR %s", etcd_error_text(ETCD_ERR_COMPACTED));
    } else {
        put_scanned(store, &keyspace, revision == 0 ? keyspace.revision : revision,
                    reader_sized(arguments));
    }
}

/* ---- KV.ETCDINFO ---- */

static void execute_info(struct store *store, struct reader *, struct reply *)
{
    const struct map *map = &store->map;
    const struct items *auth = auth_items(map);
    struct slice facts;
    const bool has_facts = auth_find(auth, AUTH_FACTS, slice_of(NULL, 0), &facts);
    struct item room;
    const struct item *receipt = find_receipt(map, &room);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 5);
    reply_put_integer(&store->page, etcd_revision(map));
    reply_put_integer(&store->page, (int64_t)etcd_sizes(map).keys);
    reply_put_integer(&store->page, (int64_t)items_count(auth) - has_facts);
    reply_put_integer(&store->page, auth_facts(auth).enabled != 0);
    reply_put_bytes(&store->page, receipt != NULL ? receipt->value : slice_of_string(""));
}

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("kv.etcdimport"),
     .number = ETCD_IMPORT_NUMBER,
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_ADMIN | ROW_NOSCRIPT | ROW_SKIP_SLOWLOG,
     .since = "0.5",
     .complexity = "O(N log N) for N keys, leases or users",
     .summary = "Writes etcd keys with their revisions, for kvapp migrate",
     .syntax = "{BEGIN | LOAD | APPLY | OPEN | LEASES | USERS | SEAL | COMPACT} revision:integer "
               "[chunk...]",
     .execute = ON_SERVER(execute_import)},
    {.name = WITH_DEFAULTS("kv.etcdinfo"),
     .number = 3103,
     .arity = 1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.5",
     .complexity = "O(1)",
     .summary = "Describes the etcd keyspace, for kvapp migrate",
     .execute = ON_SERVER(execute_info)},
    {.name = WITH_DEFAULTS("kv.etcdscan"),
     .number = 3102,
     .arity = 3,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.5",
     .complexity = "O(1) for each call, O(N) for a scan of N keys",
     .summary = "Lists etcd keys with their digests, for kvapp migrate",
     .syntax = "revision:integer after",
     .execute = ON_SERVER(execute_scan)},
};

const struct command_rows etcd_import_rows = COMMAND_ROWS(rows);
