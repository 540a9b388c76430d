#include "etcd/submit.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/protobuf.h"
#include "etcd/etcd_front.h"
#include "etcd/notes.h"
#include "etcd/rights.h"
#include "etcd/services.h"
#include "server/connections/front.h"
#include "store/encoding/command_row.h"
#include "store/large_values/uploads.h"

#include <stdlib.h>

enum {
    STEPS_PER_TURN = 8,     /* of long reads, which take up to a millisecond each */
    ENVELOPE_SIZE = 128,    /* what a command usually has besides its request or value */
    REQUEST_WAIT_MS = 5000, /* plus two election timeouts, as in etcd */
    PARTS_PER_SHARE = 4, /* A part of an upload leaves room in the node's queue for other writes. */
};

/* A request of a call. If it has no command, the call only waits for a later turn. */
struct pending {
    struct list link;
    struct etcd_call *call; /* NULL: see etcd_submit_cleanup */
    etcd_step *step;
    etcd_on_reply *on_reply;      /* if there is no `step` */
    struct etcd_attempt *attempt; /* if there is neither */
    enum etcd_error expected;
    struct pending *next; /* of a part of an upload: what is sent when the part is stored */
    uint64_t upload_id;   /* of the call that follows the parts; 0: it has no upload */
    struct etcd_audited *audited;
    uint64_t user; /* as in struct request */
    uint64_t due_ms;
    struct retry retry;
    bool is_read;
    bool is_stale;   /* a serializable read */
    bool has_rights; /* They were checked for the users with this version: */
    uint64_t rights_version;
    uint32_t size; /* of the command, which follows */
};

static struct etcd_submitter *submitter_of(const struct front *front)
{
    return &etcd_services_of(front)->submitter;
}

/* Returns a buffer with room for a request. The caller appends the command, of about this size. */
static struct buf pending_begin(size_t size)
{
    const size_t capacity = sizeof(struct pending) + size + ENVELOPE_SIZE;
    return (struct buf){
        .data = memory_grow(NULL, capacity), .size = sizeof(struct pending), .capacity = capacity};
}

/* The buffer becomes the request. */
static struct pending *pending_end(struct buf bytes, struct etcd_call *call)
{
    struct pending *pending = (void *)bytes.data;
    *pending = (struct pending){.call = call, .size = (uint32_t)(bytes.size - sizeof *pending)};
    list_init(&pending->link);
    if (call != NULL) {
        etcd_call_ref(call);
    }
    return pending;
}

static bool is_unwanted(const struct pending *pending)
{
    return (pending->call != NULL && pending->call->is_over) ||
           (pending->attempt != NULL && pending->attempt->is_unwanted);
}

/* Each request gets the whole time, also late in an outage. Clients retry a limited number of times
 * without a long pause, so immediate errors would use up their retries. */
static void set_deadline(const struct front *front, struct pending *pending)
{
    pending->retry.patience_ms =
        REQUEST_WAIT_MS + 2 * (uint64_t)front->config->timing.election_max_ms;
    pending->retry.outlasts_outage = pending->call != NULL && pending->call->method->is_lasting;
    retry_begin(&pending->retry, front->node);
}

/* ---- ending ---- */

static enum etcd_error error_of(int status)
{
    switch (status) {
    case KV_ERR_NOT_LEADER:
    case KV_ERR_NO_LEADER:
        return ETCD_ERR_NO_LEADER;
    case KV_ERR_BUSY:
        return ETCD_ERR_TOO_MANY_REQUESTS;
    case KV_ERR_OUTCOME_UNKNOWN:
        return ETCD_ERR_TIMEOUT_LEADER_FAILED;
    case KV_ERR_TIMEOUT:
    case KV_ERR_UPLOAD_GONE:
        return ETCD_ERR_TIMEOUT;
    case KV_ERR_STOPPED:
        return ETCD_ERR_STOPPED;
    case KV_ERR_FULL:
        return ETCD_ERR_NO_SPACE;
    case KV_ERR_REPLY_TOO_LARGE:
        return ETCD_ERR_RESPONSE_TOO_LARGE;
    default:
        return ETCD_OK;
    }
}

/* Ends the call if users have changed since its rights were checked. */
static bool has_old_rights(const struct pending *pending)
{
    return pending->has_rights &&
           etcd_fail(pending->call,
                     etcd_rights_since(pending->call->front, pending->rights_version));
}

static void pending_free(struct pending *pending)
{
    if (pending->call != NULL) {
        etcd_call_unref(pending->call);
    }
    free(pending);
}

static void send_now(struct front *front, struct pending *pending);

static struct pending *prepare(struct front *front, struct etcd_call *call,
                               const struct command *command);

/* Frees the memory of an upload that nothing will use. If this fails too, the upload expires. */
static void drop_upload(struct front *front, uint64_t id)
{
    const struct command drop = command_drop_uploads(id);
    if (view_is_serving(front->node)) {
        send_now(front, prepare(front, NULL, &drop));
    }
}

/* Sends the next part of an upload, or its call. */
static void continue_upload(struct pending *part)
{
    struct front *front = part->call->front;
    set_deadline(front, part->next);
    send_now(front, part->next);
    pending_free(part);
}

static void end(struct pending *pending, const struct result *result)
{
    struct etcd_call *call = pending->call;
    if (pending->next != NULL && result->reply.status == 0) {
        /* The remaining parts of a call that is over no longer count as its client's memory. */
        static const struct result abandoned = {.reply.status = KV_ERR_TIMEOUT};
        if (!is_unwanted(pending)) {
            continue_upload(pending);
            return;
        }
        result = &abandoned;
    }
    const int status = result->reply.status;
    while (pending->next != NULL) {
        struct pending *part = pending;
        pending = part->next;
        pending_free(part);
    }
    etcd_audit_end(pending->audited, result);
    if (status != 0 && call != NULL && pending->size > 0 && !pending->is_read) {
        call->front->etcd->stats.failed_writes++;
    }
    struct etcd_reply reply = {0};
    if (call != NULL && !is_unwanted(pending) && !(pending->is_read && has_old_rights(pending))) {
        if (status == 0 && pending->step != NULL) {
            pending->step(call);
        } else if (status == 0) {
            reply = etcd_reply_decode(result->reply.data);
            if ((reply.error == pending->expected || !etcd_fail(call, reply.error)) &&
                pending->on_reply != NULL) {
                pending->on_reply(call, &reply);
            }
        } else if (!etcd_fail(call, error_of(status))) {
            etcd_call_finish(call, CALL_FAILED_PRECONDITION,
                             result->sentence != NULL ? result->sentence
                                                      : kvapp_err_sentence(status));
        }
    }
    if (pending->attempt != NULL) {
        pending->attempt->on_end(pending->attempt, is_unwanted(pending) ? NULL : &reply);
    }
    if (status != 0 && call != NULL && pending->upload_id != 0) {
        drop_upload(call->front, pending->upload_id);
    }
    pending_free(pending);
}

static void end_with(struct pending *pending, int status)
{
    const struct result result = {.reply.status = status};
    end(pending, &result);
}

/* ---- sending ---- */

static void put_off(struct front *front, struct pending *pending, uint64_t delay_ms)
{
    struct etcd_submitter *submitter = submitter_of(front);
    if (!view_is_serving(front->node) && view_of(front->node).state == NODE_CLOSING) {
        end_with(pending, KV_ERR_STOPPED);
    } else if (delay_ms == 0) {
        list_push(&submitter->due, &pending->link);
        node_wake(front->node);
    } else {
        pending->due_ms = front_now_ms(front) + delay_ms;
        list_push(&submitter->later, &pending->link);
        submitter->later_ms = least(submitter->later_ms, pending->due_ms);
    }
}

static void on_result(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct front *front = front_of(caller->node);
    struct pending *pending = (struct pending *)(uintptr_t)request->id;
    const int status = result->reply.status;
    const enum retry_verdict verdict = status == 0 || is_unwanted(pending)
                                           ? RETRY_NEVER
                                           : retry_after(&pending->retry, request, status);
    if (verdict == RETRY_AGAIN) {
        put_off(front, pending, front->config->timing.heartbeat_ms);
    } else if (verdict == RETRY_BEHIND) {
        end_with(pending, KV_ERR_TIMEOUT);
    } else {
        end(pending, result);
    }
}

static void send_now(struct front *front, struct pending *pending)
{
    struct etcd_submitter *submitter = submitter_of(front);
    const struct slice command = slice_of(pending + 1, pending->size);
    if (!view_is_serving(front->node)) {
        end_with(pending, KV_ERR_STOPPED);
        return;
    }
    if (pending->call != NULL && pending->call->needs_leader && etcd_lacks_leader(front)) {
        end_with(pending, KV_ERR_NO_LEADER);
        return;
    }
    const struct request request = {
        .caller = pending->is_read ? &submitter->reads : &submitter->writes,
        .id = (uintptr_t)pending,
        .user = pending->user,
        .started_us = io_now_us(front->io),
        .size = pending->size,
        .reads = pending->is_stale ? KVAPP_READS_STALE : front_reads(front),
        .is_read = pending->is_read,
        .waits_for_outcome = true,
        /* A serializable read at this server then sees the keys that were written. */
        .waits_until_applied = pending->attempt == NULL,
        .fails_without_leader = true,
        .fails_if_behind = pending->is_read, /* It then fails, and its client moves on. */
        .has_large_reply = true,
    };
    request_accept(&request);
    submit_anywhere(request, command);
}

/* Makes the request for `command`, whose encoding is in `bytes`. */
static struct pending *prepare_encoded(struct front *front, struct etcd_call *call,
                                       const struct command *command, struct buf bytes)
{
    struct pending *pending = pending_end(bytes, call);
    pending->is_read = !operation_is_write(command->operation);
    set_deadline(front, pending);
    return pending;
}

static struct pending *prepare(struct front *front, struct etcd_call *call,
                               const struct command *command)
{
    struct buf bytes = pending_begin(command->value.size + command->arguments.size);
    command_encode(command, &bytes);
    return prepare_encoded(front, call, command, bytes);
}

static void note_rights(struct pending *pending)
{
    pending->has_rights = true;
    pending->rights_version = etcd_rights_version(pending->call->front);
}

/* Prepares a call of the state machine. Without a client, nobody checks rights for it. `upload` is
 * the third argument of an extended call, or NULL. */
static struct pending *prepare_call(struct front *front, struct etcd_call *call,
                                    const struct etcd_client *client, enum etcd_call_number number,
                                    struct slice request, const struct slice *upload)
{
    const uint64_t random = number == ETCD_CALL_LEASE_GRANT ? io_random(front->io) : 0;
    const struct command command = etcd_call_head(number, random);
    struct buf bytes = pending_begin(request.size);
    const size_t mark = command_begin_arguments(&command, &bytes);
    buf_put_sized(&bytes, request);
    if (client != NULL) {
        etcd_client_put(client, &bytes);
    }
    if (upload != NULL) {
        buf_put_sized(&bytes, *upload);
    }
    command_end_arguments(&bytes, mark);
    struct pending *pending = prepare_encoded(front, call, &command, bytes);
    if (client != NULL) {
        note_rights(pending);
    }
    /* The call itself names a user of etcd. */
    if (client != NULL && !client->is_of_etcd && !pending->is_read) {
        pending->user = submit_user(front->node, client->name);
    }
    return pending;
}

/* Logs a request that fits no entry in parts, one at a time, and then its call. Only the log can
 * carry an upload, so a Txn that only reads is logged, too. */
static void submit_in_parts(struct etcd_call *call, const struct etcd_client *client,
                            enum etcd_kind kind, struct etcd_summary summary, struct slice request,
                            enum etcd_error expected, etcd_on_reply *on_reply)
{
    struct front *front = call->front;
    if (!etcd_call_count_memory(call, request.size)) {
        return;
    }
    const struct upload upload = {.id = io_random(front->io),
                                  .size = (uint32_t)request.size,
                                  .may_free = !summary.needs_space};
    struct buf reference = {0};
    upload_encode(&upload, &reference);
    const struct slice argument = buf_slice(&reference);
    summary.writes = true;
    struct pending *first = prepare_call(front, call, client, etcd_call_for(kind, &summary),
                                         slice_of(NULL, 0), &argument);
    first->on_reply = on_reply;
    first->expected = expected;
    first->upload_id = upload.id;
    first->audited = etcd_audit_begin(call, client, kind, request);
    buf_done(&reference);
    const size_t part_size =
        memory_share(front->memory, PARTS_PER_SHARE * VALUE_SIZE_MAX) / PARTS_PER_SHARE;
    for (size_t end = request.size; end > 0;) {
        const size_t offset = (end - 1) / part_size * part_size;
        const struct command command =
            upload_part(&upload, offset, slice_of(request.data + offset, end - offset));
        struct pending *part = prepare(front, call, &command);
        part->next = first;
        first = part;
        end = offset;
    }
    send_now(front, first);
}

void etcd_submit_request(struct etcd_call *call, enum etcd_kind kind, struct slice request,
                         enum etcd_error expected, etcd_on_reply *on_reply)
{
    struct etcd_summary summary;
    struct etcd_client client;
    const struct etcd_limits limits = {.size = call->front->options->etcd_max_request_bytes,
                                       .operations = call->front->options->etcd_max_txn_ops};
    if (etcd_fail(call, etcd_request_check_within(&limits, kind, request, &summary)) ||
        etcd_fail(call, etcd_rights_for_request(call, kind, request, &client))) {
        return;
    }
    etcd_note_keys(call, kind, request);
    if (request.size > ETCD_REQUEST_SIZE_MAX) {
        submit_in_parts(call, &client, kind, summary, request, expected, on_reply);
        return;
    }
    const struct slice no_upload = {0};
    struct pending *pending = prepare_call(call->front, call, &client,
                                           etcd_call_for(kind, &summary), request, &no_upload);
    pending->on_reply = on_reply;
    pending->expected = expected;
    if (summary.is_serializable && etcd_rights_allow_stale(call->front)) {
        pending->is_stale = true;
    } else if (summary.writes) {
        pending->audited = etcd_audit_begin(call, &client, kind, request);
    }
    send_now(call->front, pending);
}

void etcd_pass_request(struct etcd_call *call, struct slice request)
{
    etcd_submit_request(call, (enum etcd_kind)call->method->operation, request, ETCD_OK,
                        etcd_pass_reply);
}

void etcd_submit_attempt(struct etcd_call *call, const struct etcd_client *client,
                         enum etcd_call_number number, struct slice request,
                         struct etcd_attempt *attempt)
{
    const struct slice no_upload = {0};
    struct pending *pending = prepare_call(call->front, call, client, number, request, &no_upload);
    pending->attempt = attempt;
    pending->retry.outlasts_stall = true;
    pending->retry.is_idempotent = true;
    send_now(call->front, pending);
}

void etcd_submit_auth(struct etcd_call *call, const struct etcd_client *client, struct slice change,
                      etcd_on_reply *on_reply)
{
    struct pending *pending = prepare_call(call->front, call, client, ETCD_CALL_AUTH, change, NULL);
    pending->on_reply = on_reply;
    pending->audited = client == NULL ? NULL : etcd_audit_begin_auth(call, client, change);
    send_now(call->front, pending);
}

void etcd_submit_cleanup(struct front *front, struct slice txn)
{
    struct etcd_summary summary;
    if (view_is_serving(front->node) && etcd_request_check(ETCD_TXN, txn, &summary) == ETCD_OK) {
        send_now(front,
                 prepare_call(front, NULL, NULL, etcd_call_for(ETCD_TXN, &summary), txn, NULL));
    }
}

/* ---- waiting ---- */

void etcd_await_present(struct etcd_call *call, etcd_step *step)
{
    struct pending *pending = prepare(call->front, call, &command_barrier);
    pending->step = step;
    send_now(call->front, pending);
}

void etcd_await_present_users(struct etcd_call *call, etcd_step *step)
{
    struct pending *pending = prepare(call->front, call, &command_barrier);
    pending->step = step;
    note_rights(pending);
    send_now(call->front, pending);
}

void etcd_await_turn(struct etcd_call *call, uint64_t delay_ms, etcd_step *step)
{
    struct pending *pending = pending_end(pending_begin(0), call);
    pending->step = step;
    put_off(call->front, pending, delay_ms);
}

bool etcd_lacks_leader(const struct front *front)
{
    return view_leader(front->node) == 0 &&
           front_now_ms(front) >= view_of(front->node).leaderless_ms +
                                      3 * (uint64_t)front->config->timing.election_max_ms;
}

void etcd_submitter_init(struct etcd_submitter *submitter, struct front *front)
{
    *submitter = (struct etcd_submitter){.later_ms = UINT64_MAX};
    caller_init(&submitter->writes, front->node, on_result);
    caller_init(&submitter->reads, front->node, on_result);
    submitter->writes.has_many_clients = true;
    submitter->writes.keeps_writes = true;
    list_init(&submitter->due);
    list_init(&submitter->later);
}

void etcd_submitter_done(struct etcd_submitter *submitter)
{
    CHECK(list_empty(&submitter->due) && list_empty(&submitter->later));
    caller_done(&submitter->writes);
    caller_done(&submitter->reads);
    buf_done(&submitter->scratch);
}

/* Sends requests again whose time has come, and makes the other calls due. */
static void take_later(struct etcd_submitter *submitter, uint64_t now_ms)
{
    struct front *front = front_of(submitter->writes.node);
    struct list waiting;
    list_init(&waiting);
    list_move(&waiting, &submitter->later);
    submitter->later_ms = UINT64_MAX;
    LIST_DRAIN (struct pending, pending, &waiting, link) {
        if (is_unwanted(pending)) {
            end_with(pending, KV_ERR_NO_LEADER);
        } else if (pending->due_ms > now_ms) {
            put_off(front, pending, pending->due_ms - now_ms);
        } else if (has_old_rights(pending)) {
            end_with(pending, KV_ERR_FORBIDDEN);
        } else if (pending->size > 0) {
            send_now(front, pending);
        } else {
            put_off(front, pending, 0);
        }
    }
}

void etcd_submitter_step(struct etcd_submitter *submitter)
{
    struct front *front = front_of(submitter->writes.node);
    if (submitter->later_ms != UINT64_MAX && front_now_ms(front) >= submitter->later_ms) {
        take_later(submitter, front_now_ms(front));
    }
    if (list_empty(&submitter->due) || view_map(front->node) == NULL) {
        return;
    }
    for (int i = 0; i < STEPS_PER_TURN && !list_empty(&submitter->due); i++) {
        end_with(CONTAINER_OF(list_pop(&submitter->due), struct pending, link), 0);
    }
    if (!list_empty(&submitter->due)) {
        node_wake(front->node);
    }
}

void etcd_submitter_stop(struct etcd_submitter *submitter)
{
    list_move(&submitter->due, &submitter->later);
    submitter->later_ms = UINT64_MAX;
    LIST_EACH_SAFE (struct pending, pending, &submitter->due, link) {
        end_with(pending, KV_ERR_STOPPED);
    }
    list_init(&submitter->due);
}

/* ---- responding ---- */

enum { FIELD_HEADER = 1 };
enum { HEADER_CLUSTER_ID = 1, HEADER_MEMBER_ID, HEADER_REVISION, HEADER_RAFT_TERM };

void etcd_put_header(const struct front *front, int64_t revision, struct buf *out)
{
    const size_t begin = protobuf_begin(out, FIELD_HEADER);
    const struct group_view view = view_of(front->node);
    protobuf_put_number(out, HEADER_CLUSTER_ID, view.cluster_id);
    protobuf_put_number(out, HEADER_MEMBER_ID, front->config->id);
    protobuf_put_number(out, HEADER_REVISION, (uint64_t)revision);
    protobuf_put_number(out, HEADER_RAFT_TERM, view.term);
    protobuf_end(out, begin);
}

void etcd_send_header(struct etcd_call *call, int64_t revision, size_t size)
{
    struct buf *header = &submitter_of(call->front)->scratch;
    etcd_put_header(call->front, revision, header);
    etcd_call_send_begin(call, header->size + size);
    etcd_call_send_more(call, buf_slice(header));
    buf_clear(header);
}

void etcd_send(struct etcd_call *call, int64_t revision, struct slice fields)
{
    etcd_send_header(call, revision, fields.size);
    etcd_call_send_more(call, fields);
}

void etcd_respond(struct etcd_call *call, int64_t revision, struct slice fields)
{
    etcd_send(call, revision, fields);
    etcd_call_finish(call, CALL_OK, NULL);
}

bool etcd_fail(struct etcd_call *call, enum etcd_error error)
{
    if (error == ETCD_ERR_NO_LEADER && !call->needs_leader) {
        error = ETCD_ERR_TIMEOUT;
    }
    if (error != ETCD_OK) {
        etcd_call_finish(call, etcd_error_code(error), etcd_error_text(error));
    }
    return error != ETCD_OK;
}

void etcd_pass_reply(struct etcd_call *call, const struct etcd_reply *reply)
{
    etcd_respond(call, reply->revision, reply->fields);
}
