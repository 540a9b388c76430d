/*
 * One call of etcd's API, whether it came by gRPC or through the JSON gateway. Transports turn
 * bytes into calls, and services handle them. Messages are Protocol Buffers on both sides.
 *
 *     transport ──on_message, for each──► service ──etcd_call_send, for each──► transport
 *                                            └──etcd_call_finish──► over ──► on_free
 *
 * A call is also over when its client cancels it, its deadline passes or its connection closes.
 * From then on, sending and finishing do nothing. No function of this header calls a method, so a
 * service may use all of them while it iterates over its lists.
 */
#ifndef ETCD_CALL_H
#define ETCD_CALL_H

#include "base/bytes.h"

/* The status codes of gRPC, with which every call ends. */
enum call_status {
    CALL_OK,
    CALL_CANCELED,
    CALL_UNKNOWN,
    CALL_INVALID_ARGUMENT,
    CALL_DEADLINE_EXCEEDED,
    CALL_NOT_FOUND,
    CALL_ALREADY_EXISTS,
    CALL_PERMISSION_DENIED,
    CALL_RESOURCE_EXHAUSTED,
    CALL_FAILED_PRECONDITION,
    CALL_ABORTED,
    CALL_OUT_OF_RANGE,
    CALL_UNIMPLEMENTED,
    CALL_INTERNAL,
    CALL_UNAVAILABLE,
    CALL_DATA_LOSS,
    CALL_UNAUTHENTICATED,
    CALL_STATUSES,
};

struct client_connection;
struct etcd_call;
struct front;

struct etcd_method {
    const char *path;    /* as gRPC has it: "/etcdserverpb.KV/Range" */
    bool takes_stream;   /* The client may send any number of messages; else exactly one. */
    bool returns_stream; /* The same for the server. */
    /* The method checks permissions and reads the state only after a linearizable read, if at all.
     * Other methods receive no message during the replay (cluster/state_machine/replay.h). */
    bool works_before_replay;
    size_t state_size;  /* size of call->state, which is zero-initialized */
    unsigned operation; /* tells methods apart that share their functions */
    /* The call waits for changes indefinitely, as a watch stream does. It survives any outage,
     * unless its client requires a leader. The server ends the call on shutdown, and when a full
     * disk prevents it from receiving the changes. */
    bool is_lasting;
    bool is_login; /* Its transient errors get texts that clients retry: see call.c. */
    /* Takes a message that has passed protobuf_is_message. Its bytes are borrowed. */
    void (*on_message)(struct etcd_call *call, struct slice message);
    /* With takes_stream: called when the client has finished sending. If NULL, the call
     * continues. */
    void (*on_last_message)(struct etcd_call *call);
    /* The call has room again, after etcd_call_has_room has returned false. May be NULL. */
    void (*on_room)(struct etcd_call *call);
    /* The call is over and has no references. Frees what the state owns. May be NULL. */
    void (*on_free)(struct etcd_call *call);
};

/* The methods of one file. */
struct etcd_service {
    const struct etcd_method *methods;
    size_t count;
};

struct etcd_call {
    const struct etcd_method *method;
    struct front *front;
    struct client_connection *connection; /* valid until the call is over */
    void *state;                          /* belongs to the method */
    struct slice token;                   /* of Authenticate; valid as long as the call */
    bool needs_leader;                    /* The client has sent the metadata `hasleader`. */
    bool is_json;                         /* The call has come through the gateway. */
    bool is_remote;                       /* as in the connection, which the call may outlive */
    bool has_fresh_token; /* The token had not expired when the call first used it. */
    bool is_over;
    uint32_t references; /* see etcd_call_ref */
};

/* Keeps the call from being freed, for example while a request is in the node. */
void etcd_call_ref(struct etcd_call *call);
void etcd_call_unref(struct etcd_call *call);

/*
 * Sends a message, either whole or in chunks: etcd_call_send_begin announces the size, and
 * etcd_call_send_more takes any number of chunks, possibly in different turns. If the call ends in
 * the middle of a message, the client gets the error if its transport can still report it.
 */
void etcd_call_send(struct etcd_call *call, struct slice message);
void etcd_call_send_begin(struct etcd_call *call, size_t size);
void etcd_call_send_more(struct etcd_call *call, struct slice piece);

/*
 * Whether the call's send buffer has room. Sending always works, but a service with a lot to send
 * should wait for on_room. A call without room receives no further messages from its client.
 */
bool etcd_call_has_room(struct etcd_call *call);

/* Sets the amount of memory that the service holds for the call, which is charged to the client. If
 * it has grown while memory is short, ends the call with "too many requests". Returns false if the
 * call is over. */
bool etcd_call_count_memory(struct etcd_call *call, size_t size);

/* Ends the call with a gRPC status, after the messages sent so far. `text` is copied, and may be
 * NULL. */
void etcd_call_finish(struct etcd_call *call, unsigned code, const char *text);

#endif
