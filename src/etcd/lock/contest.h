/*
 * What locks and elections share. Each contender puts the key NAME/LEASE-IN-HEX, and the oldest key
 * wins. etcd's client libraries do the same with KV and Watch, so they can compete with these
 * services for one name.
 */
#ifndef ETCD_LOCK_CONTEST_H
#define ETCD_LOCK_CONTEST_H

#include "etcd/services.h"

/* The state of a call that waits until it has won. */
struct contender {
    struct etcd_call *call;
    struct buf name;
    struct buf key;
    struct buf value;
    int64_t lease;
    int64_t created;  /* the revision of the key */
    bool has_value;   /* The call is a Campaign. Its service sets this. */
    bool is_repeated; /* An earlier call with the same lease has created the key. */
    bool withdraws;   /* The call deletes the key if it ends now. */
    struct buf predecessor;
    struct indexed_range awaited; /* the predecessor */
    bool is_asking;
    void (*on_won)(struct etcd_call *call, int64_t revision);
};

/* Takes a LockRequest or CampaignRequest. Without a lease, the contender gets one for a minute. */
void contest_enter(struct etcd_call *call, struct slice request,
                   void (*on_won)(struct etcd_call *call, int64_t revision));
/* The on_free of such a call: deletes the contender's key unless it has won. */
void contest_leave(struct etcd_call *call);

/* Sets `range` to the keys of all contenders for `name`. Its bounds are stored in `room`, which
 * must be empty. */
void contest_set_range(struct slice name, struct buf *room, struct indexed_range *range);

/* These append the fields of a TxnRequest: its compare, and operations for its success. */
void contest_if_created(struct slice key, int64_t revision, struct buf *txn);
void contest_then_put(struct slice key, struct slice value, int64_t lease, struct buf *txn);
void contest_then_delete(struct slice key, struct buf *txn);
/* Reads the winner at a revision; 0: the newest one. */
void contest_then_get_winner(struct slice name, int64_t revision, struct buf *txn);

/* Submits the Txn, and frees it. */
void contest_submit(struct etcd_call *call, struct buf *txn, enum etcd_error expected,
                    etcd_on_reply *on_reply);

/* An etcd_on_reply that ends the call with a header-only response. */
void contest_pass_header(struct etcd_call *call, const struct etcd_reply *txn);

bool contest_has_succeeded(const struct etcd_reply *txn);
/* Returns the KeyValue that the Txn's last operation has read; empty: none. */
struct slice contest_found(const struct etcd_reply *txn);

enum { PAIR_KEY = 1, PAIR_CREATE_REVISION, PAIR_MOD_REVISION, PAIR_VALUE = 5 };

#endif
