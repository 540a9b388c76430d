/*
 * Submits the requests of etcd calls to the node. This works on any member: a follower forwards
 * writes, and a request that was certainly not logged waits for a leader and is sent again. Calls
 * that wait for something else, or work in steps, are also resumed from here.
 */
#ifndef ETCD_SUBMIT_H
#define ETCD_SUBMIT_H

#include "cluster/requests/request.h"
#include "etcd/call.h"
#include "etcd/state/calls.h"

struct etcd_client;

struct etcd_submitter {
    /* Reads have a separate caller, so that they do not wait for the writes of other clients. */
    struct caller writes;
    struct caller reads;
    struct list due;   /* calls to resume in the next step */
    struct list later; /* calls to resume at a later time */
    uint64_t later_ms; /* the earliest of these times; UINT64_MAX: none */
    struct buf scratch;
};

void etcd_submitter_init(struct etcd_submitter *submitter, struct front *front);
void etcd_submitter_done(struct etcd_submitter *submitter);
void etcd_submitter_step(struct etcd_submitter *submitter);
/* Ends the calls that wait here. */
void etcd_submitter_stop(struct etcd_submitter *submitter);

/* How a call continues: after a wait, or with the reply of the state machine. Neither function is
 * called if the call is over, or ends with an error such as "no leader". */
typedef void etcd_step(struct etcd_call *call);
typedef void etcd_on_reply(struct etcd_call *call, const struct etcd_reply *reply);

/* Validates a keyspace request, checks the client's permissions, and submits a copy. A call may
 * have several requests in flight. An error in the reply ends the call, unless it is `expected`. */
void etcd_submit_request(struct etcd_call *call, enum etcd_kind kind, struct slice request,
                         enum etcd_error expected, etcd_on_reply *on_reply);
/* The on_message of a method that only submits its request. `operation` is the etcd_kind. */
void etcd_pass_request(struct etcd_call *call, struct slice request);
/* An attempt to log a request. The call may get its response from another source first. */
struct etcd_attempt {
    /* Called exactly once. `reply` is NULL if the attempt is unwanted, or an error has ended the
     * call. */
    void (*on_end)(struct etcd_attempt *attempt, const struct etcd_reply *reply);
    bool is_unwanted; /* Its owner may set this. Errors then leave the call open. */
};

/* Submits a small request that changes no key, and that may be executed twice. The caller has
 * checked it and the client. */
void etcd_submit_attempt(struct etcd_call *call, const struct etcd_client *client,
                         enum etcd_call_number number, struct slice request,
                         struct etcd_attempt *attempt);
/* Submits an ETCD_CALL_AUTH on behalf of a root client, or of the server if `client` is NULL. */
void etcd_submit_auth(struct etcd_call *call, const struct etcd_client *client, struct slice change,
                      etcd_on_reply *on_reply);
/* Submits a Txn that writes, independently of any call. Its result is ignored. */
void etcd_submit_cleanup(struct front *front, struct slice txn);
/* An etcd_on_reply that ends the call with the response. */
void etcd_pass_reply(struct etcd_call *call, const struct etcd_reply *reply);

/* Both functions call `step` at a time when view_map is available. etcd_await_present waits until
 * this server has applied everything that is committed now. etcd_await_turn waits for a later
 * turn. */
void etcd_await_present(struct etcd_call *call, etcd_step *step);
void etcd_await_turn(struct etcd_call *call, uint64_t delay_ms, etcd_step *step);

/* Like etcd_await_present, for a call whose permissions were just checked: see
 * etcd_rights_since. */
void etcd_await_present_users(struct etcd_call *call, etcd_step *step);

/* Whether this server has known no leader for three election timeouts. */
bool etcd_lacks_leader(const struct front *front);

/* Appends the field `header` that each response begins with. */
void etcd_put_header(const struct front *front, int64_t revision, struct buf *out);

/* Sends a response, which is the header and then `fields`. etcd_respond also ends the call. */
void etcd_send(struct etcd_call *call, int64_t revision, struct slice fields);
void etcd_respond(struct etcd_call *call, int64_t revision, struct slice fields);
/* Sends the header of a response whose fields have `size` bytes: etcd_call_send_more takes them. */
void etcd_send_header(struct etcd_call *call, int64_t revision, size_t size);

/* Unless `error` is ETCD_OK, ends the call and returns true. Clients treat "no leader" as final, so
 * those that do not require a leader get "request timed out" instead. */
bool etcd_fail(struct etcd_call *call, enum etcd_error error);

#endif
