#include "sim/types/collection_requests.h"

#include "base/assert.h"
#include "base/memory.h"
#include "sim/checks/reference_log.h"
#include "sim/redis/pipeline.h"
#include "sim/redis/replies.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    NAMES = 24,            /* fields and members that the clients use */
    SHORT_VALUE_MAX = 200, /* Together, they are more than a small collection holds. */
    COMMANDS_MAX = 4,
    SHORT_MS = 300,
    LONG_MS = 5000,
    WAITED_US = 500 * 1000, /* A request that takes longer has probably waited. */
    TICK_US = 1000,         /* by which a server's milliseconds may be wrong */
    ON_WAY_US = 300 * 1000, /* from the arrival of a command at the leader until it is logged */
    TIMEOUT_SIZE = 64,
    NUMBER_DIGITS = 9, /* of a request's number, behind the milliseconds of a timeout */
};

static const char *const queues[QUEUES] = {"queue-a", "queue-b", "queue-scores"};
static const char mark[] = "mark:";
static const char marks[] = "marks";

static bool has_scores(size_t queue)
{
    return queue == QUEUES - 1;
}

void collection_requests_done(struct collection_requests *requests)
{
    for (size_t i = 0; i < requests->count; i++) {
        buf_done(&requests->all[i]->bytes);
        buf_done(&requests->all[i]->expected);
    }
    free(requests->all);
}

/* ---- making requests ---- */

/* Appends a command. Its words are separated by blanks. */
__attribute__((format(printf, 2, 3))) static void add(struct collection_request *request,
                                                      const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    CHECK(size > 0 && (size_t)size < sizeof text);
    struct buf words = {0};
    redis_put_words(&words, "%s", text);
    redis_request_encode(buf_slice(&words), &request->bytes);
    buf_done(&words);
    request->reply_count++;
}

static void add_push(struct simulation *simulation, struct collection_request *request)
{
    const char *queue = queues[request->queue];
    const uint64_t number = request->number;
    request->pushed = 1;
    if (has_scores(request->queue)) {
        add(request, "ZADD %s %" PRIu64 " %" PRIu64, queue, simulation_draw(simulation, 1, 3),
            number);
    } else if (simulation_chance(simulation, 25)) {
        request->pushed = 2;
        add(request, "RPUSH %s %" PRIu64 " %" PRIu64 ":b", queue, number, number);
    } else {
        add(request, "%s %s %" PRIu64, simulation_chance(simulation, 70) ? "RPUSH" : "LPUSH", queue,
            number);
    }
}

static void draw_timeout(struct simulation *simulation, struct collection_request *request)
{
    const uint64_t drawn = simulation_draw(simulation, 0, 99);
    if (drawn < 60) {
        request->timeout_ms = simulation_draw(simulation, 1, drawn < 20 ? SHORT_MS : LONG_MS);
    }
}

/* The timeout also tells the number of the request, since the log may have only one of its keys. */
static void put_timeout(const struct collection_request *request, char text[TIMEOUT_SIZE])
{
    if (request->timeout_ms == 0) {
        (void)snprintf(text, TIMEOUT_SIZE, "0e%" PRIu64, request->number);
    } else {
        (void)snprintf(text, TIMEOUT_SIZE, "%" PRIu64 ".%03" PRIu64 "%0*" PRIu64,
                       request->timeout_ms / 1000, request->timeout_ms % 1000, NUMBER_DIGITS,
                       request->number);
    }
}

static void add_wait(const struct collection_requests *requests, struct collection_request *request)
{
    struct simulation *simulation = requests->simulation;
    const char *queue = queues[request->queue];
    char timeout[TIMEOUT_SIZE];
    draw_timeout(simulation, request);
    put_timeout(request, timeout);
    const uint64_t drawn = simulation_draw(simulation, 0, 2);
    if (has_scores(request->queue)) {
        add(request, "BZPOPMIN %s %s%" PRIu64 " %s", queue, mark, request->number, timeout);
    } else if (drawn == 0 && requests->has_marks && simulation_chance(simulation, 30)) {
        add(request, "BLMOVE %s %s LEFT RIGHT %s", queue, marks, timeout);
    } else if (drawn == 0) {
        add(request, "BLMOVE %s %s%" PRIu64 " LEFT RIGHT %s", queue, mark, request->number,
            timeout);
    } else {
        add(request, "%s %s %s%" PRIu64 " %s", drawn == 1 ? "BLPOP" : "BRPOP", queue, mark,
            request->number, timeout);
    }
}

static void add_any(struct simulation *simulation, struct collection_request *request)
{
    char value[SHORT_VALUE_MAX + 1];
    const size_t size = simulation_draw(simulation, 1, SHORT_VALUE_MAX);
    memset(value, 'a' + (int)(request->number % 26), size);
    value[size] = '\0';
    const unsigned name = (unsigned)simulation_draw(simulation, 0, NAMES - 1);
    const unsigned other = (unsigned)simulation_draw(simulation, 0, NAMES - 1);
    switch (simulation_draw(simulation, 0, 19)) {
    case 0:
    case 1:
    case 2:
        add(request, "HSET hash f%u %s", name, value);
        break;
    case 3:
        add(request, "HDEL hash f%u f%u", name, other);
        break;
    case 4:
        add(request, "HGET hash f%u", name);
        break;
    case 5:
        add(request, "HGETALL hash");
        break;
    case 6:
    case 7:
        add(request, "SADD set m%u m%u", name, other);
        break;
    case 8:
        add(request, "SREM set m%u", name);
        break;
    case 9:
        add(request, "SMEMBERS set");
        break;
    case 10:
    case 11:
        add(request, "ZADD scores %u m%u", other, name);
        break;
    case 12:
        add(request, "ZREM scores m%u", name);
        break;
    case 13:
        add(request, "ZRANGE scores 0 -1");
        break;
    case 14:
        add(request, "%s list %s", name % 2 == 0 ? "RPUSH" : "LPUSH", value);
        break;
    case 15:
        add(request, "LMOVE list list LEFT RIGHT");
        break;
    case 16:
        add(request, "HSETEX hash PX %" PRIu64 " FIELDS 1 f%u %s",
            simulation_draw(simulation, 1, LONG_MS), name, value);
        break;
    case 17:
        add(request, "HPEXPIRE hash %" PRIu64 " FIELDS 1 f%u",
            simulation_draw(simulation, 1, LONG_MS), name);
        break;
    case 18:
        /* In a transaction, this does not wait. */
        add(request, "%s list 0", name % 2 == 0 ? "BLPOP" : "BRPOP");
        break;
    default:
        add(request, "LRANGE list 0 -1");
        break;
    }
}

struct collection_request *collection_request_new(struct collection_requests *requests,
                                                  size_t client, enum request_kind kind,
                                                  size_t queue)
{
    struct simulation *simulation = requests->simulation;
    struct collection_request *request = arena_new(&simulation->arena, 1, sizeof *request);
    requests->all = memory_make_room(requests->all, requests->count, &requests->capacity,
                                     sizeof *requests->all);
    requests->all[requests->count++] = request;
    request->number = requests->count;
    request->client = client;
    request->kind = kind;
    request->queue = queue;
    request->began_us = sim_world_now(simulation->world);
    request->term = simulation->reference_log->term_max;
    request->index_min = simulation->workload->known_committed;
    if (kind == REQUEST_PUSH) {
        add_push(simulation, request);
    } else if (kind == REQUEST_WAIT) {
        add_wait(requests, request);
    } else {
        add(request, "MULTI");
        add(request, "HSET %s client-%zu %" PRIu64, marks, client, request->number);
        for (uint64_t n = simulation_draw(simulation, 1, COMMANDS_MAX); n > 0; n--) {
            add_any(simulation, request);
        }
        add(request, "EXEC");
    }
    return request;
}

/* ---- replies ---- */

static void fail(const struct collection_requests *requests,
                 const struct collection_request *request, const char *property, const char *why)
{
    char text[200];
    size_t size = 0;
    for (size_t i = 0; i < request->bytes.size && size + 1 < sizeof text; i++) {
        const char byte = (char)request->bytes.data[i];
        text[size++] = (char)(byte == '\r' || byte == '\n' ? ' ' : byte);
    }
    text[size] = '\0';
    simulation_fail(requests->simulation, property,
                    "request %" PRIu64 " of collection client %zu, logged at %" PRIu64
                    ", sent at %" PRIu64 ": %s: %s",
                    request->number, request->client + 1, request->logged, request->index_min, why,
                    text);
}

/* Before a server stops, it delivers the elements that it has taken for its clients. */
static void check_owed(const struct collection_requests *requests,
                       const struct collection_request *request)
{
    if (request->is_owed && request->logged != 0 && request->outcome == OUTCOME_UNKNOWN) {
        fail(requests, request, "waits", "its server stopped, and lost its element");
    }
}

/* An error says that the request was not executed, or that its outcome is unknown. */
static void end_with_error(struct collection_requests *requests, struct collection_request *request,
                           const struct redis_reply *error)
{
    static const char *const words[] = {"CLUSTERDOWN", "TRYAGAIN", "OOM",      "LOADING",
                                        "READONLY",    "MOVED",    "EXECABORT"};
    if (redis_reply_starts_with(error, "UNKNOWN")) {
        request->outcome = OUTCOME_UNKNOWN;
        check_owed(requests, request);
        return;
    }
    if (request->kind == REQUEST_WAIT && redis_reply_starts_with(error, "OOM")) {
        simulation_reached(requests->simulation, REACHED_WAIT_REFUSED);
    }
    request->outcome = OUTCOME_NOT;
    if (request->has_met_hash && redis_reply_starts_with(error, "WRONGTYPE")) {
        simulation_reached(requests->simulation, REACHED_WAIT_WRONG_TARGET);
        return;
    }
    if (request->logged != 0) {
        fail(requests, request, "exactly-once", "it failed, but it was applied");
    }
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (redis_reply_starts_with(error, words[i])) {
            return;
        }
    }
    simulation_fail(requests->simulation, "redis", "a client gets an unexpected error: %.*s",
                    SLICE_ARGS(error->text));
}

/* The time of a wait is up. The server's clock may be a fifth too fast. */
static void end_without_element(struct collection_requests *requests,
                                struct collection_request *request)
{
    const uint64_t waited_us =
        sim_world_now(requests->simulation->world) - request->began_us + TICK_US;
    const uint64_t since = requests->queues[request->queue].since;
    request->outcome = OUTCOME_NOT;
    simulation_reached(requests->simulation, REACHED_WAITED_IN_VAIN);
    if (request->logged != 0) {
        fail(requests, request, "exactly-once", "it got nothing, but an element was taken for it");
    } else if (request->has_met_hash) {
        fail(requests, request, "waits", "it got no error for its destination of the wrong type");
    } else if (request->timeout_ms == 0 || waited_us * 5 / 4 < request->timeout_ms * 1000) {
        fail(requests, request, "redis", "it should have waited longer");
    } else if (since != 0 && since <= request->index_min) {
        fail(requests, request, "waits", "it got nothing, but elements were available throughout");
    }
}

static void note_waited(struct simulation *simulation, const struct collection_request *request)
{
    const uint64_t waited_us = sim_world_now(simulation->world) - request->began_us;
    if (request->kind == REQUEST_WAIT && waited_us > WAITED_US) {
        const bool has_new_leader = simulation->reference_log->term_max > request->term;
        simulation_reached(simulation, has_new_leader ? REACHED_WAITED_AGAIN : REACHED_WAITED);
    }
}

/* Checks the last reply. Returns its size, or 0 if it is not complete. */
static size_t end(struct collection_requests *requests, struct collection_request *request,
                  struct slice bytes)
{
    struct redis_reply first;
    size_t size = 0;
    const int err = redis_reply_decode(bytes, &first, &size);
    if (err == KV_ERR_INCOMPLETE) {
        return 0;
    }
    if (err != 0) {
        fail(requests, request, "redis", "its reply is malformed");
        return 0;
    }
    if (first.kind == '-') {
        end_with_error(requests, request, &first);
        return size;
    }
    if (request->kind == REQUEST_WAIT && first.null) {
        end_without_element(requests, request);
        return size;
    }
    const struct slice expected = buf_slice(&request->expected);
    const size_t common = bytes.size < expected.size ? bytes.size : expected.size;
    if (request->logged == 0) {
        fail(requests, request, "durability", "no committed entry contains it");
    } else if (request->has_failed || memcmp(bytes.data, expected.data, common) != 0) {
        fail(requests, request, "linearizability", "the reply does not match its entry");
    } else if (common < expected.size) {
        return 0;
    }
    request->outcome = OUTCOME_OK;
    note_waited(requests->simulation, request);
    linearizable_log_note_committed(requests->simulation, request->logged);
    return expected.size;
}

size_t collection_request_check(struct collection_requests *requests,
                                struct collection_request *request, struct slice bytes)
{
    size_t used = 0;
    while (used < bytes.size && request->outcome == OUTCOME_OPEN &&
           !simulation_failed(requests->simulation)) {
        const struct slice rest = slice_after(bytes, used);
        struct redis_reply reply;
        size_t size = 0;
        if (request->answered + 1 == request->reply_count) {
            size = end(requests, request, rest);
        } else if (redis_reply_decode(rest, &reply, &size) == 0) {
            request->has_failed = request->has_failed || reply.kind == '-';
        }
        if (size == 0) {
            break;
        }
        used += size;
        request->answered++;
    }
    return used;
}

void collection_request_lose(struct collection_requests *requests,
                             struct collection_request *request, bool was_sent)
{
    request->outcome = was_sent ? OUTCOME_UNKNOWN : OUTCOME_NOT;
    check_owed(requests, request);
    if (!was_sent && request->logged != 0) {
        fail(requests, request, "integrity", "it was applied, but never sent");
    }
}

/* ---- in the log ---- */

/* Appends values in Redis's protocol, version 2. There every array is flat. */
static void render(struct slice values, struct buf *out)
{
    struct reader reader = reader_of(values);
    struct reply_value value;
    char text[32];
    while (reader.left > 0) {
        CHECK(reply_value_next(&reader, &value));
        const bool is_map = value.kind == VALUE_MAP || value.kind == VALUE_PAIRS;
        switch (value.kind) {
        case VALUE_NULL:
            buf_append(out, "$-1\r\n", 5);
            break;
        case VALUE_NULL_ARRAY:
            buf_append(out, "*-1\r\n", 5);
            break;
        case VALUE_INTEGER:
            buf_print(out, ":%" PRId64 "\r\n", value.integer);
            break;
        case VALUE_DOUBLE:
            (void)snprintf(text, sizeof text, "%" PRId64, (int64_t)value.number);
            value.bytes = slice_of_string(text);
            /* fall through */
        case VALUE_BYTES:
            buf_print(out, "$%zu\r\n", value.bytes.size);
            buf_append_slice(out, value.bytes);
            buf_append(out, "\r\n", 2);
            break;
        default:
            buf_print(out, "*%" PRId64 "\r\n", is_map ? 2 * value.integer : value.integer);
            break;
        }
    }
}

/* Returns the number at the front of the bytes, or 0. */
static uint64_t number_of(struct slice bytes)
{
    struct reader reader = reader_of(bytes);
    uint64_t number = 0;
    for (uint8_t digit = reader_u8(&reader); digit >= '0' && digit <= '9';
         digit = reader_u8(&reader)) {
        number = 10 * number + (uint64_t)(digit - '0');
    }
    return number;
}

/* Returns the number in the last argument, which is a timeout. */
static uint64_t number_in_timeout(struct slice arguments)
{
    struct slice timeout = {0};
    for (struct reader reader = reader_of(arguments); reader.left > 0;) {
        timeout = reader_sized(&reader);
    }
    const size_t prefix =
        slice_has_prefix(timeout, slice_of_string("0e"))
            ? strlen("0e")
            : timeout.size - (timeout.size < NUMBER_DIGITS ? timeout.size : NUMBER_DIGITS);
    return number_of(slice_after(timeout, prefix));
}

/* Returns the number of the request that a call belongs to, or 0. */
static uint64_t request_of(const struct command *command)
{
    struct reader reader = reader_of(command->arguments);
    const struct slice key = reader_sized(&reader);
    const struct slice second = reader_sized(&reader);
    if (slice_has_prefix(second, slice_of_string(mark))) {
        return number_of(slice_after(second, strlen(mark)));
    }
    if (command_has(command, ROW_BLOCKING)) {
        return number_in_timeout(command->arguments);
    }
    const bool has_number_first = strcmp(call_row(command->number)->name, "zadd") != 0 &&
                                  !slice_equal(key, slice_of_string(marks));
    return number_of(has_number_first ? second : reader_sized(&reader));
}

static void render_batch(struct slice replies, struct buf *out)
{
    struct reader reader = reader_of(replies);
    buf_print(out, "*%zu\r\n", reader_count_sized(reader));
    while (reader.left > 0) {
        struct reply one;
        CHECK(reply_decode(reader_sized(&reader), &one) == 0);
        render(one.data, out);
    }
}

/* Counts the elements of the queues. */
static void count_elements(struct collection_requests *requests,
                           const struct collection_request *request)
{
    struct collection_queue *queue = &requests->queues[request->queue];
    if (request->kind == REQUEST_PUSH) {
        queue->since = queue->count == 0 ? request->logged : queue->since;
        queue->count += request->pushed;
    } else if (request->kind == REQUEST_WAIT) {
        queue->count--;
        queue->since = queue->count == 0 ? 0 : queue->since;
    }
}

/* A client whose server hangs gets nothing, so nothing may be taken for it, except by a command
 * that the server had already sent. */
static void check_silent(const struct collection_requests *requests,
                         const struct collection_request *request)
{
    if (request->silent_us == 0) {
        return;
    }
    const struct committed *committed =
        &requests->simulation->reference_log->committed[request->logged];
    const uint64_t arrival_us = sim_host_late_arrival_us(request->silent_host);
    const uint64_t last_us = arrival_us > request->silent_us ? arrival_us : request->silent_us;
    if (committed->record->stamp.true_us > last_us + ON_WAY_US) {
        fail(requests, request, "waits", "an element was taken although its server hangs");
    }
}

/* Whether this is the setting that the leader of a new cluster logs (cluster/founding.h). */
static bool is_redis_version(const struct command *call)
{
    struct reader arguments = reader_of(call->arguments);
    return strcmp(call_row(call->number)->name, "kv.config") == 0 &&
           slice_is_word(reader_sized(&arguments), "redis-compatibility");
}

bool collection_requests_applied(struct collection_requests *requests, uint64_t index,
                                 const struct command *command, const struct model_reply *reply)
{
    const struct command first = command_first(command);
    if (!command_is_call(first.operation) || !operation_is_write(first.operation) ||
        redis_scripts_loaded(&first) != 0) {
        return false;
    }
    if (is_redis_version(&first)) {
        if (requests->has_redis_version) {
            simulation_fail(requests->simulation, "exactly-once",
                            "entry %" PRIu64 " sets the Redis version again", index);
        }
        requests->has_redis_version = true;
        return true;
    }
    const uint64_t number = request_of(&first);
    if (number == 0 || number > requests->count) {
        simulation_fail(requests->simulation, "integrity",
                        "entry %" PRIu64 " has a command that no client sent", index);
        return true;
    }
    struct collection_request *request = requests->all[number - 1];
    const bool is_null = request->kind == REQUEST_WAIT && (reply->data.data[0] == VALUE_NULL ||
                                                           reply->data.data[0] == VALUE_NULL_ARRAY);
    if (is_null) {
        return true; /* Another client was faster, so the wait goes on. */
    }
    if (request->has_met_hash) {
        fail(requests, request, "waits",
             "it kept waiting although its destination has the wrong type");
    }
    if (request->kind == REQUEST_WAIT && reply->data.data[0] == VALUE_ERROR) {
        request->has_met_hash = true;
        return true;
    }
    requests->has_marks = requests->has_marks || request->kind == REQUEST_TRANSACTION;
    if (request->logged != 0) {
        fail(requests, request, "exactly-once", "it is applied twice");
    } else if (request->outcome == OUTCOME_NOT) {
        fail(requests, request, "exactly-once", "it is applied, but its client was told otherwise");
    }
    request->logged = index;
    count_elements(requests, request);
    check_owed(requests, request);
    check_silent(requests, request);
    if (request->index_min >= index) {
        fail(requests, request, "linearizability", "its entry is older than the request");
    }
    if (operation_is_batch(command->operation)) {
        render_batch(reply->data, &request->expected);
    } else {
        render(reply->data, &request->expected);
    }
    return true;
}
