/*
 * The internal calls (store/commands/internal_call.h) that change etcd's keyspace, or read it in a
 * Txn.
 *
 *     etcd_request_check ──► etcd_call_make ──► the log, or a read ──► etcd_reply_decode
 *
 * An extended call is checked against etcd_largest_limits. Options only limit what a server accepts
 * from its own clients, so servers with different options apply the log identically.
 *
 * The data of a reply are one VALUE_BYTES (store/encoding/reply_value.h) of at most
 * LOCAL_REPLY_SIZE_MAX:
 *
 *     error u8 │ revision u64 │ the fields of the response, without its header
 */
#ifndef ETCD_STATE_CALLS_H
#define ETCD_STATE_CALLS_H

#include "etcd/state/request.h"
#include "store/commands/internal_call.h"
#include "store/encoding/command.h"

struct map;

/* The numbers of the calls. */
enum etcd_call_number {
    ETCD_CALL_FIRST = INTERNAL_CALL_FIRST,
    ETCD_CALL_PUT = ETCD_CALL_FIRST,
    ETCD_CALL_DELETE_RANGE,
    ETCD_CALL_TXN,
    ETCD_CALL_TXN_WITHOUT_PUTS, /* It is not refused when memory or disk are full. */
    ETCD_CALL_TXN_READ,
    ETCD_CALL_COMPACT,
    ETCD_CALL_LEASE_GRANT,
    ETCD_CALL_LEASE_REVOKE,
    ETCD_CALL_LEASE_KEEP_ALIVE,
    /* The leader logs these two automatically. Field 1 of the request limits their work. */
    ETCD_CALL_END_LEASES, /* revokes expired leases, each in its own revision */
    ETCD_CALL_SWEEP,      /* removes history that is compacted */
    ETCD_CALL_AUTH,       /* changes users and roles: see auth.h */
    ETCD_CALL_END,
};

/* Returns the call for a request that has passed the check with this summary. A Range is not a
 * call: see range.h. */
enum etcd_call_number etcd_call_for(enum etcd_kind kind, const struct etcd_summary *summary);

/*
 * Returns a CALL or READ_CALL. Its arguments are in `arguments`, which is cleared first. A lease
 * grant with id 0 gets an unused id derived from `random`; other calls ignore that number.
 */
struct command etcd_call_make(enum etcd_call_number number, struct slice request, uint64_t random,
                              struct buf *arguments);
/* The same without the arguments, for command_begin_arguments. */
struct command etcd_call_head(enum etcd_call_number number, uint64_t random);

/* Returns the total size of the values that the puts of a CALL keep (`ignore_value`) and therefore
 * store again; 0 for any other call. If `map` is NULL, returns an upper bound. */
uint64_t etcd_call_kept_size(const struct map *map, const struct command *call);

/* The reply to a revoke has this field, with the id, if keys of the lease remain to be deleted. It
 * is not for clients. */
enum { ETCD_REVOKE_ENDING_ID = 2 };

struct etcd_reply {
    enum etcd_error error; /* With an error, nothing has changed, and there are no fields. */
    int64_t revision;      /* of the keyspace after the call, for the header */
    struct slice fields;   /* borrowed */
};

/* Decodes the data of a reply with status 0. Other bytes give ETCD_ERR_MALFORMED. A keepalive of an
 * unknown lease is no error: its response has the id and no TTL. */
struct etcd_reply etcd_reply_decode(struct slice data);

/* Returns the row of the call with this number, or NULL. */
const struct command_row *etcd_call_row(int64_t number);

/* ---- describe.c ---- */

/* Appends a space and a key or value, in a form that is safe to show. */
typedef void etcd_word_writer(struct buf *out, struct slice bytes);

/* Appends what follows the name of the call, which has passed command_check_logged. */
void etcd_call_describe(const struct command *call, etcd_word_writer *put_word, struct buf *out);

#endif
