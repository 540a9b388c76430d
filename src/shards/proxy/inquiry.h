/*
 * An inquiry is a read that is not a Redis command, such as one of the console's key browser. Any
 * connection can ask several shards at once, through tunnels of its own. Each shard's leader
 * replies after a linearizable read, as the connection's user. An inquiry whose link is lost is
 * sent again.
 */
#ifndef SHARDS_PROXY_INQUIRY_H
#define SHARDS_PROXY_INQUIRY_H

#include "base/bytes.h"

struct client_connection;
struct front;
struct io_timer;

/* ---- the client's server ---- */

struct inquiry;

/* The connection must stay logged in as an ACL user. `timer` is set to the present when the last
 * reply has arrived. */
struct inquiry *inquiry_new(struct client_connection *connection, struct io_timer *timer);
void inquiry_free(struct inquiry *inquiry); /* may be NULL */

/* Asks a shard of the directory, at most once. */
void inquiry_ask(struct inquiry *inquiry, unsigned shard, struct slice question);
bool inquiry_is_done(const struct inquiry *inquiry);

/* Returns true with the shard's reply, or false with the reason why there is none. */
bool inquiry_reply(const struct inquiry *inquiry, unsigned shard, struct slice *ret_text);

/* ---- the shard's leader ---- */

struct inquiry_handler {
    /* Returns the state for the other two functions. `guest` is logged in as the client's user. */
    void *(*begin)(struct client_connection *guest, struct slice question);
    /* Called in each turn of the event loop, until it appends the reply and returns true. To be
     * called again, it must set a timer or wake the node. */
    bool (*step)(void *state, struct buf *reply);
    void (*end)(void *state);
};

/* At most one feature calls it, at its start. */
void inquiries_set_handler(struct front *front, const struct inquiry_handler *handler);

#endif
