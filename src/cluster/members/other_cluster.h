/*
 * Detects servers that were meant to form one cluster but form two: other_cluster.c. The log
 * decides who the members are, so --cluster and --join may be outdated. That alone is no problem.
 */
#ifndef CLUSTER_MEMBERS_OTHER_CLUSTER_H
#define CLUSTER_MEMBERS_OTHER_CLUSTER_H

#include "cluster/health/health.h"

struct kvapp_node;
struct restored_memberships;

struct other_cluster {
    bool is_alone;        /* The cluster began with this server alone, and no other one is known to
                             have been a member. */
    bool has_whole_log;   /* No snapshot can hide an earlier member. */
    bool has_met_founder; /* An empty server wants to found a cluster with this one. */
    bool lacks_listed_members; /* No address in --cluster is a member's, and no member has
                                  connected. */
    /* The most recently seen server of another cluster. */
    uint64_t met_ms;
    uint64_t cluster_id; /* 0: none was met */
    char address[ADDRESS_SIZE_MAX];
};

/* Checks the recovered memberships, and warns if this server ignores the servers that its options
 * name. */
void other_cluster_start(struct kvapp_node *node, const struct restored_memberships *memberships,
                         bool has_whole_log);

/* Call it when the membership has changed. */
void other_cluster_note_members(struct kvapp_node *node);

/* A member has connected to this server. */
void other_cluster_note_peer(struct kvapp_node *node);

/* An empty server without --replace-lost has this one in its --cluster. */
void other_cluster_note_founder(struct kvapp_node *node);

/* A handshake has shown that the server at `address` belongs to another cluster. */
void other_cluster_note_server(struct kvapp_node *node, uint64_t cluster_id, const char *address);

/* Whether this server is a cluster of its own, although its options name other servers. */
bool other_cluster_ignores_options(const struct kvapp_node *node);

/* Whether reads and writes are refused, because clients would mistake this server for a member of
 * another cluster. */
bool other_cluster_refuses_clients(const struct kvapp_node *node);

/* Whether even stale reads have to wait for a leader, because the data may be another cluster's. */
bool other_cluster_is_suspected(const struct kvapp_node *node);

/* Whether this server may connect to a member at this address. */
bool other_cluster_may_call(const struct kvapp_node *node, const char *address);

/* Whether a server of another cluster has just been seen at this address. */
bool other_cluster_is_at(const struct kvapp_node *node, const char *address);

/* Writes the cause and the remedy. Returns false if there is no problem. */
bool other_cluster_explain(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE]);

#endif
