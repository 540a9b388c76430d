#include "sim/model/model.h"

#include "base/arena.h"
#include "base/limits.h"
#include "base/memory.h"
#include "sim/model/model_parts.h"
#include "store/encoding/command_iterator.h"

#include <stdio.h>
#include <stdlib.h>

struct key_history {
    uint8_t database;
    struct slice key;
    struct version *versions; /* sorted by index */
    size_t count;
    size_t capacity;
};

struct model {
    struct key_history *keys; /* sorted by database and key */
    size_t key_count;
    size_t key_capacity;
    struct model_sessions sessions;
    model_call_fn *on_call;
    void *context;
    struct model_uploads uploads;
    struct model_cache cache;
    uint64_t time_ms;              /* cluster time: the highest time of any entry so far */
    struct model_expired *expired; /* the keys that expired with the newest entry */
    size_t expired_count;
    size_t expired_capacity;
    struct arena made;  /* values that the model has computed; all others point into log entries */
    struct buf replies; /* the replies of the newest batch */
    /* batches that are applied with the next entry, and the entry of the last one; 0: none */
    struct slice series[SERIES_COUNT_MAX];
    size_t series_count;
    uint64_t series_index;
};

struct model *model_new(model_call_fn *on_call, void *context)
{
    struct model *model = memory_new(1, sizeof *model);
    model->on_call = on_call;
    model->context = context;
    return model;
}

void model_free(struct model *model)
{
    for (size_t i = 0; i < model->key_count; i++) {
        free(model->keys[i].versions);
    }
    model_sessions_done(&model->sessions);
    model_uploads_done(&model->uploads);
    free(model->keys);
    arena_done(&model->made);
    free(model->expired);
    buf_done(&model->replies);
    free(model);
}

/* ---- keys ---- */

static int compare_key(const struct key_history *history, uint8_t database, struct slice key)
{
    return history->database != database ? history->database - database
                                         : slice_compare(history->key, key);
}

/* Returns the position of the first key that is not less than `key`. */
static size_t key_place(const struct model *model, uint8_t database, struct slice key)
{
    size_t low = 0;
    size_t high = model->key_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (compare_key(&model->keys[middle], database, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct key_history *key_find(const struct model *model, uint8_t database, struct slice key)
{
    size_t place = key_place(model, database, key);
    bool found = place < model->key_count && compare_key(&model->keys[place], database, key) == 0;
    return found ? &model->keys[place] : NULL;
}

static struct key_history *key_make(struct model *model, uint8_t database, struct slice key)
{
    struct key_history *known = key_find(model, database, key);
    if (known != NULL) {
        return known;
    }
    size_t place = key_place(model, database, key);
    model->keys =
        memory_make_room(model->keys, model->key_count, &model->key_capacity, sizeof *model->keys);
    memmove(model->keys + place + 1, model->keys + place,
            (model->key_count - place) * sizeof *model->keys);
    model->key_count++;
    model->keys[place] = (struct key_history){.database = database, .key = key};
    return &model->keys[place];
}

static const struct version *newest(const struct key_history *history)
{
    return history == NULL || history->count == 0 ? NULL : &history->versions[history->count - 1];
}

/* Adds a version of a key. Only the state after a whole entry matters, so a second version in the
 * same entry replaces the first one. */
static void add_version(struct key_history *history, const struct version *version)
{
    struct version *before = history->count == 0 ? NULL : history->versions + history->count - 1;
    CHECK(before == NULL || before->index <= version->index);
    if (before != NULL && before->index == version->index) {
        *before = *version;
        return;
    }
    history->versions = memory_make_room(history->versions, history->count, &history->capacity,
                                         sizeof *history->versions);
    history->versions[history->count++] = *version;
}

static void remove_key(struct key_history *history, uint64_t index, bool expired)
{
    const struct version gone = {.index = index, .expired = expired, .expires_ms = MODEL_NEVER};
    add_version(history, &gone);
}

/* Advances cluster time and removes the keys that have expired. */
static void advance(struct model *model, uint64_t index, uint64_t time_ms)
{
    model->time_ms = time_ms > model->time_ms ? time_ms : model->time_ms;
    model->expired_count = 0;
    model_uploads_advance(&model->uploads, model->time_ms);
    for (size_t i = 0; i < model->key_count; i++) {
        struct key_history *history = &model->keys[i];
        const struct version *version = newest(history);
        if (version->present && version->expires_ms <= model->time_ms) {
            model->expired = memory_make_room(model->expired, model->expired_count,
                                              &model->expired_capacity, sizeof *model->expired);
            model->expired[model->expired_count++] =
                (struct model_expired){.key = history->key, .before = *version};
            remove_key(history, index, true);
        }
    }
}

size_t model_expired(const struct model *model, const struct model_expired **ret_expired)
{
    *ret_expired = model->expired;
    return model->expired_count;
}

const struct version *model_at(const struct model *model, uint8_t database, struct slice key,
                               uint64_t index, uint64_t *ret_until)
{
    const struct key_history *history = key_find(model, database, key);
    *ret_until = UINT64_MAX;
    if (history == NULL) {
        return NULL;
    }
    size_t low = 0; /* the number of versions up to `index` */
    size_t high = history->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (history->versions[middle].index <= index) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low < history->count) {
        *ret_until = history->versions[low].index - 1;
    }
    return low == 0 ? NULL : &history->versions[low - 1];
}

/* ---- commands ---- */

static bool in_range(const struct command *command, struct slice key)
{
    return slice_compare(key, command->key) >= 0 &&
           (command->end.size == 0 || slice_compare(key, command->end) < 0) &&
           slice_has_prefix(key, command->prefix);
}

static struct model_reply delete_range(struct model *model, uint64_t index,
                                       const struct command *command)
{
    struct model_reply reply = {.revision = index};
    for (size_t i = 0; i < model->key_count; i++) {
        struct key_history *history = &model->keys[i];
        if (newest(history)->present && history->database == command->database &&
            in_range(command, history->key)) {
            remove_key(history, index, false);
            reply.count++;
        }
    }
    return reply;
}

/* Returns the present version of the command's key, or NULL if it does not exist. */
static const struct version *present(const struct model *model, const struct command *command)
{
    const struct version *version = newest(key_find(model, command->database, command->key));
    return version != NULL && version->present ? version : NULL;
}

static bool holds(const struct command *command, const struct version *version,
                  struct model_reply *reply)
{
    uint64_t revision = version == NULL ? 0 : version->index;
    if ((command->has_expected && command->expected_revision != revision) ||
        ((command->options & OPTION_ABSENT) != 0 && version != NULL) ||
        ((command->options & OPTION_PRESENT) != 0 && version == NULL)) {
        *reply = (struct model_reply){.status = KV_ERR_CONDITION, .revision = revision};
        return false;
    }
    return true;
}

static uint64_t expiry_of(const struct model *model, const struct expiry *expiry,
                          const struct version *version)
{
    switch (expiry->kind) {
    case EXPIRY_AFTER:
        return model->time_ms + (uint64_t)expiry->ms;
    case EXPIRY_AT:
        return (uint64_t)expiry->ms;
    case EXPIRY_KEEP:
        return version == NULL ? MODEL_NEVER : version->expires_ms;
    default:
        return MODEL_NEVER;
    }
}

/* Stores a value. If it has already expired, deletes the key instead. */
static void write_value(struct model *model, const struct command *command,
                        const struct version *version)
{
    if (version->expires_ms > model->time_ms) {
        add_version(key_make(model, command->database, command->key), version);
    } else if (present(model, command) != NULL) {
        remove_key(key_find(model, command->database, command->key), version->index, false);
    }
}

static struct model_reply put(struct model *model, uint64_t index, const struct command *command)
{
    const struct version *version = present(model, command);
    struct model_reply reply = {.revision = index};
    if (!holds(command, version, &reply)) {
        return reply;
    }
    const struct version written = {
        .index = index,
        .present = true,
        .value = command->value,
        .expires_ms = expiry_of(model, &command->expiry, version),
    };
    write_value(model, command, &written);
    return reply;
}

static struct model_reply delete_key(struct model *model, uint64_t index,
                                     const struct command *command)
{
    const struct version *version = present(model, command);
    struct model_reply reply = {.revision = index};
    if (!holds(command, version, &reply)) {
        return reply;
    }
    if (version == NULL) {
        reply.status = KV_ERR_NOT_FOUND;
        return reply;
    }
    remove_key(key_find(model, command->database, command->key), index, false);
    reply.count = 1;
    return reply;
}

static struct model_reply expire(struct model *model, uint64_t index, const struct command *command)
{
    const struct version *version = present(model, command);
    if (version == NULL) {
        return (struct model_reply){.status = KV_ERR_NOT_FOUND, .revision = index};
    }
    struct version written = *version;
    written.index = index;
    written.expires_ms = expiry_of(model, &command->expiry, version);
    if (written.expires_ms == MODEL_NEVER && version->expires_ms == MODEL_NEVER) {
        return (struct model_reply){.revision = index};
    }
    const bool returns = (command->options & OPTION_RETURN) != 0;
    const struct slice before = returns ? version->value : slice_of(NULL, 0);
    write_value(model, command, &written);
    return (struct model_reply){.revision = index, .count = 1, .data = before};
}

/* ---- writes that change a value and keep its expiry ---- */

static void make_value(struct model *model, uint64_t index, const struct command *command,
                       struct slice front, struct slice back)
{
    const struct version *version = present(model, command);
    uint8_t *value = arena_new(&model->made, 1, front.size + back.size + 1);
    memcpy(value, front.size == 0 ? (const void *)"" : front.data, front.size);
    memcpy(value + front.size, back.size == 0 ? (const void *)"" : back.data, back.size);
    const struct version written = {
        .index = index,
        .present = true,
        .value = slice_of(value, front.size + back.size),
        .expires_ms = version == NULL ? MODEL_NEVER : version->expires_ms,
    };
    write_value(model, command, &written);
}

static bool parse_integer(struct slice text, int64_t *ret_value)
{
    char digits[24];
    char again[24];
    if (text.size == 0 || text.size >= sizeof digits) {
        return false;
    }
    memcpy(digits, text.data, text.size);
    digits[text.size] = '\0';
    *ret_value = strtoll(digits, NULL, 10);
    (void)snprintf(again, sizeof again, "%lld", (long long)*ret_value);
    return strcmp(digits, again) == 0; /* Accept only the usual notation, within the range. */
}

static struct model_reply add(struct model *model, uint64_t index, const struct command *command)
{
    const struct version *version = present(model, command);
    int64_t value = 0;
    if (version != NULL && !parse_integer(version->value, &value)) {
        return (struct model_reply){.status = KV_ERR_NOT_INTEGER};
    }
    bool above = command->number > 0 && value > INT64_MAX - command->number;
    bool below = command->number < 0 && value < INT64_MIN - command->number;
    if (above || below) {
        return (struct model_reply){.status = KV_ERR_OVERFLOW};
    }
    char text[24];
    value += command->number;
    (void)snprintf(text, sizeof text, "%lld", (long long)value);
    make_value(model, index, command, slice_of_string(text), slice_of(NULL, 0));
    return (struct model_reply){.revision = index, .count = (uint64_t)value};
}

static struct model_reply append(struct model *model, uint64_t index, const struct command *command)
{
    const struct version *version = present(model, command);
    struct slice before = version == NULL ? slice_of(NULL, 0) : version->value;
    if (before.size + command->value.size > VALUE_SIZE_MAX) {
        return (struct model_reply){.status = KV_ERR_VALUE_TOO_LARGE};
    }
    make_value(model, index, command, before, command->value);
    return (struct model_reply){.revision = index, .count = before.size + command->value.size};
}

/* A SET_RANGE behind the end of the value; zeros fill the gap. */
static struct model_reply set_range(struct model *model, uint64_t index,
                                    const struct command *command)
{
    const struct version *version = present(model, command);
    const struct slice before = version == NULL ? slice_of(NULL, 0) : version->value;
    CHECK((uint64_t)command->number >= before.size);
    struct buf front = {0};
    buf_append_slice(&front, before);
    const size_t gap = (size_t)command->number - before.size;
    memset(buf_extend(&front, gap), 0, gap);
    make_value(model, index, command, buf_slice(&front), command->value);
    buf_done(&front);
    return (struct model_reply){
        .revision = index,
        .count = (uint64_t)command->number + command->value.size,
    };
}

static struct model_reply call(struct model *model, uint64_t index, const struct command *command)
{
    struct model_reply reply = {.revision = index};
    struct slice evicted = {0};
    if (!model_cache_call(&model->cache, model, index, command, &reply.data, &evicted) &&
        !model->on_call(model->context, model->time_ms, command, &reply.data)) {
        return (struct model_reply){.status = KV_ERR_COMMAND_UNKNOWN};
    }
    if (evicted.size > 0) {
        remove_key(key_find(model, command->database, evicted), index, false);
    }
    return reply;
}

static struct model_reply apply_write(struct model *model, uint64_t index,
                                      const struct command *command)
{
    switch (command->operation) {
    case OPERATION_PUT:
        return put(model, index, command);
    case OPERATION_DELETE:
        return delete_key(model, index, command);
    case OPERATION_DELETE_RANGE:
        return delete_range(model, index, command);
    case OPERATION_EXPIRE:
        return expire(model, index, command);
    case OPERATION_ADD:
        return add(model, index, command);
    case OPERATION_APPEND:
        return append(model, index, command);
    case OPERATION_SET_RANGE:
        return set_range(model, index, command);
    case OPERATION_PURGE:
        return (struct model_reply){.revision = index, .count = model->expired_count};
    case OPERATION_CALL:
    case OPERATION_READ_CALL:
        return call(model, index, command);
    default:
        return (struct model_reply){.status = KV_ERR_COMMAND_UNKNOWN};
    }
}

const struct model_uploads *model_uploads_of(const struct model *model)
{
    return &model->uploads;
}

/* ---- batches ---- */

static struct model_reply get(const struct model *model, uint64_t index,
                              const struct command *command)
{
    const struct version *version = present(model, command);
    if (version == NULL) {
        return (struct model_reply){.status = KV_ERR_NOT_FOUND, .revision = index};
    }
    return (struct model_reply){.revision = version->index, .data = version->value};
}

static struct model_reply guard(const struct model *model, const struct command *command)
{
    const struct version *version = present(model, command);
    struct model_reply reply = {.revision = version == NULL ? 0 : version->index};
    (void)holds(command, version, &reply);
    return reply;
}

/* In a session, the reply to a batch is only the number of its commands. */
static struct model_reply batch(struct model *model, uint64_t index, const struct command *batch)
{
    struct model_reply all = {.revision = index};
    struct command_iterator commands = command_iterator_of_batch(batch->commands);
    int64_t skipped = 0;
    buf_clear(&model->replies);
    for (struct slice encoded; command_next_encoded(&commands, &encoded); all.count++) {
        struct command command;
        struct model_reply one = {.status = KV_ERR_CONDITION};
        CHECK(command_decode(encoded, &command) == 0);
        if (skipped > 0) {
            skipped--;
        } else if (command.operation == OPERATION_GUARD) {
            one = guard(model, &command);
            skipped = one.status == 0 ? 0 : command.number;
        } else if (!model_uploads_answer(&model->uploads, index, &command, &one)) {
            one = command.operation == OPERATION_GET ? get(model, index, &command)
                                                     : apply_write(model, index, &command);
        }
        const struct reply reply = {
            .status = one.status,
            .revision = one.revision,
            .count = one.count,
            .data = one.data,
        };
        struct buf bytes = {0};
        reply_encode(&reply, &bytes);
        buf_put_sized(&model->replies, buf_slice(&bytes));
        buf_done(&bytes);
    }
    if (batch->session == 0 && batch->budget.replies != REPLIES_DISCARDED) {
        all.data = buf_slice(&model->replies);
    }
    return all;
}

/* Applies a batch of a series, whose batches take effect together. */
static struct model_reply series(struct model *model, uint64_t index, const struct command *command)
{
    const bool is_first = (command->options & OPTION_CONTINUES) == 0;
    if (is_first != (model->series_index == 0)) {
        return (struct model_reply){.status = KV_ERR_INVALID};
    }
    if ((command->options & OPTION_CONTINUED) != 0) {
        CHECK(model->series_count < SERIES_COUNT_MAX);
        model->series[model->series_count++] = command->commands;
        model->series_index = index;
        return (struct model_reply){.revision = index};
    }
    for (size_t i = 0; i < model->series_count; i++) {
        const struct command earlier = {.commands = model->series[i]};
        (void)batch(model, index, &earlier);
    }
    return batch(model, index, command);
}

static struct model_reply apply_any(struct model *model, uint64_t index,
                                    const struct command *command)
{
    if (command->operation != OPERATION_BATCH) {
        return apply_write(model, index, command);
    }
    return (command->options & OPTIONS_OF_SERIES) != 0 ? series(model, index, command)
                                                       : batch(model, index, command);
}

static struct model_reply apply_in_session(struct model *model, uint64_t index,
                                           const struct command *command)
{
    struct model_session *session = model_session_find(&model->sessions, command->session);
    struct model_reply reply = {.status = KV_ERR_SESSION_UNKNOWN};
    if (session == NULL || model_session_knows(session, command, &reply)) {
        return reply;
    }
    reply = apply_any(model, index, command);
    model_session_keep(session, command->sequence, &reply);
    return reply;
}

static struct model_reply open_session(struct model *model, uint64_t id)
{
    if (model_session_find(&model->sessions, id) != NULL) {
        return (struct model_reply){.status = KV_ERR_BUSY};
    }
    model_session_open(&model->sessions, id);
    return (struct model_reply){.revision = id};
}

static struct model_reply close_session(struct model *model, uint64_t id)
{
    struct model_session *session = model_session_find(&model->sessions, id);
    if (session == NULL) {
        return (struct model_reply){.status = KV_ERR_SESSION_UNKNOWN};
    }
    session->open = false;
    return (struct model_reply){0};
}

static struct model_reply apply_command(struct model *model, uint64_t index, struct slice bytes)
{
    struct command command;
    struct model_reply reply = {.status = command_decode(bytes, &command)};
    if (reply.status != 0 || model_uploads_answer(&model->uploads, index, &command, &reply)) {
        return reply;
    }
    switch (command.operation) {
    case OPERATION_OPEN_SESSION:
        return open_session(model, command.number != 0 ? (uint64_t)command.number : index);
    case OPERATION_CLOSE_SESSION:
        return close_session(model, command.session);
    default:
        return command.session == 0 ? apply_any(model, index, &command)
                                    : apply_in_session(model, index, &command);
    }
}

void model_apply(struct model *model, uint64_t index, uint64_t time_ms, struct slice bytes,
                 struct model_reply *ret_reply)
{
    advance(model, index, time_ms);
    *ret_reply = bytes.size > 0 ? apply_command(model, index, bytes) : (struct model_reply){0};
    if (model->series_index != index) { /* The entry has ended the series, if there was one. */
        model->series_index = 0;
        model->series_count = 0;
    }
}
