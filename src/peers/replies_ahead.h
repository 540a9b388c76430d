/*
 * The log has only the effects of a script, so a follower cannot produce the reply for its client.
 * A small reply is logged with the effects. Anything else is sent *ahead*: a large reply, and the
 * strings of the reply's loans (state/commands/large/loans.h).
 *
 *     leader     the script ends ─► chunks ─►        ─► all are confirmed ─► the effects are logged
 *     follower                      keeps and confirms each one              replies to its client
 *
 * So the client receives any data that the script has removed, even if the leader fails. The leader
 * logs nothing else meanwhile. If the follower stalls, the leader discards the script's effects.
 */
#ifndef PEERS_REPLIES_AHEAD_H
#define PEERS_REPLIES_AHEAD_H

#include "node/requests/request.h"
#include "state/commands/large/loans.h"

/* ---- the leader ---- */

struct ahead_sender {
    struct caller caller;
    const struct request *request; /* whose reply is being sent; or NULL */
    uint64_t number;               /* of the transfer, to ignore confirmations of earlier ones */
    uint64_t size;                 /* of the reply and its strings */
    uint64_t sent_size;
    uint64_t confirmed_size;
    size_t offset; /* in the reply or string that is being sent */
    uint64_t progress_us;
    int status;
};

void replies_ahead_start(struct kvapp_node *node);

/* See send_ahead in node/callbacks.h. */
int replies_ahead_send(struct kvapp_node *node, const struct request *request, struct loans *loans);

/* ---- the follower ---- */

/* What has arrived for a forwarded request. */
struct reply_ahead {
    uint64_t size;
    struct buf reply; /* empty: it is in the log */
    struct loans loans;
};

/* Takes a chunk, which has come in a request with this tag, and confirms it. Returns an error if it
 * is malformed. */
int replies_ahead_take(struct kvapp_node *node, uint64_t from, uint64_t tag, struct slice command);

struct forwarded;

/* The reply to a request without effects is not sent ahead. It is sent in parts, and only the
 * leader's memory has limited its size. Returns true if this server has no room for it; the request
 * must then fail with reply_without_room. */
bool replies_ahead_refuses_parts(struct kvapp_node *node, const struct forwarded *forwarded);
extern const struct result reply_without_room;

/* Frees what has arrived. If the request has succeeded, this server keeps the strings as loans, and
 * the request gets the reply as `prepared`. */
void replies_ahead_end(struct reply_ahead *ahead, struct request *request, bool has_succeeded);

#endif
