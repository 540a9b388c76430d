/*
 * Puts many keys with one Txn, in which each key has a nested Txn with its own condition. The
 * conditions make it safe to repeat a Txn whose outcome is unknown. If the server rejects a Txn,
 * because of a limit or one key's lease, the Txn is split in half and retried.
 */
#include "tools/undo/writers.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/protobuf.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "etcd/state/versions.h"
#include "store/values/tombstones.h"
#include "tools/connection/etcd_fields.h"
#include "tools/connection/grpc_link.h"
#include "tools/undo/etcd_operations.h"

#include <stdlib.h>
#include <unistd.h>

enum {
    TXN_KEYS_MAX = 120, /* By default, a Txn may have 128 operations. */
    TXN_SIZE_MAX = 512 * 1024,
    RETRY_MS = 50,
    GRACE_MS = 3000, /* for the last reply after Ctrl-C */
    COMPARE_RESULT = 1,
    RESULT_EQUAL = 0,
    RESULT_NOT_EQUAL = 3,
};

struct etcd_write {
    struct buf key;
    struct buf value;
    int64_t lease;
    uint64_t revision;      /* that the key must have; 0: it must be missing */
    uint64_t seen_revision; /* plan_seen_revision */
    bool deletes;
};

struct etcd_writer {
    struct key_writer *base;
    struct kvapp_client *client;
    struct grpc_link *link;
    uint32_t timeout_ms;
    struct etcd_write writes[TXN_KEYS_MAX];
    size_t count;
    size_t size;
    int64_t granted; /* the last lease */
    struct buf request;
    bool has_retried; /* The last call was sent more than once. */
    uint64_t give_up_ns;
};

/* A Txn that is abandoned immediately could be applied after the last look at the log. */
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
    writer->give_up_ns = 0;
    kvapp_client_interrupt_when(writer->client, gives_up, writer);
    for (writer->has_retried = false;; writer->has_retried = true) {
        const int status =
            grpc_link_call(writer->link, method, true, buf_slice(&writer->request), ret_response);
        const bool is_transient = status == KV_ERR_OUTCOME_UNKNOWN || status == KV_ERR_TIMEOUT ||
                                  status == KV_ERR_CONNECTION;
        if (!is_transient || clock_now_ns() >= until_ns || gives_up(writer)) {
            return status;
        }
        (void)usleep(RETRY_MS * 1000);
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

static void encode_compare(struct slice key, uint64_t result, uint64_t revision,
                           uint64_t seen_revision, struct buf *out)
{
    const size_t compare = protobuf_begin(out, TXN_COMPARE);
    protobuf_put_number(out, COMPARE_RESULT, result);
    protobuf_put_number(out, COMPARE_TARGET, TARGET_MODIFIED);
    protobuf_put_bytes(out, COMPARE_KEY, key);
    protobuf_put_number(out, COMPARE_MODIFIED, revision);
    protobuf_put_number(out, COMPARE_SEEN_REVISION, seen_revision);
    protobuf_end(out, compare);
}

static void encode_write(struct etcd_writer *writer, const struct etcd_write *write)
{
    struct buf *out = &writer->request;
    const size_t outer = protobuf_begin(out, TXN_SUCCESS);
    const size_t txn = protobuf_begin(out, OP_TXN);
    if (!writer->base->plan->replaces) {
        encode_compare(buf_slice(&write->key), RESULT_EQUAL, write->revision, write->seen_revision,
                       out);
    }
    const size_t success = protobuf_begin(out, TXN_SUCCESS);
    const size_t request = protobuf_begin(out, write->deletes ? OP_DELETE : OP_PUT);
    protobuf_put_bytes(out, KEY, buf_slice(&write->key));
    if (!write->deletes) {
        protobuf_put_bytes(out, PUT_VALUE, buf_slice(&write->value));
        protobuf_put_number(out, PUT_LEASE, (uint64_t)write->lease);
    }
    protobuf_end(out, request);
    protobuf_end(out, success);
    protobuf_end(out, txn);
    protobuf_end(out, outer);
}

static void note_result(const struct etcd_writer *writer, const struct etcd_write *write,
                        enum send_result result)
{
    plan_note_send(writer->base->plan,
                   (struct key_name){ETCD_KEYS_DATABASE, buf_slice(&write->key)}, result);
}

/* After a retry, a failed condition may be due to the first attempt. */
static int note_rejected(struct etcd_writer *writer, const struct etcd_write *write,
                         bool has_retried)
{
    struct slice response = {0};
    buf_clear(&writer->request);
    protobuf_put_bytes(&writer->request, KEY, buf_slice(&write->key));
    const int status = has_retried ? call(writer, "KV/Range", &response) : 0;
    const struct slice found = protobuf_bytes(response, RANGE_KVS);
    const bool has_value =
        found.size > 0 && slice_equal(protobuf_bytes(found, KV_VALUE), buf_slice(&write->value));
    if (!has_value) {
        note_result(writer, write, SEND_RACED);
    }
    return status;
}

static int send_txn(struct etcd_writer *writer, const struct etcd_write *writes, size_t count)
{
    struct slice response = {0};
    buf_clear(&writer->request);
    encode_compare(buf_slice(&writes[0].key), RESULT_NOT_EQUAL, OWN_TXN_MARK, 0, &writer->request);
    for (size_t i = 0; i < count; i++) {
        encode_write(writer, &writes[i]);
    }
    int status = call(writer, "KV/Txn", &response);
    const bool has_retried = writer->has_retried;
    bool is_written[TXN_KEYS_MAX] = {false};
    struct reader fields = reader_of(response);
    size_t at = 0;
    for (struct protobuf_field field;
         status == 0 && at < count && protobuf_next(&fields, &field);) {
        if (field.number == TXN_RESPONSES) {
            is_written[at++] =
                protobuf_number(protobuf_bytes(field.bytes, OP_TXN), TXN_SUCCEEDED) != 0;
        }
    }
    for (size_t i = 0; i < count && status == 0; i++) {
        note_result(writer, &writes[i], SEND_ACCEPTED);
        status = is_written[i] ? 0 : note_rejected(writer, &writes[i], has_retried);
    }
    return status;
}

static bool check(struct etcd_writer *writer, int status)
{
    kvapp_client_interrupt_when(writer->client, NULL, NULL);
    return status == 0 || key_writer_fail(writer->base, status);
}

bool etcd_writer_flush(struct etcd_writer *writer)
{
    int status = 0;
    size_t step = writer->count;
    for (size_t at = 0; at < writer->count && status == 0;) {
        const size_t count = least(step, writer->count - at);
        status = send_txn(writer, &writer->writes[at], count);
        if (status == KV_ERR_INVALID && count > 1) {
            step = count / 2;
        } else if (status == KV_ERR_INVALID && error_has(writer, "lease not found")) {
            note_result(writer, &writer->writes[at++], SEND_EXPIRED);
        } else if (status == KV_ERR_INVALID) {
            text_copy(writer->base->refusal, sizeof writer->base->refusal,
                      slice_of_string(kvapp_client_error(writer->client)));
            note_result(writer, &writer->writes[at++], SEND_REFUSED);
        } else {
            at += count;
        }
        status = status == KV_ERR_INVALID ? 0 : status;
    }
    for (size_t i = 0; i < writer->count; i++) {
        buf_done(&writer->writes[i].key);
        buf_done(&writer->writes[i].value);
    }
    writer->count = 0;
    writer->size = 0;
    return check(writer, status);
}

bool etcd_writer_add(struct etcd_writer *writer, const struct planned_key *key)
{
    struct etcd_version version = {0};
    if (key->intended != NULL) {
        version = etcd_version_of(key->intended);
    }
    const size_t size = 2 * key->key.name.size + version.value.size;
    if ((writer->count == TXN_KEYS_MAX || writer->size + size > TXN_SIZE_MAX) &&
        !etcd_writer_flush(writer)) {
        return false;
    }
    if (key->lease_ttl != 0 && version.lease != writer->granted &&
        !check(writer, grant(writer, version.lease, key->lease_ttl))) {
        return false;
    }
    struct etcd_write *write = &writer->writes[writer->count++];
    *write = (struct etcd_write){.lease = version.lease,
                                 .revision = key->present == NULL ? 0 : key->present->facts.modify,
                                 .seen_revision = plan_seen_revision(writer->base->plan),
                                 .deletes = key->intended == NULL};
    buf_append_slice(&write->key, key->key.name);
    buf_append_slice(&write->value, version.value);
    writer->size += size;
    return true;
}

struct etcd_writer *etcd_writer_new(struct key_writer *base)
{
    struct etcd_writer *writer = memory_new(1, sizeof *writer);
    writer->base = base;
    writer->client = base->client;
    writer->link = grpc_link_new(base->client);
    writer->timeout_ms = base->timeout_ms;
    return writer;
}

void etcd_writer_free(struct etcd_writer *writer)
{
    CHECK(writer->count == 0);
    buf_done(&writer->request);
    grpc_link_free(writer->link);
    free(writer);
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
