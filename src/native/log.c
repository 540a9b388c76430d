#include "native/log.h"

#include "native/native.h"
#include "server/connections/front.h"

/* Frees the slot, unless the storage still uses it. Returns the request that it had. */
static struct request leave(struct log_slot *slot)
{
    const struct request request = {.caller = &slot->connection->caller,
                                    .id = slot->request.request_id};
    slot->connection = NULL;
    if (slot->state != LOG_SLOT_READING) {
        slot->state = LOG_SLOT_FREE;
    }
    buf_done(&slot->place);
    return request;
}

static void fail(struct log_slot *slot, int err, const char *sentence)
{
    const struct request request = leave(slot);
    request_fail(&request, err, sentence);
}

static void respond(struct log_slot *slot, const struct log_response *response)
{
    struct client_connection *connection = slot->connection;
    const struct request request = leave(slot);
    struct buf *out = connection_reply_begin(connection);
    if (out != NULL) {
        log_response_encode(response, out);
        connection_reply_end(connection);
    }
    connection_finish(connection, &request);
}

/* ---- marks ---- */

static void try_mark(struct log_slot *slot)
{
    struct log_response response;
    if (log_reader_mark(slot->caller.node, &slot->request, &response)) {
        response.mark.asked_ms = slot->asked_ms;
        respond(slot, &response);
    }
}

static void on_confirmed(struct caller *caller, const struct request *request,
                         const struct result *result)
{
    struct log_slot *slot = CONTAINER_OF(caller, struct log_slot, caller);
    const int status = result->reply.status;
    if (slot->state != LOG_SLOT_CONFIRMING || request->id != slot->number) {
        return;
    }
    if (status != 0) {
        /* A redirect would lead the client away from the server that it has chosen. */
        fail(slot, status == KV_ERR_NOT_LEADER ? KV_ERR_NO_LEADER : status, result->sentence);
        return;
    }
    slot->state = LOG_SLOT_MARKING;
    try_mark(slot);
}

static void begin_mark(struct log_slot *slot)
{
    buf_append_slice(&slot->place, slot->request.place);
    slot->request.place = buf_slice(&slot->place);
    slot->asked_ms = view_time_ms(slot->caller.node);
    slot->state = LOG_SLOT_CONFIRMING;
    submit_barrier(&slot->caller, ++slot->number, true);
}

void log_slots_step(struct kvapp_node *node)
{
    struct log_slot *slots = front_of(node)->native->log_slots;
    for (size_t i = 0; i < LOG_SLOTS; i++) {
        if (slots[i].state == LOG_SLOT_MARKING) {
            try_mark(&slots[i]);
        }
    }
}

/* ---- reads ---- */

static void on_read(struct storage_read *read, int err, struct slice entries, uint64_t,
                    const char *sentence)
{
    struct log_slot *slot = CONTAINER_OF(read, struct log_slot, read);
    slot->state = LOG_SLOT_FREE;
    if (slot->connection == NULL) {
        return;
    }
    if (err != 0) {
        TRACE(slot->connection->front->trace, TRACE_WARN, "cannot read the log for archiving: %s",
              sentence);
        fail(slot, err, sentence);
        return;
    }
    const struct log_response response = {
        .request_id = slot->request.request_id, .action = LOG_READ, .entries = entries};
    respond(slot, &response);
}

static void begin_read(struct log_slot *slot)
{
    const char *sentence = NULL;
    const int err = log_reader_start(slot->caller.node, &slot->request, &slot->read, &sentence);
    if (err != 0) {
        fail(slot, err, sentence);
    } else {
        slot->state = LOG_SLOT_READING;
    }
}

/* ---- all slots ---- */

int log_slots_take(struct client_connection *connection, struct slice payload)
{
    struct log_request decoded;
    const int err = log_request_decode(payload, &decoded);
    if (err != 0) {
        return err;
    }
    const struct request request = {.caller = &connection->caller, .id = decoded.request_id};
    connection_accept(connection, &request);
    struct log_slot *slots = connection->front->native->log_slots;
    size_t at = 0;
    while (at < LOG_SLOTS && slots[at].state != LOG_SLOT_FREE) {
        at++;
    }
    if (at == LOG_SLOTS) {
        request_fail(&request, KV_ERR_BUSY, "too many log requests are pending: try again");
        return 0;
    }
    slots[at].connection = connection;
    slots[at].request = decoded;
    if (decoded.action == LOG_MARK) {
        begin_mark(&slots[at]);
    } else {
        begin_read(&slots[at]);
    }
    return 0;
}

void log_slots_lost(struct client_connection *connection)
{
    struct log_slot *slots = connection->front->native->log_slots;
    for (size_t i = 0; i < LOG_SLOTS; i++) {
        if (slots[i].connection == connection) {
            fail(&slots[i], KV_ERR_CONNECTION, NULL);
        }
    }
}

void log_slots_init(struct front *front)
{
    for (size_t i = 0; i < LOG_SLOTS; i++) {
        front->native->log_slots[i] = (struct log_slot){.read.on_done = on_read};
        caller_init(&front->native->log_slots[i].caller, front->node, on_confirmed);
    }
}

void log_slots_done(struct front *front)
{
    for (size_t i = 0; i < LOG_SLOTS; i++) {
        caller_done(&front->native->log_slots[i].caller);
    }
}
