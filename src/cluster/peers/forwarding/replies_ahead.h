/*
 * Collects a forwarded script's large reply, and the strings of its loans. The log has them in
 * chunks, *ahead* of the script's effects (scripts/runner/script_logging.c), so the client
 * gets any data that the script has removed, even if the leader fails.
 *
 * The leader's response has the reply as well, because this server may skip those entries for a
 * snapshot, or be unable to store them. Both sources fill one buffer, and the faster one wins.
 *
 * A leader of version 0.8 sends the same chunks as requests instead, and waits for each response.
 */
#ifndef CLUSTER_PEERS_FORWARDING_REPLIES_AHEAD_H
#define CLUSTER_PEERS_FORWARDING_REPLIES_AHEAD_H

#include "cluster/requests/request.h"
#include "store/large_values/loans.h"

struct forwarded;

/* The chunks that have arrived for a request. Those of the reply are in forwarded->parts. */
struct reply_ahead {
    uint64_t size;
    bool is_complete;
    int status; /* not 0: a chunk was skipped or had no room, so later ones are ignored */
    struct loans loans;
};

/* Takes a chunk from an applied entry. Returns true if it belongs to a request of this server. */
bool replies_ahead_take_logged(struct kvapp_node *node, struct slice bytes);

/* Takes a chunk that has come in a request with this tag, and responds. Returns an error if it is
 * malformed. */
int replies_ahead_take(struct kvapp_node *node, uint64_t from, uint64_t tag, struct slice command);

/* Call it after each part of a response. Returns the result with which the request must fail if
 * this server has no room for the next part, or else NULL. */
const struct result *replies_ahead_check_room(struct kvapp_node *node,
                                              const struct forwarded *forwarded,
                                              const struct reply *part);

/* Frees the chunks. If the request has succeeded and all have arrived, this server keeps the
 * strings as loans, and ends those of the leader. */
void replies_ahead_end(struct kvapp_node *node, struct reply_ahead *ahead, bool has_succeeded);

#endif
