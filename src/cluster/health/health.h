/* Health checks (interface/health.h) that other parts of the node also use. */
#ifndef CLUSTER_HEALTH_HEALTH_H
#define CLUSTER_HEALTH_HEALTH_H

#include "cluster/interface/health.h"

struct kvapp_node;
struct kvapp_node_options;
struct kvapp_unwritten;
struct node_tls;
struct kv;

/* Whether this server votes and has caught up to within a few seconds, so that another voter may be
 * stopped. If not, writes the reason. */
bool health_counts(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE]);

/* Replaces the findings about protections with one that names no option and no other member. */
void health_hide_protections(struct health *health, uint64_t own_id);

/* Writes "node 2 at 10.0.0.2:8080, node 3 at ..." of the voters that do not take part, and returns
 * their number. */
size_t health_list_absent(const struct kvapp_node *node, char *text, size_t size);

/* If there can be no leader because members have empty data directories, writes the remedy and
 * returns true. */
bool health_explain_empty_members(const struct kvapp_node *node, char *text, size_t size);

/* Writes a warning and a remedy if other machines can reach the client port without TLS, or
 * with protected mode off and without a password. Returns false if the port is on loopback, if both
 * are required, or on a witness. */
bool health_is_open(const struct node_tls *tls, const struct kv *kv,
                    char ret_text[HEALTH_SENTENCE_SIZE]);

/* Reports the unwritten lines of the audit log. Returns true if one has been waiting for seconds,
 * which indicates a fault. */
bool health_audit_waits(const struct kvapp_node_options *options,
                        struct kvapp_unwritten *ret_unwritten);

#endif
