/* Implements the etcd_keys_* calls of links.h with the messages of etcd's rpc.proto. */
#include "tools/connection/etcd_fields.h"
#include "tools/connection/grpc_link.h"

/* Sends and frees the request. Sets the status and the revision of the reply. */
static struct slice call(struct grpc_link *link, const char *method, bool is_write,
                         struct buf *request, struct kvapp_reply *ret_reply)
{
    struct slice response;
    const int status = grpc_link_call(link, method, is_write, buf_slice(request), &response);
    buf_done(request);
    *ret_reply = (struct kvapp_reply){
        .status = status,
        .revision = protobuf_number(protobuf_bytes(response, HEADER), HEADER_REVISION)};
    return response;
}

static struct slice call_range(struct grpc_link *link, struct buf *request,
                               struct kvapp_reply *ret_reply)
{
    protobuf_put_number(request, RANGE_SERIALIZABLE, grpc_link_reads_stale(link));
    return call(link, "KV/Range", false, request, ret_reply);
}

/* ---- single keys ---- */

/* Returns the KeyValue. */
static struct slice read_key(struct grpc_link *link, struct slice key,
                             struct kvapp_reply *ret_reply)
{
    struct buf request = {0};
    protobuf_put_bytes(&request, KEY, key);
    const struct slice found = protobuf_bytes(call_range(link, &request, ret_reply), RANGE_KVS);
    if (found.size > 0) {
        ret_reply->revision = protobuf_number(found, KV_MODIFIED);
    } else if (ret_reply->status == 0) {
        ret_reply->status = KV_ERR_NOT_FOUND;
    }
    return found;
}

int etcd_keys_get(struct grpc_link *link, struct slice key, struct kvapp_reply *ret_reply)
{
    const struct slice value = protobuf_bytes(read_key(link, key, ret_reply), KV_VALUE);
    ret_reply->data = value.data;
    ret_reply->size = value.size;
    return ret_reply->status;
}

int etcd_keys_stat(struct grpc_link *link, struct slice key, struct kvapp_reply *ret_reply,
                   struct kvapp_stat *ret_stat)
{
    const struct slice found = read_key(link, key, ret_reply);
    const uint64_t lease = protobuf_number(found, KV_LEASE);
    *ret_stat = (struct kvapp_stat){
        .created = protobuf_number(found, KV_CREATED),
        .revision = ret_reply->revision,
        .version = protobuf_number(found, KV_VERSION),
        .size = protobuf_bytes(found, KV_VALUE).size,
        .ttl_ms = UINT64_MAX,
    };
    if (lease != 0) {
        struct buf request = {0};
        struct kvapp_reply reply;
        protobuf_put_number(&request, LEASE_ID, lease);
        const struct slice response = call(link, "Lease/LeaseTimeToLive", false, &request, &reply);
        const int64_t seconds = (int64_t)protobuf_number(response, LEASE_TTL);
        ret_reply->status = seconds < 0 ? KV_ERR_NOT_FOUND : reply.status;
        ret_stat->ttl_ms = seconds <= 0 ? 1 : (uint64_t)seconds * 1000;
    }
    return ret_reply->status;
}

/* Executes and frees a put or delete in a Txn, which reads the key if the condition fails. Returns
 * the response to the operation. */
static struct slice write_if(struct grpc_link *link, struct slice key, uint32_t kind,
                             struct buf *operation, const struct kvapp_how *how,
                             struct kvapp_reply *ret_reply)
{
    struct buf txn = {0};
    if (how->only_if != KVAPP_ALWAYS) {
        CHECK(how->only_if == KVAPP_IF_ABSENT || how->only_if == KVAPP_IF_REVISION);
        etcd_put_revision_compare(&txn, key, how->revision);
        const size_t failure = protobuf_begin(&txn, TXN_FAILURE);
        const size_t range = protobuf_begin(&txn, OP_RANGE);
        protobuf_put_bytes(&txn, KEY, key);
        protobuf_put_number(&txn, RANGE_KEYS_ONLY, 1);
        protobuf_end(&txn, range);
        protobuf_end(&txn, failure);
    }
    const size_t success = protobuf_begin(&txn, TXN_SUCCESS);
    protobuf_put_message(&txn, kind, buf_slice(operation));
    protobuf_end(&txn, success);
    buf_done(operation);
    const struct slice response = call(link, "KV/Txn", true, &txn, ret_reply);
    const struct slice result = protobuf_bytes(response, TXN_RESPONSES);
    if (ret_reply->status == 0 && protobuf_number(response, TXN_SUCCEEDED) == 0) {
        const struct slice found = protobuf_bytes(protobuf_bytes(result, OP_RANGE), RANGE_KVS);
        ret_reply->status = KV_ERR_CONDITION;
        ret_reply->revision = protobuf_number(found, KV_MODIFIED);
    }
    return protobuf_bytes(result, kind);
}

int etcd_keys_put(struct grpc_link *link, struct slice key, struct slice value,
                  const struct kvapp_how *how, struct kvapp_reply *ret_reply)
{
    struct buf request = {0};
    uint64_t lease = 0;
    if (how->ttl_ms != 0) {
        protobuf_put_number(&request, GRANT_TTL, (how->ttl_ms + 999) / 1000);
        /* An unused lease expires, so the outcome of the grant does not matter. */
        lease =
            protobuf_number(call(link, "Lease/LeaseGrant", false, &request, ret_reply), GRANTED_ID);
        if (ret_reply->status != 0) {
            return ret_reply->status;
        }
    }
    protobuf_put_bytes(&request, KEY, key);
    protobuf_put_bytes(&request, PUT_VALUE, value);
    protobuf_put_number(&request, PUT_LEASE, lease);
    (void)write_if(link, key, OP_PUT, &request, how, ret_reply);
    return ret_reply->status;
}

int etcd_keys_delete(struct grpc_link *link, struct slice key, const struct kvapp_how *how,
                     struct kvapp_reply *ret_reply)
{
    struct buf request = {0};
    protobuf_put_bytes(&request, KEY, key);
    const struct slice response = write_if(link, key, OP_DELETE, &request, how, ret_reply);
    if (ret_reply->status == 0 && protobuf_number(response, DELETED) == 0) {
        ret_reply->status = KV_ERR_NOT_FOUND;
    }
    return ret_reply->status;
}

/* ---- ranges ---- */

/* Appends the bounds of the keys that have the prefix and are between start and end. */
static void put_bounds(const struct kvapp_range *range, struct buf *request)
{
    const struct slice zero = slice_of("", 1); /* the first key; as the end: no end */
    const struct slice prefix = slice_of(range->prefix, range->prefix_size);
    struct slice start = slice_of(range->start, range->start_size);
    struct slice end = slice_of(range->end, range->end_size);
    struct buf after = {0}; /* the first key after those with the prefix */
    buf_append_slice(&after, prefix);
    while (after.size > 0 && ++after.data[after.size - 1] == 0) {
        after.size--;
    }
    start = slice_compare(prefix, start) > 0 ? prefix : start;
    if (slice_equal(end, zero)) {
        start = end = slice_of("\1", 1); /* No key is below this end. */
    } else if (after.size > 0 && (end.size == 0 || slice_compare(buf_slice(&after), end) < 0)) {
        end = buf_slice(&after);
    }
    protobuf_put_bytes(request, KEY, start.size == 0 ? zero : start);
    protobuf_put_bytes(request, RANGE_END, end.size == 0 ? zero : end);
    buf_done(&after);
}

int etcd_keys_list(struct grpc_link *link, const struct kvapp_range *range,
                   struct kvapp_reply *ret_reply)
{
    struct buf request = {0};
    put_bounds(range, &request);
    protobuf_put_number(&request, RANGE_LIMIT, range->limit);
    protobuf_put_number(&request, RANGE_KEYS_ONLY, !range->values);
    const struct slice response = call_range(link, &request, ret_reply);
    struct buf *page = grpc_link_page(link);
    struct reader fields = reader_of(response);
    for (struct protobuf_field field; protobuf_next(&fields, &field);) {
        if (field.number != RANGE_KVS) {
            continue;
        }
        ret_reply->count++;
        buf_put_sized(page, protobuf_bytes(field.bytes, KEY));
        if (range->values) {
            buf_put_sized(page, protobuf_bytes(field.bytes, KV_VALUE));
            buf_put_u64(page, protobuf_number(field.bytes, KV_MODIFIED));
        }
    }
    ret_reply->more = protobuf_number(response, RANGE_MORE) != 0;
    ret_reply->data = page->data;
    ret_reply->size = page->size;
    return ret_reply->status;
}

int etcd_keys_delete_range(struct grpc_link *link, const struct kvapp_range *range,
                           struct kvapp_reply *ret_reply)
{
    struct buf request = {0};
    put_bounds(range, &request);
    const struct slice response = call(link, "KV/DeleteRange", true, &request, ret_reply);
    ret_reply->count = protobuf_number(response, DELETED);
    return ret_reply->status;
}
