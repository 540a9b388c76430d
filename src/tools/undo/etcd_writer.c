/*
 * Puts many keys with one Txn, in which each key has a nested Txn with its own condition. The
 * conditions make it safe to repeat a Txn whose outcome is unknown. If the server rejects a Txn,
 * for its limits or for one key's lease, its halves are sent separately.
 */
#include "tools/undo/writers.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/protobuf.h"
#include "state/etcd/versions.h"
#include "tools/common/interrupt.h"
#include "tools/connection/etcd_fields.h"
#include "tools/connection/grpc_link.h"

enum {
    TXN_KEYS_MAX = 120, /* By default, a Txn may have 128 operations. */
    TXN_SIZE_MAX = 512 * 1024,
    RETRY_MS = 50,
    GRACE_MS = 3000, /* for the last reply after Ctrl-C */
    COMPARE_RESULT = 1,
    RESULT_NOT_EQUAL = 3,
};

/* The slices point into the state of the moment. */
struct etcd_put {
    struct slice key;
    struct etcd_version version;
    uint64_t revision;
};

struct etcd_writer {
    struct plan *plan; /* NULL: delete the keys instead */
    struct kvapp_client *client;
    struct grpc_link *link;
    uint32_t timeout_ms;
    struct etcd_put puts[TXN_KEYS_MAX];
    size_t count;
    size_t size;
    int64_t granted; /* the last lease */
    struct buf request;
    bool has_retried; /* The last call was sent more than once. */
    uint64_t give_up_ns;
    char refusal[256];
};

/* A Txn that is abandoned immediately could be applied after the follower's last look at the log.
 */
static bool gives_up(void *context)
{
    struct etcd_writer *writer = context;
    if (writer->give_up_ns == 0 && interrupt_pending()) {
        writer->give_up_ns = clock_now_ns() + GRACE_MS * 1000000ULL;
    }
    return writer->give_up_ns != 0 && clock_now_ns() >= writer->give_up_ns;
}

static bool error_has(const struct etcd_writer *writer, const char *text)
{
    return strstr(kvapp_client_error(writer->client), text) != NULL;
}

/* Sends writer->request until the cluster replies, or the timeout has passed. */
static int call(struct etcd_writer *writer, const char *method, struct slice *ret_response)
{
    const uint64_t until_ns = clock_now_ns() + writer->timeout_ms * 1000000ULL;
    for (writer->has_retried = false;; writer->has_retried = true) {
        const int status =
            grpc_link_call(writer->link, method, true, buf_slice(&writer->request), ret_response);
        const bool is_transient = status == KV_ERR_OUTCOME_UNKNOWN || status == KV_ERR_TIMEOUT ||
                                  status == KV_ERR_CONNECTION;
        if (!is_transient || clock_now_ns() >= until_ns || gives_up(writer)) {
            return status;
        }
        const struct timespec pause = {.tv_nsec = RETRY_MS * 1000L * 1000};
        (void)nanosleep(&pause, NULL);
    }
}

/* The lease gets its old id, so an application that still knows it can keep it alive. */
static int grant(struct etcd_writer *writer, int64_t id, int64_t ttl)
{
    struct slice response;
    buf_clear(&writer->request);
    protobuf_put_number(&writer->request, GRANT_TTL, (uint64_t)ttl);
    protobuf_put_number(&writer->request, GRANT_ID, (uint64_t)id);
    writer->granted = id;
    const int status = call(writer, "Lease/LeaseGrant", &response);
    return status == KV_ERR_INVALID && error_has(writer, "lease already exists") ? 0 : status;
}

static void encode_mark(struct slice key, struct buf *out)
{
    const size_t compare = protobuf_begin(out, TXN_COMPARE);
    protobuf_put_number(out, COMPARE_RESULT, RESULT_NOT_EQUAL);
    protobuf_put_number(out, COMPARE_TARGET, TARGET_MODIFIED);
    protobuf_put_bytes(out, COMPARE_KEY, key);
    protobuf_put_number(out, COMPARE_MODIFIED, OWN_TXN_MARK);
    protobuf_end(out, compare);
}

static void encode_write(struct etcd_writer *writer, const struct etcd_put *put)
{
    struct buf *out = &writer->request;
    const bool deletes = writer->plan == NULL;
    const size_t outer = protobuf_begin(out, TXN_SUCCESS);
    const size_t txn = protobuf_begin(out, OP_TXN);
    if (deletes || !writer->plan->replaces) {
        etcd_put_revision_compare(out, put->key, put->revision);
    }
    const size_t success = protobuf_begin(out, TXN_SUCCESS);
    const size_t request = protobuf_begin(out, deletes ? OP_DELETE : OP_PUT);
    protobuf_put_bytes(out, KEY, put->key);
    if (!deletes) {
        protobuf_put_bytes(out, PUT_VALUE, put->version.value);
        protobuf_put_number(out, PUT_LEASE, (uint64_t)put->version.lease);
    }
    protobuf_end(out, request);
    protobuf_end(out, success);
    protobuf_end(out, txn);
    protobuf_end(out, outer);
}

/* After a retry, a failed condition may be due to the first attempt. */
static int count_rejected(struct etcd_writer *writer, const struct etcd_put *put, bool has_retried)
{
    struct slice response = {0};
    buf_clear(&writer->request);
    protobuf_put_bytes(&writer->request, KEY, put->key);
    const int status = has_retried ? call(writer, "KV/Range", &response) : 0;
    const struct slice found = protobuf_bytes(response, RANGE_KVS);
    if (found.size > 0 && slice_equal(protobuf_bytes(found, KV_VALUE), put->version.value)) {
        writer->plan->restored++;
    } else {
        tally_add(&writer->plan->tally, OUTCOME_RACED, 0, put->key);
    }
    return status;
}

static int send_txn(struct etcd_writer *writer, const struct etcd_put *puts, size_t count)
{
    struct slice response;
    buf_clear(&writer->request);
    if (writer->plan != NULL && writer->plan->later->mistake_end != 0) {
        encode_mark(puts[0].key, &writer->request);
    }
    for (size_t i = 0; i < count; i++) {
        encode_write(writer, &puts[i]);
    }
    int status = call(writer, "KV/Txn", &response);
    if (writer->plan == NULL) {
        return status;
    }
    const bool has_retried = writer->has_retried;
    bool is_put[TXN_KEYS_MAX] = {false};
    struct reader fields = reader_of(response);
    size_t at = 0;
    for (struct protobuf_field field; at < count && protobuf_next(&fields, &field);) {
        if (field.number == TXN_RESPONSES) {
            is_put[at++] = protobuf_number(protobuf_bytes(field.bytes, OP_TXN), TXN_SUCCEEDED) != 0;
        }
    }
    for (size_t i = 0; i < count && status == 0; i++) {
        writer->plan->restored += is_put[i];
        status = is_put[i] ? 0 : count_rejected(writer, &puts[i], has_retried);
    }
    return status;
}

static int flush(struct etcd_writer *writer)
{
    size_t step = writer->count;
    for (size_t at = 0; at < writer->count;) {
        if (writer->plan != NULL && interrupt_pending()) {
            return KV_ERR_STOPPED;
        }
        const size_t count = least(step, writer->count - at);
        const int status = send_txn(writer, &writer->puts[at], count);
        if (status == KV_ERR_INVALID && count > 1) {
            step = count / 2;
            continue;
        }
        if (status != 0 && (status != KV_ERR_INVALID || writer->plan == NULL)) {
            return status;
        }
        if (status == KV_ERR_INVALID && error_has(writer, "lease not found")) {
            tally_add(&writer->plan->tally, OUTCOME_EXPIRED, 0, writer->puts[at].key);
        } else if (status == KV_ERR_INVALID) {
            tally_add(&writer->plan->tally, OUTCOME_REFUSED, 0, writer->puts[at].key);
            text_copy(writer->refusal, sizeof writer->refusal,
                      slice_of_string(kvapp_client_error(writer->client)));
        }
        at += count;
    }
    writer->count = 0;
    writer->size = 0;
    return 0;
}

static int add_key(struct etcd_writer *writer, const struct planned_key *key)
{
    const struct etcd_put put = {key->item->key, etcd_version_of(key->item), key->revision};
    const size_t size = 2 * put.key.size + put.version.value.size;
    int status = 0;
    if (writer->count == TXN_KEYS_MAX || writer->size + size > TXN_SIZE_MAX) {
        status = flush(writer);
    }
    if (status == 0 && key->lease_ttl != 0 && put.version.lease != writer->granted) {
        status = grant(writer, put.version.lease, key->lease_ttl);
    }
    if (status == 0) {
        writer->puts[writer->count++] = put;
        writer->size += size;
    }
    return status;
}

bool write_etcd_keys(struct plan *plan, struct kvapp_client *client, uint32_t timeout_ms,
                     char *error, size_t error_size)
{
    struct etcd_writer writer = {
        .plan = plan, .client = client, .link = grpc_link_new(client), .timeout_ms = timeout_ms};
    struct key_walk walk = {0};
    int status = 0;
    kvapp_client_interrupt_when(client, gives_up, &writer);
    for (struct planned_key key; status == 0 && plan_next(plan, &walk, &key);) {
        status = add_key(&writer, &key);
    }
    status = interrupt_pending() ? KV_ERR_STOPPED : status != 0 ? status : flush(&writer);
    if (status == 0 || interrupt_pending()) {
        text_copy(error, error_size, slice_of_string(status == 0 ? writer.refusal : "interrupted"));
    } else {
        (void)snprintf(error, error_size, "%s: %s", kvapp_err_sentence(status),
                       kvapp_client_error(client));
    }
    buf_done(&writer.request);
    grpc_link_free(writer.link);
    kvapp_client_free(client);
    return status == 0;
}

int delete_etcd_keys(struct slice keys, struct kvapp_client *client, uint32_t timeout_ms)
{
    struct etcd_writer writer = {
        .client = client, .link = grpc_link_new(client), .timeout_ms = timeout_ms};
    struct reader rest = reader_of(keys);
    int status = 0;
    for (struct revived_key key; status == 0 && revived_key_next(&rest, &key);) {
        writer.puts[writer.count++] = (struct etcd_put){.key = key.name, .revision = key.revision};
        if (rest.left == 0 || writer.count == TXN_KEYS_MAX) {
            status = flush(&writer);
        }
    }
    buf_done(&writer.request);
    grpc_link_free(writer.link);
    return status;
}

int read_etcd_cluster_id(struct kvapp_client *client, uint64_t *ret_id)
{
    struct grpc_link *link = grpc_link_new(client);
    struct slice response;
    const int status =
        grpc_link_call(link, "Cluster/MemberList", false, slice_of(NULL, 0), &response);
    if (status == 0) {
        *ret_id = protobuf_number(protobuf_bytes(response, HEADER), HEADER_CLUSTER_ID);
    }
    grpc_link_free(link);
    return status;
}
