/*
 * The calls (commands/call.h) that change etcd's keyspace, or read it in a Txn. Their first
 * argument is the request as the client sent it. Calls of clients have a second one, which says who
 * the client is (auth_check_call). Only servers make them: they are in no table of commands that
 * clients see, command_check rejects them, and they have no session and are in no batch.
 *
 *     etcd_request_check ──► etcd_call_make ──► the log, or a read ──► etcd_reply_decode
 *
 * From feature level 8 on, calls of clients are extended: they have a third argument. It is empty,
 * or refers to an upload (commands/string/uploads.h) with a request that does not fit an entry. An
 * extended call is checked against etcd_largest_limits. Options only limit what a server accepts
 * from its own clients, so servers with different options apply the log identically.
 *
 * The data of a reply are one VALUE_BYTES (commands/reply_value.h) of at most LOCAL_REPLY_SIZE_MAX:
 *
 *     error u8 │ revision u64 │ the fields of the response, without its header
 */
#ifndef ETCD_CALLS_H
#define ETCD_CALLS_H

#include "commands/command.h"
#include "etcd/request.h"

struct command_row;
struct map;

/* The feature levels that have the keyspace, and extended calls. */
enum { LEVEL_ETCD = 7, LEVEL_ETCD_EXTENDED = 8 };

/* The numbers of the calls. */
enum etcd_call_number {
    ETCD_CALL_FIRST = 4001,
    ETCD_CALL_PUT = ETCD_CALL_FIRST,
    ETCD_CALL_DELETE_RANGE,
    ETCD_CALL_TXN,
    ETCD_CALL_TXN_WITHOUT_PUTS, /* It is not refused when memory or disk are full. */
    ETCD_CALL_TXN_READ,
    ETCD_CALL_COMPACT,
    ETCD_CALL_LEASE_GRANT,
    ETCD_CALL_LEASE_REVOKE,
    ETCD_CALL_LEASE_KEEP_ALIVE,
    /* The leader logs these two by itself. Field 1 of the request limits their work. */
    ETCD_CALL_END_LEASES, /* revokes leases whose time is over, each in a revision of its own */
    ETCD_CALL_SWEEP,      /* removes history that is compacted */
    ETCD_CALL_AUTH,       /* changes users and roles: see auth.h */
    ETCD_CALL_END,
};

/* Whether the command is one of these calls. */
static inline bool etcd_is_call(const struct command *command)
{
    return command_is_call(command->operation) && command->number >= ETCD_CALL_FIRST &&
           command->number < ETCD_CALL_END;
}

/* Whether the arguments of one of these calls are well-formed. */
bool etcd_call_is_valid(const struct command *call);
/* Returns the feature level that the call needs. */
uint32_t etcd_call_level(const struct command *call);
/* Returns the reference to the upload that has the call's request; empty: there is none. */
struct slice etcd_call_upload(const struct command *call);

/* Returns the row of one of these calls, or NULL. */
const struct command_row *etcd_call_row(int64_t number);

/* Returns the call for a request that has passed the check with this summary. A Range is no call:
 * see range.h. */
enum etcd_call_number etcd_call_for(enum etcd_kind kind, const struct etcd_summary *summary);

/*
 * Returns a CALL or READ_CALL. Its arguments are in `arguments`, which is cleared first. A grant of
 * the id 0 gets an unused id that follows from `random`; other calls ignore that number.
 */
struct command etcd_call_make(enum etcd_call_number number, struct slice request, uint64_t random,
                              struct buf *arguments);

/* Returns the bytes of the values that the puts of a CALL keep (`ignore_value`), and so store once
 * more; 0 for any other call. If `map` is NULL, returns the most that they can have. */
uint64_t etcd_call_kept_size(const struct map *map, const struct command *call);

struct etcd_reply {
    enum etcd_error error; /* With an error, nothing has changed, and there are no fields. */
    int64_t revision;      /* of the keyspace after the call, for the header */
    struct slice fields;   /* borrowed */
};

/* Decodes the data of a reply with status 0. Other bytes give ETCD_ERR_MALFORMED. A keepalive of an
 * unknown lease is no error: its response has the id and no TTL. */
struct etcd_reply etcd_reply_decode(struct slice data);

#endif
