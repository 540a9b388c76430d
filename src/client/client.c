/*
 * Creating and freeing a client, requests that return immediately, and blocking calls. A blocking
 * call submits its request and runs turns of the loop until `done` was called.
 */
#include "client/client.h"

#include "base/memory.h"
#include "store/encoding/command_row.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    TIMEOUT_MS_DEFAULT = 5000,
    RETRIES_DEFAULT = 3,
    BACKOFF_MS_DEFAULT = 100,
    PORT_OFFSET_DEFAULT = 1000,
    CLOSE_SESSION_MS = 200,      /* how long kvapp_client_free waits for the session to be closed */
    TURN_WAIT_MS = 1000,         /* the longest wait in one turn of a blocking call */
    INTERRUPTIBLE_WAIT_MS = 100, /* the same for a call that the program can interrupt */
};

static uint32_t or_default(uint32_t value, uint32_t default_value)
{
    return value != 0 ? value : default_value;
}

void client_explain(struct kvapp_client *client, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(client->error, sizeof client->error, format, arguments);
    va_end(arguments);
    /* A server may have sent part of the text, and it will be printed to a terminal. */
    for (char *at = client->error; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == 0x7f) {
            *at = '?';
        }
    }
    if (client->parent != NULL) {
        memcpy(client->parent->error, client->error, sizeof client->error);
    }
}

void client_explain_loop(struct kvapp_client *client)
{
    client_explain(client, "%s",
                   loop_is_driven_by_this_thread(client->loop)
                       ? "the event loop failed"
                       : "a client can only be used by the thread that used it first");
}

/* ---- life ---- */

static void on_timer(struct io_timer *timer)
{
    struct kvapp_client *client = CONTAINER_OF(timer, struct kvapp_client, timer);
    client->timer_us = UINT64_MAX;
    loop_mark(client->loop, &client->user);
}

static int init_endpoints(struct kvapp_client *client)
{
    for (size_t i = 0; i < client->members.count; i++) {
        const struct listed_member *member = &client->members.at[i];
        char address[ADDRESS_SIZE_MAX];
        int err = address_add_port(member->address, client->port_offset, address);
        if (err != 0) {
            return err;
        }
        endpoint_init(&client->endpoints[i], client, address, member->id);
        client->endpoint_count++;
    }
    return 0;
}

/* Returns true if no address of the list exists. Waits for the resolver, so it does not check when
 * other clients share the loop. */
static bool has_no_address(const struct kvapp_client *client)
{
    const char *addresses[MEMBERS_MAX];
    for (size_t i = 0; i < client->endpoint_count; i++) {
        addresses[i] = client->endpoints[i].connection.address;
    }
    return client->loop->owns_io && client->loop->users == 1 &&
           io_none_resolves(addresses, client->endpoint_count, client->timeout_us);
}

static int make_loop(struct io *io, const struct kvapp_client_options *options,
                     struct loop **ret_loop)
{
    if (options->share_loop_with != NULL) {
        *ret_loop = options->share_loop_with->loop;
        loop_ref(*ret_loop);
        return 0;
    }
    if (io != NULL) {
        loop_new_on(io, ret_loop);
        return 0;
    }
    return loop_new(options->portable_io, ret_loop);
}

static int make_access(struct io *io, const struct kvapp_client_options *options,
                       struct access **ret_access)
{
    if (options->share_loop_with != NULL && !access_is_wanted(options)) {
        *ret_access = access_ref(options->share_loop_with->access);
        return 0;
    }
    return access_new(io, options, options->reason, options->reason_size, ret_access);
}

int kvapp_client_new(const struct kvapp_client_options *options, struct kvapp_client **ret_client)
{
    return client_new_on(NULL, options, ret_client);
}

int client_new_on(struct io *io, const struct kvapp_client_options *options,
                  struct kvapp_client **ret_client)
{
    struct address_list members;
    char error[256] = "`cluster` is missing, or `reads` or `shard` is not valid";
    const uint32_t shard = options->has_shard ? options->shard : 0;
    if (options->cluster == NULL || (size_t)options->reads >= KVAPP_READS_COUNT ||
        shard >= SHARDS_MAX ||
        address_list_parse_shard(options->cluster, shard, &members, error, sizeof error) != 0) {
        return EXPLAINED(KV_ERR_INVALID, options->reason, options->reason_size, "%s", error);
    }
    struct loop *loop = NULL;
    struct access *access = NULL;
    int err = make_loop(io, options, &loop);
    if (err != 0) {
        return EXPLAINED(err, options->reason, options->reason_size,
                         "the limit on open files is too low; raise it with ulimit -n");
    }
    err = make_access(loop->io, options, &access);
    if (err != 0) {
        loop_unref(loop);
        return err;
    }
    struct kvapp_client *client = memory_new(1, sizeof *client);
    client->loop = loop;
    client->access = access;
    client->user = (struct loop_user){.send = client_send, .check_timeouts = client_check_timeouts};
    list_init(&client->user.link);
    io_timer_init(&client->timer, on_timer);
    client->timer_us = UINT64_MAX;
    client->timeout_us = (uint64_t)or_default(options->timeout_ms, TIMEOUT_MS_DEFAULT) * 1000;
    client->port_offset = or_default(options->client_port_offset, PORT_OFFSET_DEFAULT);
    client->no_session = options->no_session;
    client->members = members;
    client->reads = options->reads;
    for (enum route_kind route = ROUTE_LEADER; route < ROUTES; route++) {
        route_init(&client->routes[route], members.count,
                   or_default(options->retries, RETRIES_DEFAULT),
                   or_default(options->backoff_ms, BACKOFF_MS_DEFAULT));
    }
    client->routes[ROUTE_ANY].target = options->nearest % members.count;
    session_init(&client->session);
    requests_init(&client->requests);
    list_init(&client->rejected);
    list_init(&client->parked);
    client->addressed = (uint8_t)(options->has_shard ? 1 + shard : 0);
    if (address_list_count_shards(options->cluster) > 1) {
        client_shards_init(client, options->cluster);
    }
    err = init_endpoints(client);
    if (err == 0 && client->shards == NULL && has_no_address(client)) {
        err = KV_ERR_ADDRESS;
    }
    if (err != 0) {
        (void)snprintf(options->reason, options->reason_size, "%s", options->cluster);
        kvapp_client_free(client);
        return err;
    }
    *ret_client = client;
    return 0;
}

static void ignore_reply(void *context, const struct kvapp_reply *)
{
    *(bool *)context = true;
}

void client_open_session(struct kvapp_client *client, request_done_fn done)
{
    const struct command command = {.operation = OPERATION_OPEN_SESSION};
    session_opening(&client->session);
    client->opening = requests_add(&client->requests, &command, KVAPP_READS_DEFAULT, done, client);
}

/* Tells the server that the session is no longer needed, unless that needs a new connection. A
 * session that contains a write with unknown outcome stays open, so that the program can still ask
 * for the outcome. */
static void close_session(struct kvapp_client *client)
{
    struct endpoint *target = client_leader_endpoint(client);
    if (client->session.state != SESSION_OPEN || client->session.has_unknown_outcome ||
        target->connection.state != CONNECTION_OPEN) {
        return;
    }
    bool finished = false;
    struct command command = {.operation = OPERATION_CLOSE_SESSION, .session = client->session.id};
    struct pending_request *pending =
        requests_add(&client->requests, &command, KVAPP_READS_DEFAULT, ignore_reply, &finished);
    client->resume_at_us[ROUTE_LEADER] = 0;
    loop_mark(client->loop, &client->user);
    (void)loop_turn(client->loop, 0);
    uint64_t until_us = io_now_us(client->loop->io) + CLOSE_SESSION_MS * 1000;
    while (!finished && target->connection.state == CONNECTION_OPEN &&
           io_now_us(client->loop->io) < until_us &&
           loop_turn(client->loop, CLOSE_SESSION_MS / 4) == 0) {
    }
    if (!finished) {
        client_fail(client, pending, KV_ERR_STOPPED);
    }
}

static bool all_idle(const struct kvapp_client *client)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (client->endpoints[i].connection.state != CONNECTION_IDLE) {
            return false;
        }
    }
    return true;
}

void kvapp_client_free(struct kvapp_client *client)
{
    if (client == NULL) {
        return;
    }
    struct loop *loop = client->loop;
    CHECK(!loop->in_callback);
    client->stopping = true;
    client_explain(client, "the client was stopped");
    client_fail_all(client, KV_ERR_STOPPED);
    client_shards_free(client);
    close_session(client);
    for (size_t i = 0; i < client->endpoint_count; i++) {
        connection_close(&client->endpoints[i].connection, "the client was stopped");
    }
    while (!all_idle(client)) {
        if (loop_turn(loop, TURN_WAIT_MS) != 0) {
            CHECK(loop_is_driven_by_this_thread(loop));
            break;
        }
    }
    while (requests_oldest(&client->requests) != NULL) {
        client_fail_all(client, KV_ERR_STOPPED); /* requests that `done` submitted */
    }
    for (size_t i = 0; i < client->endpoint_count; i++) {
        connection_done(&client->endpoints[i].connection);
    }
    io_timer_cancel(loop->io, &client->timer);
    list_remove(&client->user.link);
    requests_done(&client->requests);
    buf_done(&client->reply);
    access_unref(client->access);
    free(client);
    loop_unref(loop);
}

const char *kvapp_client_error(const struct kvapp_client *client)
{
    return client->error;
}

void kvapp_client_interrupt_when(struct kvapp_client *client, bool (*interrupted)(void *context),
                                 void *context)
{
    client->interrupted = interrupted;
    client->interrupted_context = context;
}

void kvapp_client_trace(struct kvapp_client *client, kvapp_step_fn on_step, void *context)
{
    client->on_step = on_step;
    client->step_context = context;
}

const char *kvapp_client_user(const struct kvapp_client *client)
{
    const char *asked = client->access->user;
    return client->user_name[0] != '\0' ? client->user_name : asked[0] != '\0' ? asked : "default";
}

uint64_t kvapp_client_leader(const struct kvapp_client *client)
{
    return client->routes[ROUTE_LEADER].id;
}

/* ---- many requests in flight ---- */

struct pending_request *client_submit_read(struct kvapp_client *client,
                                           const struct command *command, enum kvapp_reads reads,
                                           request_done_fn done, void *context)
{
    const bool is_routed = client->addressed == 0;
    client = client_route(client, command);
    struct pending_request *pending =
        requests_add(&client->requests, command, reads, done, context);
    pending->is_routed = is_routed;
    if (client_check_request(client, pending) != 0) {
        list_remove(&pending->queue_link);
        list_push(&client->rejected, &pending->queue_link);
    } else if (client->has_stranded_write) {
        client_park_if_moved(client, pending);
    }
    loop_mark(client->loop, &client->user);
    return pending;
}

/* Queues a command with the default consistency. */
static struct pending_request *client_submit(struct kvapp_client *client,
                                             const struct command *command, request_done_fn done,
                                             void *context)
{
    /* The outcome of a write must not be read from an old state. */
    bool plain = operation_is_write(command->operation) || command->operation == OPERATION_OUTCOME;
    return client_submit_read(client, command, plain ? KVAPP_READS_DEFAULT : client->reads, done,
                              context);
}

struct pending_request *client_submit_request(struct kvapp_client *client, request_done_fn done,
                                              void *context)
{
    const struct command none = {.operation = OPERATION_GET};
    loop_mark(client->loop, &client->user);
    return requests_add(&client->requests, &none, KVAPP_READS_DEFAULT, done, context);
}

int kvapp_client_run(struct kvapp_client *client, uint32_t wait_ms)
{
    int err = loop_turn(client->loop, wait_ms);
    if (err != 0) {
        client_explain_loop(client);
        client_fail_all(client, err);
    }
    return err;
}

static void request_done(void *context, const struct kvapp_reply *reply)
{
    struct kvapp_request *request = context;
    request->state = NULL;
    request->done(request, reply);
}

void kvapp_submit(struct kvapp_client *client, struct kvapp_request *request)
{
    static const enum operation operations[] = {
        [KVAPP_GET] = OPERATION_GET,
        [KVAPP_PUT] = OPERATION_PUT,
        [KVAPP_DELETE] = OPERATION_DELETE,
    };
    /* An invalid kind becomes an invalid operation, which fails. */
    bool known = (size_t)request->kind < sizeof operations / sizeof operations[0];
    struct command command = {
        .operation = known ? operations[request->kind] : (enum operation)UINT32_MAX,
        .key = slice_of(request->key, request->key_size),
    };
    if (request->kind == KVAPP_PUT) {
        command.value = slice_of(request->value, request->value_size);
    }
    if (request->kind == KVAPP_GET && request->reads != KVAPP_READS_DEFAULT) {
        request->state =
            client_submit_read(client, &command, request->reads, request_done, request);
    } else {
        request->state = client_submit(client, &command, request_done, request);
    }
}

/* ---- blocking calls ---- */

void blocking_call_done(void *context, const struct kvapp_reply *reply)
{
    struct blocking_call *call = context;
    struct buf *kept = &call->client->reply;
    call->reply = *reply;
    buf_set(kept, slice_of(reply->data, reply->size));
    call->reply.data = kept->data;
    call->finished = true;
}

int blocking_call_await(struct blocking_call *call)
{
    while (!call->finished) {
        client_wait(call->client);
    }
    return call->reply.status;
}

struct buf client_take_last_reply(struct kvapp_client *client)
{
    struct buf last = client->reply;
    client->reply = (struct buf){0};
    return last;
}

void client_process_received(struct kvapp_client *client)
{
    (void)loop_turn(client->loop, 0); /* The next turn reports an error again. */
}

void client_wait(struct kvapp_client *client)
{
    bool can_interrupt = client->interrupted != NULL;
    (void)kvapp_client_run(client, can_interrupt ? INTERRUPTIBLE_WAIT_MS : TURN_WAIT_MS);
    if (can_interrupt && (requests_oldest(&client->requests) != NULL || client->shards != NULL) &&
        client->interrupted(client->interrupted_context)) {
        client_explain(client, "interrupted");
        client_fail_all(client, KV_ERR_STOPPED);
    }
}

/* The parts of an upload name no key, so only its last step shows that the shard was wrong. */
static void upload_to_owner(struct kvapp_client *client, const struct command *command,
                            struct kvapp_reply *ret_reply)
{
    struct kvapp_client *owner = client_route(client, command);
    if (client_upload(owner, command, ret_reply) == KV_ERR_WRONG_SHARD ||
        ret_reply->status == KV_ERR_UPLOAD_GONE) {
        struct kvapp_client *learned = client_route(client, command);
        if (learned != owner) {
            (void)client_upload(learned, command, ret_reply);
        }
    }
}

int client_call(struct kvapp_client *client, const struct command *command,
                const struct admin_request *admin, struct kvapp_reply *ret_reply)
{
    CHECK(!client->loop->in_callback);
    struct buf last = client_take_last_reply(client);
    struct blocking_call call = {.client = client};
    if (admin == NULL && client_needs_upload(command)) {
        upload_to_owner(client, command, ret_reply);
        buf_done(&last);
        return ret_reply->status;
    }
    if (admin == NULL && operation_is_write(command->operation)) {
        client_process_received(client);
    }
    if (admin != NULL) {
        client_submit_request(client, blocking_call_done, &call)->admin = admin;
    } else {
        (void)client_submit(client, command, blocking_call_done, &call);
    }
    const int status = blocking_call_await(&call);
    buf_done(&last);
    *ret_reply = call.reply;
    return status;
}
