/*
 * The members as Redis clients see them: the leader is the primary, the others are its replicas.
 * Each has the address at which it serves clients. Witnesses serve none, and are never listed.
 */
#ifndef REDIS_MEMBERS_H
#define REDIS_MEMBERS_H

#include "server/connections/front.h"

struct contact;

enum {
    MEMBER_ID_SIZE = 41 /* 40 hexadecimal digits, as the ids of Redis servers have, and a zero */
};

struct member_address {
    uint64_t id;
    char host[ADDRESS_SIZE_MAX];
    unsigned port; /* the port at which the member serves clients */
};

/* Sets the host and the client port for a peer address. Returns false if there is no such port. */
bool members_split_address(const char *peer_address, uint32_t port_offset,
                           struct member_address *member);

/* Turns the address of a client port into the one that clients are told. `contact` may be NULL.
 * Unless `direct_offset` is 0, that is the address of the direct port. */
void members_announce(const struct contact *contact, uint32_t direct_offset,
                      struct member_address *member);

/* Finds a member's announced address. Returns false if there is no such member. */
bool members_find(const struct front *front, uint64_t id, struct member_address *ret_member);

/* Finds the leader's address. Returns false if this server does not know a leader or its
 * address. */
bool members_find_leader(const struct front *front, struct member_address *ret_leader);

/* The same for its direct port, if it has one. */
bool members_find_direct_leader(const struct front *front, struct member_address *ret_leader);

/* As members_find_leader, but returns the actual address as text, "host:port". */
bool members_leader_address(const struct front *front, char ret_address[ADDRESS_SIZE_MAX]);

/* Whether this server reports itself as a master: it is the leader, or --redis-role is master. */
bool members_is_master(const struct front *front);

/* Returns the setting check-slots, or SLOT_CHECK_OFF if the cluster has shards or the keys are not
 * loaded. */
enum slot_check_mode slot_check_mode(const struct front *front);

/* Like route_forwards, but `connection` is NULL for a script, which counts as a client of the
 * client port. */
bool members_sees_all_shards(const struct front *front, const struct client_connection *connection);

/* Returns the option --redis-mode, or "cluster" if the connection is redirected to other shards, or
 * check-slots enforces their rules. `connection` is NULL for a script. */
enum kvapp_redis_mode members_mode(const struct front *front,
                                   const struct client_connection *connection);

/* Lists all members except the one with the id `excluded`; 0 excludes none. Returns the count. */
size_t members_list(const struct front *front, uint64_t excluded,
                    struct member_address ret_members[MEMBERS_MAX]);

/* Lists the followers that the leader, which is this server, can reach. Clients try every
 * member that is listed. */
size_t members_list_replicas(struct front *front, struct member_address ret_members[MEMBERS_MAX]);

/* Makes a member's Redis id from the cluster's id and the member's. */
void members_format_id(uint64_t cluster_id, uint64_t id, char ret_id[MEMBER_ID_SIZE]);
/* The same for a member of this cluster. */
void members_redis_id(const struct front *front, uint64_t id, char ret_id[MEMBER_ID_SIZE]);

#endif
