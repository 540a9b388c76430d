/*
 * The transport's view of a call (call.h). A transport has one stream for each call: a gRPC stream,
 * or an exchange of the gateway. When the call is over, it is detached from its stream. The stream
 * still sends its buffered output, and the call lives until its last reference is released.
 */
#ifndef ETCD_TRANSPORT_H
#define ETCD_TRANSPORT_H

#include "base/list.h"
#include "etcd/call.h"
#include "etcd/state/errors.h"

/* The operations that a call performs on its stream. */
struct transport {
    void (*send_begin)(void *stream, size_t size);
    void (*send_more)(void *stream, struct slice piece);
    /* The call is over, and the stream must not use it any more. */
    void (*finish)(void *stream, unsigned code, const char *text);
    bool (*has_room)(const void *stream);
    /* The call takes messages again, after call_takes_message has returned false. */
    void (*resume)(void *stream);
};

/* The metadata that a client sends before its first message. */
struct call_head {
    const struct etcd_method *method;
    struct slice token; /* is copied */
    bool needs_leader;
    bool is_compressed;  /* The client's messages may be compressed. */
    bool is_json;        /* It has come through the gateway. */
    uint64_t timeout_us; /* 0: none */
};

/* All calls of a server. */
struct calls {
    struct list open;
    struct list cramped;  /* open calls that wait for room */
    struct list ended;    /* calls that are over and have no references */
    size_t count;         /* of all calls that are not freed */
    size_t inflated_size; /* bytes that were decompressed in this turn */
    bool has_more_room;   /* Clients have read something since `cramped` was looked at. */
};

/* Returns the maximum size of a client's message. As in etcd, it is slightly larger than the
 * maximum size of a request. */
size_t call_message_size_max(const struct front *front);

/* Opens a call. If the server accepts no more calls, calls transport->finish and returns NULL. */
struct etcd_call *call_open(struct client_connection *connection, const struct call_head *head,
                            const struct transport *transport, void *stream);

/* Whether the client's next message may be handed over now. */
bool call_takes_message(struct etcd_call *call);
/* Hands over a message, which is borrowed. The call may be over afterwards. */
void call_take_message(struct etcd_call *call, struct slice message);
/* The client sends no more messages. The call may be over afterwards. */
void call_take_end(struct etcd_call *call);
/* The client has cancelled the call, or is gone. The transport is not called any more. */
void call_cancel(struct etcd_call *call);

void calls_init(struct calls *calls);
/* A client has read something, so calls may have room again. */
void calls_note_room(struct front *front);
/* Continues the calls that have room again, and frees those that have ended. */
void calls_step(struct calls *calls);

enum call_group {
    CALLS_STREAMS, /* They return a stream. Their clients can go to another member. */
    CALLS_LASTING, /* etcd_method.is_lasting, from their first message on */
    /* Streams and lasting calls that require a leader. Other calls may have a write in the log, and
     * wait for its outcome. */
    CALLS_NEEDING_LEADER,
};

void calls_end(struct calls *calls, enum call_group group, enum etcd_error error);

/* Whether the node is too busy for more of the connection's requests. */
bool calls_must_pause(const struct client_connection *connection);

#endif
