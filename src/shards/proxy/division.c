/*
 * Requests that need more than one reply: transactions, and requests for several shards. Such a
 * request has *parts*, each of which goes to one shard:
 *
 *     MGET a b c               a │ b │ c              each shard gets an MGET with its keys
 *     DBSIZE                   one for each shard
 *     MULTI, SET a, MSET b c   SET a │ b │ c          each shard gets a transaction with its parts
 *
 * The parts of a transaction all go to one shard, unless its keys are loose. The commands that a
 * connection executes itself, such as PUBLISH, have no part and run at this server.
 */
#include "shards/proxy/internal.h"
#include "shards/proxy/scope.h"

#include "base/memory.h"
#include "base/number.h"
#include "redis/state/resp/resp_client.h"
#include "store/values/scan_cursor.h"

#include <stdlib.h>

struct request_part {
    uint32_t record;
    uint32_t place; /* of its key among the arguments; 0: it is the whole request */
    size_t at;      /* of its reply in `values`. That is empty if an earlier part has it. */
    size_t size;
    uint8_t shard;
    bool is_done;
};

struct division {
    size_t index; /* of the request in the batch */
    struct buf parts;
    struct buf values;
    size_t shard_count;                /* when the parts were made */
    uint32_t reply_counts[SHARDS_MAX]; /* in this round */
    /* Only for a transaction: */
    bool is_transaction;
    struct buf guards; /* as KV.GUEST requests */
    unsigned guard_scope;
    struct buf failure; /* the reply of a shard that has not executed its parts, or may not have */
    bool has_succeeded; /* Another one has. */
};

static const char partial_text[] =
    "-UNKNOWN only some shards have confirmed the request, so it may "
    "have taken effect in part: ";

static struct resp_request arguments_at(struct relay *relay, size_t index)
{
    return pipeline_batch_arguments(batch_of(relay), record_at(relay, index), &relay->decoder);
}

/* Consecutive parts. */
struct parts {
    struct request_part *first;
    struct request_part *end;
};

static struct parts all_parts(const struct division *division)
{
    struct request_part *first = (struct request_part *)division->parts.data;
    return (struct parts){first,
                          first == NULL ? NULL : first + division->parts.size / sizeof *first};
}

/* Removes the parts of the next request from `rest`. Returns false at the end. */
static bool next_request(struct parts *rest, struct parts *ret_parts)
{
    ret_parts->first = rest->first;
    while (rest->first != rest->end && rest->first->record == ret_parts->first->record) {
        rest->first++;
    }
    ret_parts->end = rest->first;
    return ret_parts->first != ret_parts->end;
}

static bool is_pending(const struct request_part *part, unsigned shard)
{
    return !part->is_done && part->shard == shard;
}

static size_t count_pending(struct parts parts, unsigned shard)
{
    size_t count = 0;
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        count += is_pending(part, shard);
    }
    return count;
}

static struct slice value_of(const struct division *division, const struct request_part *part)
{
    return slice_of(part->size == 0 ? NULL : division->values.data + part->at, part->size);
}

static bool is_error(struct slice reply)
{
    return reply.size > 0 && reply.data[0] == '-';
}

static void set_value(struct division *division, struct request_part *part, struct slice value)
{
    part->at = division->values.size;
    part->size = value.size;
    part->is_done = true;
    buf_append_slice(&division->values, value);
}

/* ---- making the parts ---- */

static void add_part(struct division *division, size_t index, size_t place, unsigned shard)
{
    const struct request_part part = {
        .record = (uint32_t)index, .place = (uint32_t)place, .shard = (uint8_t)shard};
    buf_append(&division->parts, &part, sizeof part);
}

static void add_scan(struct relay *relay, struct division *division, size_t index)
{
    uint64_t cursor = 0;
    (void)redis_parse_number(arguments_at(relay, index).arguments[1], &cursor);
    add_part(division, index, 0, scan_cursor_shard(cursor));
    if (scan_cursor_shard(cursor) >= division->shard_count) {
        division_fail(division, slice_of_string("-ERR invalid cursor\r\n"));
    }
}

static void add_parts(struct relay *relay, struct division *division, size_t index, bool may_divide)
{
    const unsigned scope = relay_scope(relay, record_at(relay, index));
    if (may_divide && scope == SCOPE_KEYS) {
        const struct resp_request request = arguments_at(relay, index);
        const struct key_places places =
            redis_key_places(record_at(relay, index)->form.row, &request);
        for (size_t i = 0; i < key_places_count(&places); i++) {
            add_part(division, index, key_places_at(&places, i), 0);
        }
    } else if (may_divide && scope == SCOPE_ALL) {
        for (unsigned shard = 0; shard < division->shard_count; shard++) {
            add_part(division, index, 0, shard);
        }
    } else if (may_divide && scope == SCOPE_CURSOR) {
        add_scan(relay, division, index);
    } else {
        add_part(division, index, 0, 0);
    }
}

static void add_guards(const struct shards *shards, struct division *division,
                       struct slice commands, int64_t count)
{
    struct reader reader = reader_of(commands);
    for (int64_t i = 0; i < count; i++) {
        struct command guard;
        command_decode_checked(reader_sized(&reader), &guard);
        guest_order_put(&division->guards, GUEST_FENCE, guard.expected_revision, 2);
        request_add(&division->guards, slice_of(&guard.database, 1));
        request_add(&division->guards, guard.key);
        division->guard_scope = scope_of_slot(slot_of_key(shards, guard.database, guard.key));
    }
}

struct division *division_new(struct relay *relay, size_t index, struct slice guards)
{
    const struct shards *shards = relay->connection->front->shards;
    const struct redis_request *record = record_at(relay, index);
    struct division *division = memory_new(1, sizeof *division);
    division->index = index;
    division->shard_count = shards->directory->count;
    division->is_transaction = record->kind == REPLY_EXEC;
    division->guard_scope = SCOPE_ANY;
    if (!division->is_transaction) {
        add_parts(relay, division, index, true);
        return division;
    }
    add_guards(shards, division, guards, record->form.number);
    for (size_t i = 1; i <= record->queued_count; i++) {
        if (record[i].form.count > 0 || (record[i].is_relayed && record[i].kind == REPLY_LOCAL)) {
            add_parts(relay, division, index + i, record->scope == SCOPE_KEYS);
        }
    }
    if (division->parts.size == 0) {
        add_part(division, index, 0, 0); /* It only checks the guards, and has no request. */
    }
    return division;
}

void division_free(struct division *division)
{
    if (division != NULL) {
        buf_done(&division->parts);
        buf_done(&division->values);
        buf_done(&division->guards);
        buf_done(&division->failure);
        free(division);
    }
}

size_t division_memory(const struct division *division)
{
    return division == NULL
               ? 0
               : division->parts.capacity + division->values.capacity + division->guards.capacity;
}

/* ---- sending ---- */

/* Whether the parts are those of a request that a shard gets. */
static bool has_request(const struct division *division, struct parts parts)
{
    return !division->is_transaction || parts.first->record != division->index;
}

/* Returns the shard of a transaction's first key. */
static unsigned find_home(struct relay *relay, const struct division *division)
{
    unsigned scope = division->guard_scope;
    struct parts rest = all_parts(division);
    for (struct parts parts;
         !scope_is_slot(scope) && next_request(&rest, &parts) && has_request(division, parts);) {
        scope = relay_scope(relay, record_at(relay, parts.first->record));
    }
    return scope_shard(relay->connection->front->shards, scope_is_slot(scope) ? scope : SCOPE_ANY);
}

/* Chooses the shards of the unfinished parts, and returns them as bits. */
static unsigned choose_shards(struct relay *relay, struct division *division)
{
    const struct shards *shards = relay->connection->front->shards;
    const bool is_loose = record_at(relay, division->index)->scope == SCOPE_KEYS;
    const unsigned home = division->is_transaction ? find_home(relay, division) : 0;
    unsigned chosen = 0;
    struct parts rest = all_parts(division);
    for (struct parts parts; next_request(&rest, &parts);) {
        const bool has_keys = parts.first->place != 0;
        const struct resp_request request =
            has_keys ? arguments_at(relay, parts.first->record) : (struct resp_request){0};
        for (struct request_part *part = parts.first; part != parts.end; part++) {
            if (part->is_done) {
                continue;
            }
            if (has_keys) {
                part->shard =
                    shards->directory
                        ->owners[pins_slot(&shards->pins, request.arguments[part->place])];
            } else if (division->is_transaction) {
                const unsigned scope =
                    is_loose ? relay_scope(relay, record_at(relay, part->record)) : SCOPE_ANY;
                part->shard = (uint8_t)(scope_is_slot(scope) ? scope_shard(shards, scope) : home);
            }
            chosen |= 1U << part->shard;
        }
    }
    return chosen;
}

static void send_keys(struct tunnel *tunnel, struct parts parts, size_t count)
{
    const struct redis_request *record = record_at(tunnel->relay, parts.first->record);
    const struct resp_request request = arguments_at(tunnel->relay, parts.first->record);
    const size_t step = (size_t)command_row_fixed_keys(record->form.row).step;
    struct buf *out = relay_add(tunnel, record);
    request_begin(out, 1 + count * step);
    request_add(out, request.arguments[0]);
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        for (size_t i = 0; is_pending(part, tunnel->shard) && i < step; i++) {
            request_add(out, request.arguments[part->place + i]);
        }
    }
}

static void send_to(struct tunnel *tunnel, struct division *division)
{
    const struct redis_request *exec = record_at(tunnel->relay, division->index);
    const uint32_t count_before = tunnel->expected_count - tunnel->reply_count;
    if (division->is_transaction) {
        struct buf *out = relay_add(tunnel, exec);
        if (tunnel->has_watch && (division->guards.size == 0 || tunnel->id == 0)) {
            guest_order_put(out, GUEST_UNWATCH, 0, 0);
        }
        tunnel->has_watch = false;
        buf_append_slice(out, buf_slice(&division->guards));
        request_put(out, WORDS("MULTI"));
    }
    struct parts rest = all_parts(division);
    for (struct parts parts; next_request(&rest, &parts) && has_request(division, parts);) {
        const size_t count = count_pending(parts, tunnel->shard);
        if (count > 0 && parts.first->place != 0) {
            send_keys(tunnel, parts, count);
        } else if (count > 0) {
            relay_add_whole(tunnel, record_at(tunnel->relay, parts.first->record));
        }
    }
    if (division->is_transaction) {
        request_put(tunnel_add(tunnel, tunnel->context, true), WORDS("EXEC"));
    }
    division->reply_counts[tunnel->shard] =
        tunnel->expected_count - tunnel->reply_count - count_before;
}

uint16_t division_send(struct relay *relay, struct division *division)
{
    const unsigned chosen = choose_shards(relay, division);
    for (unsigned rest = chosen; rest != 0; rest &= rest - 1) {
        send_to(tunnel_to(relay, (unsigned)__builtin_ctz(rest)), division);
    }
    return (uint16_t)chosen;
}

/* ---- one shard's replies ---- */

/* Gives a request's pending parts the shard's reply to it. */
static void distribute(struct relay *relay, struct division *division, struct parts parts,
                       unsigned shard, struct slice reply)
{
    uint64_t count = 0;
    const bool has_elements =
        parts.first->place != 0 && !is_error(reply) &&
        scope_merge(record_at(relay, parts.first->record)->form.row) == MERGE_VALUES;
    struct slice rest = has_elements ? resp_elements(reply, &count) : reply;
    for (struct request_part *part = parts.first; part != parts.end; part++) {
        if (is_pending(part, shard)) {
            set_value(division, part, resp_take_value(&rest));
        }
    }
}

static void note_failure(struct division *division, struct slice reply, struct slice first_error)
{
    const struct slice unknown = slice_of_string("-UNKNOWN");
    if (slice_has_prefix(buf_slice(&division->failure), unknown)) {
        return;
    }
    buf_clear(&division->failure);
    if (!slice_has_prefix(reply, slice_of_string("-EXECABORT")) || first_error.data == reply.data) {
        buf_append_slice(&division->failure, reply);
    } else if (slice_has_prefix(first_error, unknown)) {
        buf_append_slice(&division->failure, first_error);
    } else {
        transaction_put_aborted(first_error,
                                &(struct resp_writer){.out = &division->failure, .version = 2});
    }
}

static void take_executed(struct relay *relay, struct division *division, unsigned shard,
                          struct slice reply, struct slice first_error)
{
    uint64_t count;
    struct slice elements = resp_elements(reply, &count);
    if (count > 0 || slice_equal_string(reply, "*0\r\n")) {
        division->has_succeeded = true;
    } else {
        note_failure(division, reply, first_error);
    }
    struct parts rest = all_parts(division);
    for (struct parts parts; next_request(&rest, &parts);) {
        if (count_pending(parts, shard) > 0) {
            distribute(relay, division, parts, shard, resp_take_value(&elements));
        }
    }
}

bool division_take(struct relay *relay, struct division *division, struct tunnel *tunnel)
{
    if (tunnel_ready_count(tunnel) < division->reply_counts[tunnel->shard]) {
        return false;
    }
    struct slice reply = {0};
    struct slice first_error = {0};
    bool is_moved = false;
    bool is_unknown = false;
    for (uint32_t i = 0; i < division->reply_counts[tunnel->shard]; i++) {
        reply = tunnel_take_reply(tunnel);
        if (is_error(reply)) {
            is_moved |= tunnel_is_moved(tunnel, reply);
            is_unknown |= slice_has_prefix(reply, slice_of_string("-UNKNOWN"));
            first_error = first_error.size == 0 ? reply : first_error;
        }
    }
    if (is_moved && !is_unknown) {
        return true;
    }
    if (division->is_transaction) {
        take_executed(relay, division, tunnel->shard, reply, first_error);
    } else {
        distribute(relay, division, all_parts(division), tunnel->shard, reply);
    }
    return true;
}

bool division_is_done(struct relay *relay, struct division *division)
{
    const size_t shard_count = relay->connection->front->shards->directory->count;
    if (record_at(relay, division->index)->scope == SCOPE_ALL &&
        shard_count != division->shard_count) {
        /* A shard may have split before it replied. Its reply has come after the new directory. */
        division->shard_count = shard_count;
        buf_clear(&division->parts);
        buf_clear(&division->values);
        add_parts(relay, division, division->index, true);
    }
    const struct parts parts = all_parts(division);
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        if (!part->is_done) {
            return false;
        }
    }
    return true;
}

void division_fail(struct division *division, struct slice error)
{
    const struct parts parts = all_parts(division);
    for (struct request_part *part = parts.first; part != parts.end; part++) {
        if (!part->is_done) {
            set_value(division, part, error);
        }
    }
    if (division->is_transaction) {
        note_failure(division, error, error);
    }
}

/* ---- merging ---- */

static void put_partial(struct slice error, struct buf *out)
{
    buf_print(out, "%s", partial_text);
    buf_append_slice(out, slice_after(error, 1));
}

/* Appends an error and returns true if a part has failed. */
static bool merge_errors(const struct division *division, struct parts parts, bool may_write,
                         struct buf *out)
{
    struct slice error = {0};
    bool may_have_effect = false;
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        const struct slice value = value_of(division, part);
        const bool is_unknown = slice_has_prefix(value, slice_of_string("-UNKNOWN"));
        error = is_error(value) && (error.size == 0 || is_unknown) ? value : error;
        may_have_effect |= value.size > 0 && !is_error(value);
    }
    if (error.size > 0 && may_write && may_have_effect) {
        put_partial(error, out);
    } else {
        buf_append_slice(out, error);
    }
    return error.size > 0;
}

static void merge_sum(const struct division *division, struct parts parts,
                      const struct resp_writer *writer)
{
    int64_t sum = 0;
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        struct response number = {0};
        (void)response_decode(&(struct slice){value_of(division, part).data, part->size}, &number);
        sum += number.number;
    }
    resp_integer(writer, sum);
}

static void merge_arrays(const struct division *division, struct parts parts,
                         const struct resp_writer *writer)
{
    uint64_t sum = 0;
    uint64_t count;
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        (void)resp_elements(value_of(division, part), &count);
        sum += count;
    }
    resp_array(writer, sum);
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        buf_append_slice(writer->out, resp_elements(value_of(division, part), &count));
    }
}

/* Returns one of the keys, or the null of an empty cluster. */
static struct slice choose_key(const struct division *division, struct parts parts,
                               struct prng *chance)
{
    struct slice chosen = value_of(division, parts.first);
    uint64_t count = 0;
    for (const struct request_part *part = parts.first; part != parts.end; part++) {
        const struct slice value = value_of(division, part);
        if (value.size > 1 && value.data[0] == '$' && value.data[1] != '-' &&
            prng_next(chance) % ++count == 0) {
            chosen = value;
        }
    }
    return chosen;
}

/* Returns OK if any shard has killed a script, or else the error of one that is running a script.
 */
static struct slice choose_kill(const struct division *division, struct parts parts)
{
    struct slice chosen = value_of(division, parts.first);
    for (const struct request_part *part = parts.first; part != parts.end && is_error(chosen);
         part++) {
        if (!slice_has_prefix(value_of(division, part), slice_of_string("-NOTBUSY"))) {
            chosen = value_of(division, part);
        }
    }
    return chosen;
}

/* The end of one shard's scan is the beginning of the next one's. New shards come last. */
static void merge_scan(struct slice reply, unsigned next_shard, const struct shards *shards,
                       const struct resp_writer *writer)
{
    uint64_t count;
    struct slice rest = resp_elements(reply, &count);
    if (slice_equal_string(resp_take_value(&rest), "$1\r\n0\r\n") &&
        next_shard < shards->directory->count) {
        resp_array(writer, count);
        put_number_string(writer, scan_cursor_first_of(next_shard));
        buf_append_slice(writer->out, rest);
    } else {
        buf_append_slice(writer->out, reply);
    }
}

static void merge(const struct relay *relay, const struct division *division, struct parts parts,
                  struct buf *out)
{
    struct front *front = relay->connection->front;
    const struct redis_request *record = record_at(relay, parts.first->record);
    const struct resp_writer writer = {.out = out, .version = record->version};
    const bool is_divided = parts.first->place != 0 || !division->is_transaction;
    const enum merge kind = is_divided ? scope_merge(record->form.row) : MERGE_NONE;
    if (kind != MERGE_NONE && kind != MERGE_KILL &&
        merge_errors(division, parts, redis_may_write(record->form.row), out)) {
        return;
    }
    switch (kind) {
    case MERGE_NONE:
    case MERGE_OK:
        buf_append_slice(out, value_of(division, parts.first));
        break;
    case MERGE_SUM:
        merge_sum(division, parts, &writer);
        break;
    case MERGE_VALUES:
        resp_array(&writer, (size_t)(parts.end - parts.first));
        for (const struct request_part *part = parts.first; part != parts.end; part++) {
            buf_append_slice(out, value_of(division, part));
        }
        break;
    case MERGE_ARRAYS:
        merge_arrays(division, parts, &writer);
        break;
    case MERGE_RANDOM:
        buf_append_slice(out, choose_key(division, parts, &front->chance));
        break;
    case MERGE_KILL:
        buf_append_slice(out, choose_kill(division, parts));
        break;
    case MERGE_SCAN:
        merge_scan(value_of(division, parts.first), parts.first->shard + 1U, front->shards,
                   &writer);
        break;
    }
}

void division_finish(struct relay *relay, struct division *division, struct buf *out)
{
    if (!division->is_transaction) {
        merge(relay, division, all_parts(division), out);
        return;
    }
    if (division->failure.size > 0 && division->has_succeeded) {
        put_partial(buf_slice(&division->failure), out);
        return;
    }
    buf_append_slice(out, buf_slice(&division->failure));
    struct parts rest = all_parts(division);
    for (struct parts parts; division->failure.size == 0 && next_request(&rest, &parts) &&
                             has_request(division, parts);) {
        merge(relay, division, parts, out);
        pipeline_batch_answer(batch_of(relay), parts.first->record, buf_slice(out));
        buf_clear(out);
    }
    struct redis_request *exec = record_at(relay, division->index);
    exec->form = (struct reply_form){.row = exec->form.row};
    exec->traits = 0;
}
