/*
 * The part of etcd's API that the simulator uses, written down from etcd's description and not
 * taken from the product: calls, fields, and the few keys and leases of a run.
 */
#ifndef SIM_ETCD_API_H
#define SIM_ETCD_API_H

#include "base/protobuf.h"

enum {
    API_KEYS = 6,   /* "k0" to "k5" */
    API_LEASES = 4, /* with the ids 1 to 4 */
    API_TTL_MAX = 4,
    /* An unknown field of every request, by which the simulator finds the request in the log. */
    API_REQUEST_NUMBER = 100,
};

/* The first four are also the fields of a RequestOp and of a ResponseOp. */
enum api_call {
    API_RANGE = 1,
    API_PUT,
    API_DELETE,
    API_TXN,
    API_COMPACT,
    API_GRANT,
    API_REVOKE,
    API_KEEP_ALIVE,
    API_TIME_TO_LIVE,
    API_CALLS,
};

enum { API_KEY = 1, API_RANGE_END = 2 }; /* in all messages that begin with a range of keys */
enum { API_HEADER = 1, API_HEADER_REVISION = 3 };
enum { KV_KEY = 1, KV_CREATE, KV_MODIFY, KV_VERSION, KV_VALUE, KV_LEASE };

enum {
    RANGE_LIMIT = 3,
    RANGE_REVISION,
    RANGE_ORDER,
    RANGE_TARGET,
    RANGE_SERIALIZABLE,
    RANGE_KEYS_ONLY,
    RANGE_COUNT_ONLY,
    RANGE_MODIFY_MIN,
    RANGE_CREATE_MAX = 13,
};
enum { SORT_ASCEND = 1, SORT_DESCEND };
enum { SORT_BY_KEY, SORT_BY_VERSION, SORT_BY_CREATE, SORT_BY_MODIFY };
enum { RANGE_PAIRS = 2, RANGE_MORE, RANGE_COUNT };

enum { PUT_VALUE = 2, PUT_LEASE, PUT_WANTS_PREVIOUS, PUT_KEEPS_VALUE, PUT_KEEPS_LEASE };
enum { PUT_PREVIOUS = 2 };
enum { DELETE_WANTS_PREVIOUS = 3 };
enum { DELETE_COUNT = 2, DELETE_PREVIOUS };

enum { TXN_IF = 1, TXN_THEN, TXN_ELSE };
enum { TXN_SUCCEEDED = 2, TXN_RESPONSES };
/* The field of a compare's operand is IF_OPERAND plus its target. */
enum { IF_RELATION = 1, IF_TARGET, IF_KEY, IF_OPERAND, IF_RANGE_END = 64 };
enum { IS_EQUAL, IS_GREATER, IS_LESS, IS_NOT_EQUAL };
enum { IF_VERSION, IF_CREATE, IF_MODIFY, IF_VALUE, IF_LEASE };

enum { COMPACT_TO = 1 };
enum { GRANT_TTL = 1, GRANT_ID };
enum { LEASE_ASKED = 1, LEASE_WANTS_KEYS };
enum { LEASE_ID = 2, LEASE_TTL, LEASE_GRANTED_TTL, LEASE_KEY };

enum { WATCH_CREATE = 1, WATCH_CANCEL, WATCH_PROGRESS };
enum { CREATE_START = 3, CREATE_WANTS_PROGRESS, CREATE_FILTER, CREATE_WANTS_PREVIOUS, CREATE_ID };
enum { CANCEL_ID = 1 };
enum { FILTER_PUTS, FILTER_DELETES };
enum { WATCHED_ID = 2, WATCHED_CREATED, WATCHED_CANCELED, WATCHED_COMPACTED, WATCHED_EVENT = 11 };
enum { EVENT_IS_DELETE = 1, EVENT_PAIR, EVENT_PREVIOUS };

/* Returns the path of a call, such as "/etcdserverpb.KV/Put". */
const char *api_path(enum api_call call);

/* Returns the name of a key. Key number API_KEYS sorts after all others. */
struct slice api_key(size_t key);
bool api_key_is_in(size_t key, struct slice first, struct slice end);

static inline int64_t api_number(struct slice message, uint32_t field)
{
    return (int64_t)protobuf_number(message, field);
}

static inline void api_put_number(struct buf *out, uint32_t field, int64_t number)
{
    protobuf_put_number(out, field, (uint64_t)number);
}

/* Returns the revision in the header of a response. */
static inline int64_t api_revision(struct slice response)
{
    return api_number(protobuf_bytes(response, API_HEADER), API_HEADER_REVISION);
}

/* Advances to the next embedded message with this field number. Returns false at the end. */
bool api_next(struct reader *message, uint32_t field, struct slice *ret_inner);

/* These append a response or an event as canonical text, which does not depend on the order of
 * different fields. Fields that vary with the responding server are omitted. */
void api_describe(enum api_call call, struct slice response, struct buf *out);
void api_describe_event(struct slice event, struct buf *out);

#endif
