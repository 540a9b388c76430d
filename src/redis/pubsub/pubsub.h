/*
 * Publish/subscribe on this server: the connections that have subscribed, and the messages for them
 * and for the other servers. README.md describes the path of a message.
 */
#ifndef REDIS_PUBSUB_PUBSUB_H
#define REDIS_PUBSUB_PUBSUB_H

#include "cluster/peers/messages.h"
#include "redis/pubsub/pubsub_shards.h"
#include "redis/pubsub/script_messages.h"
#include "redis/state/subscriptions.h"

struct client_connection;
struct front;
struct redis_connection;

/* The state of a connection that has subscribed: redis_connection.pubsub. */
struct pubsub_client {
    struct subscriber subscriber;
    struct redis_connection *redis;
    struct list unsent;       /* in pubsub.unsent, while there are messages to send */
    struct list behind;       /* in pubsub.behind, while the client has much to read */
    uint64_t behind_since_ms; /* for output_limit_is_broken */
    size_t sent_size;         /* bytes of messages since the client had last read everything */
    size_t large_size;        /* upper bound for the bytes of its unread large messages, */
    size_t largest_size;      /* and of the largest one */
    bool is_cut;              /* The connection is about to be closed. */
    bool awaits_rules;        /* `unsent` is in pubsub.awaiting_rules instead. */
    struct buf held; /* confirmations and messages that cannot be sent yet, since the client waits
                        for a confirmation or gets the reply to an EXEC */
    struct buf held_inserts; /* struct send_buffer_insert: shared bytes between those in `held`, */
    size_t held_shared_size; /* and their size */
    uint64_t version; /* The client waits until other servers know the subscriptions up to here, */
    bool is_waiting;  /* and has no confirmation yet. */
    uint64_t oldest_version; /* of the first SUBSCRIBE whose confirmation is held, */
    uint64_t oldest_ms;      /* and when it arrived */
};

/* A server to which this one is connected. */
struct pubsub_peer {
    uint64_t id; /* 0: the slot is free */
    struct change cursor;
    bool is_new;                  /* Nothing has been sent to it yet. */
    uint64_t first_version;       /* of the subscriptions, when the connection was made */
    uint64_t told_version;        /* the newest version that was sent to it completely */
    uint64_t known_version;       /* the newest version that it has confirmed */
    uint64_t sent_position;       /* bytes of all messages that were sent to it, */
    uint64_t known_position;      /* and how many of these it has handed to its clients */
    uint64_t full_since_ms;       /* since when its window is full without progress; 0: not full */
    struct message_queue backlog; /* a large message that is sent in parts, and later messages */
    size_t backlog_sent;          /* bytes of the oldest one that were sent */
};

/* What another server has sent on its connection to this one. */
struct pubsub_remote {
    struct list link; /* in pubsub.remotes or pubsub.lost */
    uint64_t id;
    struct remote_server server;
    uint64_t receivers; /* scratch space: of the message that is being published */
    bool owes_progress;
    struct pubsub_progress progress;
    /* The parts of a large message that have arrived so far, and the position of the last one. */
    struct message_parts parts;
    uint64_t part_position;
};

struct pubsub {
    struct subscriptions subscriptions;
    struct list unsent;         /* struct pubsub_client */
    struct list awaiting_rules; /* struct pubsub_client: see pubsub_check_rules */
    struct list behind;         /* struct pubsub_client */
    size_t behind_count;
    uint64_t check_ms;          /* when to look at `behind` next */
    uint64_t work;              /* handing messages to clients in this turn: WORK_MAX in pubsub.c */
    struct message_queue queue; /* messages of scripts and of other servers */
    size_t queued_scripts;      /* messages of scripts in the queue */
    size_t events_at; /* bytes of the queue's oldest FROM_EVENTS message that are published */
    struct buf text;  /* scratch space: a message as clients get it */
    struct script_messages scripts;
    uint64_t applied_elsewhere; /* the highest applied index that another server has reported */
    struct pubsub_peer peers[OUTBOUNDS_MAX];
    size_t peer_count; /* slots that are or were in use */
    size_t part_size;  /* bytes of a large message in one frame; the simulator lowers it */
    struct list remotes;
    struct list lost; /* remotes whose channels are being forgotten */
    struct pubsub_shards shards;
};

void pubsub_init(struct front *front);
void pubsub_done(struct front *front);

/* Does what is due, once a turn. */
void pubsub_step(struct front *front);

/* Publishes a message, or queues it if it should wait. Returns how many clients of all
 * servers get it. */
uint64_t pubsub_publish(struct front *front, struct pubsub_message message);

/* Queue a message, which pubsub_step publishes. */
void pubsub_queue(struct front *front, enum message_source source,
                  const struct publication *publication);
void pubsub_queue_message(struct front *front, const struct pubsub_message *message);

/* Returns the bytes of the messages that are not yet in the buffers of subscribers. */
size_t pubsub_memory(const struct front *front);

/* Whether memory allows one more part of a large message from another server. */
bool pubsub_has_room_for_part(const struct front *front, const struct publication *part);

/* Whether every publisher should wait, because earlier messages do, or because pub/sub has used up
 * this turn's work budget. */
bool pubsub_is_busy(struct front *front);

/* Whether this message should wait, because a server with subscribers to it has to catch up. */
bool pubsub_awaits_server(struct front *front, const struct publication *publication);

/* Whether a new message might have to wait for earlier ones, depending on its channel. */
bool pubsub_is_congested(struct front *front);

/* Publishes to the clients of this server. Returns their number. */
uint64_t pubsub_publish_here(struct front *front, const struct pubsub_message *message);

/* ---- pubsub_events.c ---- */

/* Publishes the next event of the queue's oldest message. Returns true if that was its last. */
bool pubsub_publish_event(struct front *front, const struct publication *events);

/* ---- cmd_pubsub.c ---- */

/* Whether the connection has subscribed to anything. */
bool pubsub_has_subscriptions(const struct redis_connection *redis);

/* ---- pubsub_clients.c: the output of subscribers ---- */

/* Returns the state of a connection, which has none before it first subscribes. */
struct pubsub_client *pubsub_client_of(struct redis_connection *redis);
void pubsub_client_free(struct client_connection *connection);

/* Sends the client the confirmation of its new subscriptions. */
void pubsub_confirm(struct pubsub_client *client);

/* Moves the client's held confirmations and messages to its send buffer. */
void pubsub_send_held(struct pubsub_client *client);

/* Call it before the client gets what other clients have sent. While this server's rules are not
 * current, the client's permission may have been withdrawn, so its messages are held. If the rules
 * become overdue, it is disconnected. */
void pubsub_check_rules(struct pubsub_client *client);

/* Sends bytes to a client, with the same ordering and output limits as subscription messages. */
void pubsub_send(struct pubsub_client *client, struct slice bytes);

/* Hands a message to this server's subscribers of one channel or pattern. */
void pubsub_deliver(struct front *front, const struct channel *receiver,
                    const struct pubsub_message *message);

/* Disconnects this server's subscribers of a message that it had to drop. A subscriber that stayed
 * connected would take the later messages for all of them. */
void pubsub_cut_subscribers(struct front *front, enum channel_kind kind, struct slice channel);

/* Sends messages to subscribers, and disconnects those that do not read them. */
void pubsub_clients_step(struct front *front);

/* ---- pubsub_peers.c: the other servers ---- */

/* The hooks of cluster/feature.h. */
int pubsub_peers_take_message(struct front *front, uint64_t from, const struct frame *frame);
void pubsub_peers_connected(struct front *front, uint64_t id);
void pubsub_peers_disconnected(struct front *front, uint64_t id);
void pubsub_peers_lost(struct front *front, uint64_t id);

/* Sends a message to a server. Returns false if the server is not connected or does not keep up. */
bool pubsub_peers_send(struct front *front, uint64_t id, const struct pubsub_message *message);

/* Whether all connected servers know the subscriptions up to this version. Servers whose known
 * version is less than `ignored_below` do not count. */
bool pubsub_peers_know(const struct front *front, uint64_t version, uint64_t ignored_below);

/* Whether a server has to catch up before clients should publish more. */
bool pubsub_peers_are_full(struct front *front);

/* Tells the other servers what has changed, and what was received. */
void pubsub_peers_step(struct front *front);
void pubsub_peers_init(struct front *front);
void pubsub_peers_done(struct front *front);

/* Returns the bytes of the messages that are being sent or received in parts. */
size_t pubsub_peers_memory(const struct front *front);

#endif
