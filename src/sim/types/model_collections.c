/*
 * A model of hashes, sets, sorted sets and lists, written from the description of Redis's commands
 * and stored in plain arrays. It implements only the commands that the simulated clients send
 * (collection_requests.c). It omits key expiry, which these clients do not use.
 */
#include "sim/types/collection_requests.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"

#include <stdlib.h>

enum { ARGUMENTS_MAX = 16 };

struct model_element {
    struct slice name;   /* the field, member or element; points into a log entry */
    struct slice value;  /* of a field */
    uint64_t expires_ms; /* of a field; 0: never */
    int64_t score;       /* of a member of a sorted set */
};

struct model_collection {
    uint8_t database;
    struct slice key;
    struct model_element *elements;
    size_t count;
    size_t capacity;
};

/* A command that is being executed. */
struct model_call {
    const char *name;
    struct model_collections *collections;
    uint8_t database;
    struct slice arguments[ARGUMENTS_MAX]; /* without the command's name */
    size_t count;
    struct buf *reply;
};

void model_collections_done(struct model_collections *collections)
{
    for (size_t i = 0; i < collections->count; i++) {
        free(collections->all[i].elements);
    }
    free(collections->all);
    buf_done(&collections->reply);
}

/* ---- elements ---- */

static struct model_element take(struct model_collection *from, size_t place)
{
    const struct model_element element = from->elements[place];
    from->count--;
    memmove(from->elements + place, from->elements + place + 1,
            (from->count - place) * sizeof *from->elements);
    return element;
}

static void remove_expired(struct model_collections *collections, struct model_collection *hash)
{
    for (size_t i = hash->count; i > 0; i--) {
        const uint64_t expires_ms = hash->elements[i - 1].expires_ms;
        if (expires_ms != 0 && expires_ms <= collections->time_ms) {
            (void)take(hash, i - 1);
            collections->expired_fields++;
        }
    }
}

/* Returns the collection of a key. One that does not exist is an empty one. */
static struct model_collection *collection_of(const struct model_call *call, struct slice key)
{
    struct model_collections *collections = call->collections;
    for (size_t i = 0; i < collections->count; i++) {
        struct model_collection *found = &collections->all[i];
        if (found->database == call->database && slice_equal(found->key, key)) {
            remove_expired(collections, found);
            return found;
        }
    }
    collections->all = memory_make_room(collections->all, collections->count,
                                        &collections->capacity, sizeof *collections->all);
    struct model_collection *made = &collections->all[collections->count++];
    *made = (struct model_collection){.database = call->database, .key = key};
    return made;
}

static void insert(struct model_collection *to, size_t place, struct model_element element)
{
    to->elements = memory_make_room(to->elements, to->count, &to->capacity, sizeof *to->elements);
    memmove(to->elements + place + 1, to->elements + place,
            (to->count - place) * sizeof *to->elements);
    to->elements[place] = element;
    to->count++;
}

/* Returns the place of a field or member; the count if there is none. */
static size_t find(const struct model_collection *collection, struct slice name)
{
    size_t place = 0;
    while (place < collection->count && !slice_equal(collection->elements[place].name, name)) {
        place++;
    }
    return place;
}

/* Inserts a field or member in the order of scores, then of names. */
static void insert_sorted(struct model_collection *to, struct model_element element)
{
    size_t place = 0;
    while (place < to->count && (to->elements[place].score < element.score ||
                                 (to->elements[place].score == element.score &&
                                  slice_compare(to->elements[place].name, element.name) < 0))) {
        place++;
    }
    insert(to, place, element);
}

/* ---- hashes, sets and sorted sets ---- */

/* Adds a field or member, or replaces it. Returns whether it is new. */
static bool put(struct model_collection *collection, struct model_element element)
{
    const size_t place = find(collection, element.name);
    const bool is_new = place == collection->count;
    if (!is_new) {
        (void)take(collection, place);
    }
    insert_sorted(collection, element);
    return is_new;
}

static void hset(struct model_call *call)
{
    struct model_collection *hash = collection_of(call, call->arguments[0]);
    int64_t added = 0;
    for (size_t i = 1; i + 1 < call->count; i += 2) {
        added += put(hash, (struct model_element){.name = call->arguments[i],
                                                  .value = call->arguments[i + 1]});
    }
    reply_put_integer(call->reply, added);
}

/* Returns the time of an argument in milliseconds from now on. */
static uint64_t expiry_of(const struct model_call *call, struct slice argument)
{
    int64_t ms = 0;
    CHECK(number_parse(argument, &ms));
    return call->collections->time_ms + (uint64_t)ms;
}

/* "key PX milliseconds FIELDS 1 field value" */
static void hsetex(struct model_call *call)
{
    (void)put(collection_of(call, call->arguments[0]),
              (struct model_element){.name = call->arguments[5],
                                     .value = call->arguments[6],
                                     .expires_ms = expiry_of(call, call->arguments[2])});
    reply_put_integer(call->reply, 1);
}

/* "key milliseconds FIELDS 1 field" */
static void hpexpire(struct model_call *call)
{
    struct model_collection *hash = collection_of(call, call->arguments[0]);
    const size_t place = find(hash, call->arguments[4]);
    const bool exists = place < hash->count;
    if (exists) {
        hash->elements[place].expires_ms = expiry_of(call, call->arguments[1]);
    }
    (void)reply_put_many(call->reply, VALUE_ARRAY, 1);
    reply_put_integer(call->reply, exists ? 1 : -2);
}

static void sadd(struct model_call *call)
{
    struct model_collection *set = collection_of(call, call->arguments[0]);
    int64_t added = 0;
    for (size_t i = 1; i < call->count; i++) {
        added += put(set, (struct model_element){.name = call->arguments[i]});
    }
    reply_put_integer(call->reply, added);
}

static void zadd(struct model_call *call)
{
    struct model_collection *set = collection_of(call, call->arguments[0]);
    int64_t added = 0;
    for (size_t i = 1; i + 1 < call->count; i += 2) {
        struct model_element member = {.name = call->arguments[i + 1]};
        CHECK(number_parse(call->arguments[i], &member.score));
        added += put(set, member);
    }
    reply_put_integer(call->reply, added);
}

/* HDEL, SREM and ZREM. */
static void remove_names(struct model_call *call)
{
    struct model_collection *collection = collection_of(call, call->arguments[0]);
    int64_t removed = 0;
    for (size_t i = 1; i < call->count; i++) {
        const size_t place = find(collection, call->arguments[i]);
        if (place < collection->count) {
            (void)take(collection, place);
            removed++;
        }
    }
    reply_put_integer(call->reply, removed);
}

static void hget(struct model_call *call)
{
    const struct model_collection *hash = collection_of(call, call->arguments[0]);
    const size_t place = find(hash, call->arguments[1]);
    if (place < hash->count) {
        reply_put_bytes(call->reply, hash->elements[place].value);
    } else {
        reply_put_null(call->reply);
    }
}

static void hgetall(struct model_call *call)
{
    const struct model_collection *hash = collection_of(call, call->arguments[0]);
    (void)reply_put_many(call->reply, VALUE_MAP, hash->count);
    for (size_t i = 0; i < hash->count; i++) {
        reply_put_bytes(call->reply, hash->elements[i].name);
        reply_put_bytes(call->reply, hash->elements[i].value);
    }
}

/* SMEMBERS, and LRANGE and ZRANGE of all elements. */
static void put_names(struct model_call *call)
{
    const enum reply_value_kind kind =
        strcmp(call->name, "smembers") == 0 ? VALUE_SET : VALUE_ARRAY;
    const struct model_collection *collection = collection_of(call, call->arguments[0]);
    (void)reply_put_many(call->reply, kind, collection->count);
    for (size_t i = 0; i < collection->count; i++) {
        reply_put_bytes(call->reply, collection->elements[i].name);
    }
}

/* ---- queues ---- */

static bool is_left(struct slice word)
{
    return slice_is_word(word, "left");
}

static void push(struct model_call *call)
{
    const bool is_at_left = strcmp(call->name, "lpush") == 0;
    struct model_collection *list = collection_of(call, call->arguments[0]);
    for (size_t i = 1; i < call->count; i++) {
        insert(list, is_at_left ? 0 : list->count,
               (struct model_element){.name = call->arguments[i]});
    }
    reply_put_integer(call->reply, (int64_t)list->count);
}

static void lmove(struct model_call *call)
{
    /* Make the target first, since that may move the source. */
    (void)collection_of(call, call->arguments[1]);
    struct model_collection *source = collection_of(call, call->arguments[0]);
    struct model_collection *target = collection_of(call, call->arguments[1]);
    if (source->count == 0) {
        reply_put_null(call->reply);
        return;
    }
    if (target->count > 0 && target->elements[0].value.size > 0) { /* Only fields have values. */
        reply_put_error(call->reply,
                        "WRONGTYPE Operation against a key holding the wrong kind of value");
        return;
    }
    const size_t from = is_left(call->arguments[2]) ? 0 : source->count - 1;
    const struct model_element moved = take(source, from);
    insert(target, is_left(call->arguments[3]) ? 0 : target->count, moved);
    reply_put_bytes(call->reply, moved.name);
}

/* Pops from the first key that has elements; the last argument is the timeout. */
static void pop(struct model_call *call)
{
    const bool is_at_left = strcmp(call->name, "brpop") != 0;
    const bool has_score = strcmp(call->name, "bzpopmin") == 0;
    for (size_t i = 0; i + 1 < call->count; i++) {
        struct model_collection *collection = collection_of(call, call->arguments[i]);
        if (collection->count > 0) {
            const struct model_element popped =
                take(collection, is_at_left ? 0 : collection->count - 1);
            (void)reply_put_many(call->reply, VALUE_ARRAY, has_score ? 3 : 2);
            reply_put_bytes(call->reply, collection->key);
            reply_put_bytes(call->reply, popped.name);
            if (has_score) {
                reply_put_double(call->reply, (double)popped.score);
            }
            return;
        }
    }
    reply_put_null_array(call->reply);
}

/* FUNCTION LOAD REPLACE with a library, which no key shows. */
static void fload(struct model_call *call)
{
    struct reader library = reader_of(call->arguments[2]);
    reply_put_bytes(call->reply, reader_sized(&library));
}

/* ACL SETUSER with valid arguments. No key shows its effect, either. */
static void succeed(struct model_call *call)
{
    reply_put_ok(call->reply);
}

/* ---- all commands ---- */

static const struct {
    const char *name;
    void (*execute)(struct model_call *call);
} commands[] = {
    {"blmove", lmove},        {"blpop", pop},         {"brpop", pop},
    {"bzpopmin", pop},        {"hdel", remove_names}, {"hget", hget},
    {"hgetall", hgetall},     {"hset", hset},         {"hpexpire", hpexpire},
    {"hsetex", hsetex},       {"lmove", lmove},       {"lpush", push},
    {"lrange", put_names},    {"rpush", push},        {"sadd", sadd},
    {"smembers", put_names},  {"srem", remove_names}, {"zadd", zadd},
    {"zrange", put_names},    {"zrem", remove_names}, {"function|load", fload},
    {"acl|setuser", succeed},
};

bool model_collections_call(struct model_collections *collections, const struct command *command,
                            struct slice *ret_value)
{
    struct reader reader = reader_of(command->arguments);
    struct model_call call = {
        .name = call_row(command->number)->name,
        .collections = collections,
        .database = command->database,
        .reply = &collections->reply,
    };
    while (reader.left > 0 && call.count < ARGUMENTS_MAX) {
        call.arguments[call.count++] = reader_sized(&reader);
    }
    buf_clear(call.reply);
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (strcmp(call.name, commands[i].name) == 0) {
            commands[i].execute(&call);
            *ret_value = buf_slice(call.reply);
            return true;
        }
    }
    return false;
}
