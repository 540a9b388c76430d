/*
 * Executes the commands of a request whose reply is streamed, and collects their replies in a
 * continuation (continuation.h). Keeping a reply must not change what a command does, because other
 * servers may keep none.
 *
 * A reply costs memory if it is copied, or if it holds a version of a value that exists only within
 * the transaction, as in GET, APPEND, GET, APPEND. That cost is computed from sizes, so it is equal
 * on all servers. If it exceeds the memory budget,
 *
 *     a read outside the log                       fails, and is retried when there is more memory
 *     a transaction with entry_budget.limits_held  fails without an effect
 *     any other entry                              takes effect, and its reply is dropped
 */
#include "store/executor/continuation_parts.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/values/held_values.h"

#include <stdlib.h>

enum {
    PART_SIZE = LIMIT(64 * 1024, 512), /* A part of this size takes no more replies. */
    TINY_SIZE = LIMIT(128, 16),        /* A reply of this size is always copied. */
    FREED_NODES = 64,                  /* after each command: the paths that it has copied */

    /* Costs, in bytes. Log entries depend on these numbers. */
    COST_OF_PART = 128,
    COST_OF_PATH = LIMIT(4096, 128), /* the nodes that a write to a held tree copies */
    COST_OF_ROOT = VALUE_SIZE_MAX,   /* the same for a held database, and a string in it */
    FREE_COST_OF_COMMAND = 64,       /* A small reply always fits, */
    FREE_COST = HELD_FREE_VALUES * VALUE_SIZE_MAX, /* and so does this much more. */
};

/* The values of the running command. */
struct hold {
    struct buf values;   /* store/values/held_values.h */
    struct buf versions; /* u64: those that `cost` includes, see version_of */
    uint64_t cost;       /* of keeping the values */
    uint64_t copy_max;   /* the size up to which a copy of the reply is the better choice */
    bool is_database;
    bool lacks_strings; /* A string that the command names is not among them. */
};

struct reply_recorder {
    struct continuation *continuation; /* NULL: the replies were dropped */
    struct part open;                  /* the part that is being filled */
    bool has_client;
    bool is_alone;
    uint64_t cost;
    uint64_t free_cost;
    uint64_t scratch_max; /* of a read outside the log */
    uint64_t weight;      /* of the state at the beginning */
    struct elements paid; /* the versions that `cost` includes */

    /* Since the last write: */
    uint64_t cost_at_write;
    bool is_root_paid;
    uint8_t database; /* that the open part holds */

    struct hold hold;
    struct outline outline;
};

/* ---- parts ---- */

static void trim(struct buf *buf)
{
    if (buf->size > 0) {
        buf->data = memory_grow(buf->data, buf->size);
        buf->capacity = buf->size;
    }
}

static void close_part(struct reply_recorder *recorder)
{
    struct part *open = &recorder->open;
    if (open->bytes.size > 0) {
        recorder->cost += COST_OF_PART + open->bytes.size;
        trim(&open->bytes);
        trim(&open->held);
        continuation_add(recorder->continuation, open);
        *open = (struct part){0};
    }
}

/* Returns the buffer of a part of this kind that has room for another reply. */
static struct buf *open_part(struct reply_recorder *recorder, enum part_kind kind)
{
    if (recorder->open.kind != kind || recorder->open.bytes.size >= PART_SIZE) {
        close_part(recorder);
    }
    recorder->open.kind = kind;
    return &recorder->open.bytes;
}

struct buf *recorder_copies(struct reply_recorder *recorder)
{
    return recorder == NULL || recorder->continuation == NULL ? NULL
                                                              : open_part(recorder, PART_COPIES);
}

/* ---- costs ---- */

static uint64_t cost_so_far(const struct reply_recorder *recorder)
{
    return recorder->cost + recorder->open.bytes.size;
}

static uint64_t cost_max(const struct reply_recorder *recorder, const struct store *store)
{
    if (!recorder->continuation->is_logged) {
        return recorder->free_cost + recorder->scratch_max;
    }
    /* Without a savepoint, a reply may take the place of what was removed, even in a full store. */
    const uint64_t removed = store->can_undo ? 0 : minus(recorder->weight, map_weight(&store->map));
    /* The rest is for sending the reply: a server that is short of memory disconnects clients. */
    return recorder->free_cost + larger(growth_left(store) / 4 * 3, removed);
}

/* Identifies a version of a key's value within the entry. */
static uint64_t version_of(unsigned database, struct slice key, uint64_t version)
{
    return hash_bytes_seeded(key.data, key.size, version * DATABASES + database);
}

static void pay(struct reply_recorder *recorder, uint64_t version)
{
    const struct element element = {.key = slice_of(&version, sizeof version)};
    struct elements_place place;
    if (!elements_find(&recorder->paid, element.key, &place)) {
        elements_insert(&recorder->paid, &place, &element);
    }
}

/* Whether holding the item's value is free: it existed before the entry, or a reply holds it. */
static bool is_paid(const struct reply_recorder *recorder, const struct store *store,
                    unsigned database, const struct item *item)
{
    if (!recorder->continuation->is_logged || item->facts.modify != store->map.revision ||
        item->outside == NULL) {
        return true;
    }
    const uint64_t version = version_of(database, item->key, item->facts.version);
    struct elements_place place;
    return elements_find(&recorder->paid, slice_of(&version, sizeof version), &place);
}

/* A change of the expiry gives the key a new version that shares its value with the old one. */
static void note_expire(struct reply_recorder *recorder, const struct store *store,
                        const struct command *expire)
{
    struct item item;
    if (map_find_stored(&store->map, expire->database, expire->key, &item) == NULL ||
        item.outside == NULL) {
        return;
    }
    const uint64_t next = version_of(expire->database, item.key, item.facts.version + 1);
    if (is_paid(recorder, store, expire->database, &item)) {
        pay(recorder, next);
    } else {
        buf_put_u64(&recorder->hold.versions, next);
    }
}

/* ---- holding values ---- */

static bool has_keys(const struct command *command)
{
    struct slice key;
    return !operation_has(command->operation, HAS_POSITION) && command_first_key(command, &key);
}

/* Whether the command is a SORT that may look up other keys, with BY or GET. */
static bool sort_has_patterns(const struct command *command)
{
    const uint16_t number = command_row(command)->number;
    if (number != SORT_NUMBER && number != SORT_RO_NUMBER) {
        return false;
    }
    struct reader arguments = reader_of(command->arguments);
    (void)reader_sized(&arguments); /* the key */
    while (arguments.left > 0) {
        const struct slice argument = reader_sized(&arguments);
        if (memchr(argument.data, '*', argument.size) != NULL) {
            return true;
        }
    }
    return false;
}

/* Whether the command reads only the keys that it names. */
static bool names_keys(const struct command *command)
{
    return has_keys(command) && !sort_has_patterns(command);
}

static void hold_item(struct reply_recorder *recorder, const struct store *store, unsigned database,
                      const struct item *item)
{
    struct hold *hold = &recorder->hold;
    held_values_add(&hold->values, database, item);
    hold->cost += held_value_size(item);
    hold->copy_max += held_value_size(item) + (item_has_trees(item) ? COST_OF_PATH : 0);
    if (!is_paid(recorder, store, database, item)) {
        buf_put_u64(&hold->versions, version_of(database, item->key, item->facts.version));
        hold->cost += item_has_trees(item) ? COST_OF_PATH : item->value.size;
        hold->copy_max += item->value.size / 2; /* The value may not change again. */
    }
}

/* Holds the values that a command names. */
static void hold_keys(struct reply_recorder *recorder, const struct store *store,
                      const struct command *command)
{
    /* Holding a string would make APPEND and the like copy it. */
    const bool needs_strings = !operation_is_write(command->operation) ||
                               (command->options & OPTION_RETURN) != 0 ||
                               command_has(command, ROW_MAY_RETURN);
    struct command_keys keys;
    struct slice key;
    for (command_keys_begin(&keys, command); command_keys_next(&keys, &key);) {
        struct item room;
        const struct item *item = map_find_stored(&store->map, keys.database, key, &room);
        if (item != NULL && (needs_strings || !item_is_string(item))) {
            hold_item(recorder, store, keys.database, item);
        } else if (item != NULL) {
            recorder->hold.lacks_strings = true;
        }
    }
}

/* Holds the command's database. A call without keys, such as FUNCTION LIST, reads hidden ones. */
static void hold_database(struct reply_recorder *recorder, const struct store *store,
                          const struct command *command, bool with_hidden)
{
    struct hold *hold = &recorder->hold;
    held_values_add_database(&hold->values, &store->map, command->database);
    for (unsigned i = DATABASES; with_hidden && i < STORED_DATABASES; i++) {
        held_values_add_database(&hold->values, &store->map, i);
    }
    hold->is_database = true;
    hold->cost += recorder->is_root_paid ? COST_OF_PATH : COST_OF_ROOT;
}

static void hold_values(struct reply_recorder *recorder, const struct store *store,
                        const struct command *command)
{
    if (names_keys(command)) {
        hold_keys(recorder, store, command);
    } else {
        hold_database(recorder, store, command,
                      command_is_call(command->operation) && !has_keys(command));
    }
    if ((command->options & OPTION_UPLOADED) != 0) {
        held_values_add_database(&recorder->hold.values, &store->map, UPLOADS_DATABASE);
    }
}

/* Moves the held values to the open part. */
static void keep_hold(struct reply_recorder *recorder, const struct store *store)
{
    struct hold *hold = &recorder->hold;
    buf_append_slice(&recorder->open.held, buf_slice(&hold->values));
    buf_clear(&hold->values);
    for (struct reader versions = reader_of(buf_slice(&hold->versions)); versions.left > 0;) {
        pay(recorder, reader_u64(&versions));
    }
    recorder->open.holds_database |= hold->is_database;
    recorder->open.keeps_expired = store->map.keeps_expired;
    recorder->is_root_paid |= hold->is_database;
    recorder->cost += hold->cost;
}

static void reset_hold(struct reply_recorder *recorder, struct store *store)
{
    struct hold *hold = &recorder->hold;
    held_values_release(buf_slice(&hold->values), &store->map.garbage);
    buf_clear(&hold->values);
    buf_clear(&hold->versions);
    *hold = (struct hold){.values = hold->values, .versions = hold->versions};
    (void)map_lazy_free_step(&store->map, FREED_NODES);
}

/* Whether a copy of a complete reply is cheaper than the held values and `more` bytes. */
static bool is_copy_cheaper(const struct hold *hold, const struct reply *reply, size_t more)
{
    const bool has_loans = reply->is_loan || reply->has_loans;
    return hold->is_database || (!has_loans && reply->data.size <= hold->copy_max + more);
}

/* ---- reads ---- */

static void defer_read(struct reply_recorder *recorder, const struct store *store,
                       const struct command *read)
{
    command_encode_into_batch(read, open_part(recorder, PART_COMMANDS));
    keep_hold(recorder, store);
}

/* Whether so many reads follow each other that they had better share the root of their database,
 * as in an MGET of a million keys when memory is short. */
static bool shares_root(const struct reply_recorder *recorder, const struct store *store)
{
    const uint64_t cost = cost_so_far(recorder);
    return cost - recorder->cost_at_write > COST_OF_ROOT && cost > cost_max(recorder, store) / 2;
}

static void defer_on_root(struct reply_recorder *recorder, const struct store *store,
                          const struct command *read)
{
    (void)open_part(recorder, PART_COMMANDS);
    if (!recorder->open.holds_database || recorder->database != read->database) {
        close_part(recorder);
        hold_database(recorder, store, read, false);
        recorder->database = read->database;
    }
    defer_read(recorder, store, read);
}

/* Outside the log, a read need not run now unless its reply is likely to be small. */
static bool is_deferred_unseen(const struct reply_recorder *recorder, const struct command *read)
{
    return !recorder->continuation->is_logged && read->operation == OPERATION_READ_CALL &&
           !command_has(read, ROW_FAST) && has_keys(read);
}

/* Returns false if the caller is to copy the reply. */
static bool record_read(struct reply_recorder *recorder, struct store *store,
                        const struct command *read, struct reply *reply)
{
    struct drain probe = {.kind = DRAIN_PROBE};
    bool is_incomplete = is_deferred_unseen(recorder, read);
    if (!is_incomplete) {
        executor_drained(store, read, &probe, reply);
        is_incomplete = probe.has_overflowed ||
                        (!recorder->continuation->is_logged && reply_exceeds_limit(reply));
    }
    /* The page of a scan is limited, and rendering it needs no held values. */
    const bool is_page = read->operation == OPERATION_MATCH && read->limit != 0;
    if (is_page || (!is_incomplete && (reply->status != 0 || reply->data.size <= TINY_SIZE) &&
                    !reply->is_loan && !reply->has_loans)) {
        return false;
    }
    if (names_keys(read) && shares_root(recorder, store)) {
        defer_on_root(recorder, store, read);
    } else {
        hold_values(recorder, store, read);
        if (!is_incomplete && is_copy_cheaper(&recorder->hold, reply, read->arguments.size)) {
            return false;
        }
        if (recorder->hold.is_database) {
            close_part(recorder);
            recorder->database = read->database;
        }
        defer_read(recorder, store, read);
    }
    reply->status = 0;
    return true;
}

/* ---- writes ---- */

/* Begins a part for one write, with the values from before the write. */
static struct buf *open_write(struct reply_recorder *recorder, const struct store *store,
                              enum part_kind kind)
{
    close_part(recorder);
    recorder->open.kind = kind;
    keep_hold(recorder, store);
    return &recorder->open.bytes;
}

static void defer_outline(struct reply_recorder *recorder, const struct store *store,
                          const struct command *write)
{
    const struct outline *outline = &recorder->outline;
    struct buf *bytes = open_write(recorder, store, PART_OUTLINE);
    recorder->open.put = outline->put;
    buf_put_u8(bytes, write->database);
    buf_put_u64(bytes, outline->references.size);
    buf_append_slice(bytes, buf_slice(&outline->references));
    buf_append_slice(bytes, buf_slice(&outline->text));
}

static void defer_previous(struct reply_recorder *recorder, const struct store *store,
                           const struct command *write, const struct reply *reply)
{
    const struct command get = command_read_key(write->database, write->key, true);
    struct buf *bytes = open_write(recorder, store, PART_PREVIOUS);
    command_encode_into_batch(&get, bytes);
    batch_add_reply(bytes, &(struct reply){.status = reply->status,
                                           .revision = reply->revision,
                                           .count = reply->count});
}

/* Returns false if the caller is to copy the reply. */
static bool record_write(struct reply_recorder *recorder, struct store *store,
                         const struct command *write, struct reply *reply)
{
    const bool returns_string = (write->options & OPTION_RETURN) != 0;
    const struct hold *hold = &recorder->hold;
    struct outline *outline = &recorder->outline;
    struct drain drain = {.kind = DRAIN_DISCARD, .outline = outline};
    if (recorder->open.kind != PART_COPIES) {
        close_part(recorder);
    }
    if (returns_string || write->operation == OPERATION_CALL) {
        hold_values(recorder, store, write);
    }
    if (write->operation == OPERATION_EXPIRE) {
        note_expire(recorder, store, write);
    }
    executor_drained(store, write, &drain, reply);
    recorder->cost_at_write = cost_so_far(recorder);
    recorder->is_root_paid = false;
    const size_t more = write->arguments.size + outline->references.size + outline->text.size;
    const bool has_value = reply->status == 0 || (returns_string && reply->data.size > 0);
    if (!has_value ||
        (!drain.has_overflowed && (hold->lacks_strings || is_copy_cheaper(hold, reply, more)))) {
        return false;
    }
    if (outline->put != NULL) {
        defer_outline(recorder, store, write);
    } else if (returns_string) {
        defer_previous(recorder, store, write, reply);
    } else if (drain.has_overflowed || drain.has_result) {
        command_encode_into_batch(write, open_write(recorder, store, PART_COMMANDS));
    } else {
        return false;
    }
    close_part(recorder);
    return true;
}

/* ---- the recorder ---- */

static bool can_refuse(const struct store *store)
{
    return store->budget.limits_held && store->can_undo;
}

struct reply_recorder *recorder_new(struct store *store, struct slice commands, bool is_logged)
{
    struct loans *loans = store->loans;
    const bool has_client =
        loans != NULL && (!is_logged || loans->has_client == NULL || loans->has_client(loans));
    if (loans != NULL && !has_client) {
        loans_end_from(loans, loans->first_number);
    }
    if (!has_client && !can_refuse(store)) {
        return NULL;
    }
    const uint64_t count = command_batch_count(commands);
    struct reply_recorder *recorder = memory_new(1, sizeof *recorder);
    *recorder = (struct reply_recorder){
        .continuation = continuation_new(store, is_logged),
        .has_client = has_client,
        .is_alone = count <= 1,
        .free_cost = FREE_COST + store->replies.size + commands.size + count * FREE_COST_OF_COMMAND,
        .scratch_max = store->scratch_max == 0 ? UINT64_MAX / 4 : store->scratch_max,
        .weight = map_weight(&store->map),
        .paid = {.is_sorted = true},
    };
    buf_move(&recorder->open.bytes, &store->replies);
    if (has_client) {
        loans_split(loans, &recorder->continuation->loans);
    }
    return recorder;
}

static void drop_replies(struct reply_recorder *recorder, struct store *store)
{
    if (recorder->continuation != NULL) {
        close_part(recorder);
        continuation_free(recorder->continuation, &store->map.garbage);
        recorder->continuation = NULL;
    }
}

static void check_cost(struct reply_recorder *recorder, struct store *store, struct reply *reply)
{
    const uint64_t excess = minus(cost_so_far(recorder), cost_max(recorder, store));
    if (excess == 0 || recorder->is_alone || reply_exceeds_limit(reply)) {
        return;
    }
    if (!recorder->continuation->is_logged) {
        *reply = (struct reply){.status = KV_ERR_REPLY_TOO_LARGE};
    } else if (can_refuse(store)) {
        CHECK(!growth_fits(store, growth_left(store) + excess, reply));
    }
    drop_replies(recorder, store);
}

void recorder_execute(struct reply_recorder *recorder, struct store *store,
                      const struct command *command, struct reply *reply)
{
    if (recorder == NULL || recorder->continuation == NULL) {
        executor_discarded(store, command, reply);
        return;
    }
    if (MUTATION(execute_writes_again) && recorder->continuation->whole != NULL) {
        recorder->continuation->whole->work.shared = UINT64_MAX;
        executor_discarded(recorder->continuation->whole, command, &(struct reply){0});
    }
    struct loans *outer = store->loans;
    struct loans *loans = store->loans = &recorder->continuation->loans;
    const uint64_t first_loan = loans->next_number;
    if ((operation_is_write(command->operation) ? record_write : record_read)(recorder, store,
                                                                              command, reply)) {
        loans_end_from(loans, first_loan);
    } else {
        batch_add_reply(recorder_copies(recorder), reply);
    }
    store->loans = outer;
    *reply =
        (struct reply){.status = reply->status, .revision = reply->revision, .count = reply->count};
    reset_hold(recorder, store);
    outline_done(&recorder->outline);
    check_cost(recorder, store, reply);
}

void recorder_finish(struct reply_recorder *recorder, struct store *store, struct reply *reply)
{
    uint64_t number = UINT64_MAX; /* names no continuation */
    if (recorder != NULL) {
        if (recorder->continuation != NULL && recorder->has_client && reply->status == 0) {
            close_part(recorder);
            number = loans_add_continuation(store->loans, recorder->continuation);
        } else {
            drop_replies(recorder, store);
        }
        elements_drop(recorder->paid.root, &store->map.garbage);
        buf_done(&recorder->open.bytes);
        buf_done(&recorder->open.held);
        buf_done(&recorder->hold.values);
        buf_done(&recorder->hold.versions);
        free(recorder);
    }
    if (reply->status == 0) {
        buf_clear(&store->page);
        buf_put_u8(&store->page, VALUE_LOAN);
        buf_put_u64(&store->page, store->loans == NULL ? 0 : store->loans->server);
        buf_put_u64(&store->page, number);
        *reply = (struct reply){.is_continued = true,
                                .revision = store->map.revision,
                                .count = reply->count,
                                .data = buf_slice(&store->page)};
    }
}
