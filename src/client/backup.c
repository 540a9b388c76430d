/*
 * Fetches a backup. Its requests are queued and retried like others (send.c, replies.c), so the
 * client finds the leader and reconnects. But a backup belongs to one connection. After a reconnect
 * the server rejects further reads, and the backup starts again from the beginning.
 */
#include "client/client.h"

enum {
    BACKUP_ATTEMPTS_MAX = 10,
    BACKUP_WINDOW = 4, /* requests in flight */
};

struct backup_call;

struct backup_slot {
    struct backup_call *call;
    bool in_flight;
    struct backup_exchange exchange;
};

struct backup_call {
    struct kvapp_client *client;
    struct kvapp_backup *backup;
    struct backup_slot slots[BACKUP_WINDOW];
    size_t in_flight;
    int err;            /* the first error; 0: none */
    bool cancelled;     /* the program has cancelled the backup */
    bool started;       /* the snapshot file is ready; its size and index are known */
    uint64_t requested; /* end of the bytes that were requested */
    uint64_t received;  /* end of the bytes that were received */
};

int backup_received(struct endpoint *endpoint, struct slice payload)
{
    struct backup_response response;
    int err = backup_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    struct kvapp_client *client = endpoint->client;
    struct pending_request *pending = requests_find(&client->requests, response.request_id);
    if (pending == NULL || pending->sent_to != endpoint) {
        return 0;
    }
    if (pending->backup == NULL) {
        return KV_ERR_MALFORMED;
    }
    if (pending->backup->request.action == BACKUP_BEGIN &&
        endpoint == client_leader_endpoint(client)) {
        route_request_served(&client->routes[ROUTE_LEADER], endpoint->id);
    }
    pending->backup->response = response;
    pending->backup->answered = true;
    client_finish(client, pending, &(struct kvapp_reply){0});
    return 0;
}

static void set_error(struct backup_call *call, int err)
{
    if (call->err == 0) {
        call->err = err;
    }
}

static void set_malformed(struct backup_call *call)
{
    client_explain(call->client, "the server sent data from a different backup");
    set_error(call, KV_ERR_MALFORMED);
}

static void cancel(struct backup_call *call)
{
    call->cancelled = true;
    client_explain(call->client, "the backup was cancelled");
    set_error(call, KV_ERR_STOPPED);
}

static void handle_start(struct backup_call *call, const struct backup_response *response)
{
    struct kvapp_backup *backup = call->backup;
    call->started = true;
    backup->index = response->index;
    backup->size = response->file_size;
    if (!backup->begin(backup)) {
        cancel(call);
    }
}

static void handle_block(struct backup_call *call, const struct backup_request *request,
                         const struct backup_response *response)
{
    struct kvapp_backup *backup = call->backup;
    uint64_t left = backup->size - call->received;
    size_t expected = left < request->size ? (size_t)left : request->size;
    if (response->index != backup->index || response->file_size != backup->size ||
        response->offset != call->received || response->bytes.size != expected) {
        set_malformed(call);
        return;
    }
    call->received += expected;
    if (!backup->piece(backup, response->bytes.data, response->bytes.size)) {
        cancel(call);
    }
}

static void handle_response(struct backup_call *call, const struct backup_exchange *exchange)
{
    const struct backup_response *response = &exchange->response;
    if (!exchange->answered) {
        set_malformed(call);
        return;
    }
    if (response->file_size == 0) {
        return;
    }
    if (!call->started) {
        handle_start(call, response);
    }
    if (exchange->request.action == BACKUP_READ && call->err == 0) {
        handle_block(call, &exchange->request, response);
    }
}

static void slot_done(void *context, const struct kvapp_reply *reply)
{
    struct backup_slot *slot = context;
    struct backup_call *call = slot->call;
    slot->in_flight = false;
    call->in_flight--;
    if (reply->status != 0) {
        set_error(call, reply->status);
    } else if (call->err == 0) {
        handle_response(call, &slot->exchange);
    }
}

static void submit(struct backup_call *call, const struct backup_request *request)
{
    struct backup_slot *slot = call->slots;
    while (slot->in_flight) {
        slot++;
        CHECK(slot < call->slots + BACKUP_WINDOW);
    }
    *slot = (struct backup_slot){.call = call, .in_flight = true};
    slot->exchange.request = *request;
    call->in_flight++;
    client_submit_request(call->client, slot_done, slot)->backup = &slot->exchange;
}

static void wait_for_replies(struct backup_call *call)
{
    while (call->in_flight > 0) {
        client_wait(call->client);
    }
}

/* Starts the backup and waits until the snapshot file is ready. */
static void start(struct backup_call *call)
{
    submit(call, &(struct backup_request){.action = BACKUP_BEGIN});
    wait_for_replies(call);
    while (call->err == 0 && !call->started) {
        submit(call,
               &(struct backup_request){.action = BACKUP_READ, .size = BACKUP_BLOCK_SIZE_MAX});
        call->requested = BACKUP_BLOCK_SIZE_MAX;
        wait_for_replies(call);
    }
}

static void fetch(struct backup_call *call)
{
    while (call->err == 0 && call->received < call->backup->size) {
        while (call->in_flight < BACKUP_WINDOW && call->requested < call->backup->size) {
            submit(call, &(struct backup_request){.action = BACKUP_READ,
                                                  .size = BACKUP_BLOCK_SIZE_MAX,
                                                  .offset = call->requested});
            call->requested += BACKUP_BLOCK_SIZE_MAX;
        }
        client_wait(call->client);
    }
    wait_for_replies(call);
}

/* Lets the server close the file. The result does not matter. */
static void close_backup(struct backup_call *call)
{
    struct backup_call closing = {.client = call->client, .backup = call->backup};
    submit(&closing, &(struct backup_request){.action = BACKUP_END});
    wait_for_replies(&closing);
}

int kvapp_backup(struct kvapp_client *client, struct kvapp_backup *backup)
{
    CHECK(!client->loop->in_callback);
    for (int attempt = 1;; attempt++) {
        struct backup_call call = {.client = client, .backup = backup};
        start(&call);
        if (call.err == 0) {
            fetch(&call);
        }
        if (call.err == 0 || call.cancelled) {
            close_backup(&call);
            return call.err;
        }
        bool can_retry =
            call.err == KV_ERR_INVALID ||
            (call.started && (call.err == KV_ERR_TIMEOUT || call.err == KV_ERR_CONNECTION));
        if (!can_retry || attempt == BACKUP_ATTEMPTS_MAX) {
            return call.err;
        }
    }
}
