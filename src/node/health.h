/* The checks behind interface/health.h that other parts of the node use, too. */
#ifndef NODE_HEALTH_H
#define NODE_HEALTH_H

#include "node/interface/health.h"

struct kvapp_node;
struct kvapp_node_options;
struct kvapp_unwritten;
struct node_tls;
struct shared;
struct state_machine;

/* Whether a linearizable read has succeeded here in the last seconds. Servers make such a read
 * regularly, even without clients. */
bool health_is_caught_up(const struct kvapp_node *node);

/* Whether this server votes and has what was committed some seconds ago. Then another one may be
 * stopped. Otherwise writes why it does not. */
bool health_counts(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE]);

/* Replaces the findings about protections with one that names no option and no other member. */
void health_hide_protections(struct health *health, uint64_t own_id);

/* Whether both servers are connected to each other. */
bool health_takes_part(const struct shared *shared, uint64_t id);
/* Writes "node 2 at 10.0.0.2:8080, node 3 at ..." of the voters that do not take part, and returns
 * their number. */
size_t health_list_absent(const struct kvapp_node *node, char *text, size_t size);

/* Writes what other machines can do without being known, and the cure. Returns false if they cannot
 * do anything: only this machine reaches the server, or TLS and a password are required. */
bool health_is_open(const struct node_tls *tls, const struct state_machine *machine,
                    char ret_text[HEALTH_SENTENCE_SIZE]);

/* Returns which lines of the audit log are not written yet. The result is true if one of them has
 * been waiting for seconds, so that something must be wrong. */
bool health_audit_waits(const struct kvapp_node_options *options,
                        struct kvapp_unwritten *ret_unwritten);

#endif
