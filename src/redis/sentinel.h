/* What clients expect of Redis Sentinel, beside its commands (cmd_sentinel.c). */
#ifndef REDIS_SENTINEL_H
#define REDIS_SENTINEL_H

#include "base/bytes.h"
#include "redis/members.h"

/* ---- ROLE ---- */

/*
 * Lets redis-rs use one port as its sentinel and as its master.
 *
 * Since version 1.6 its Sentinel client opens two connections. Both begin alike, with the name of
 * the library and ROLE, but they need different replies:
 *
 *     to a sentinel               ROLE must be "sentinel"; then SENTINEL MASTERS or REPLICAS
 *     to each server in the list  ROLE must be "master" or "slave"
 *
 * So a server replies "sentinel", and then lists only itself, as every server serves reads and
 * writes. It expects the second connection, and gives the listed role to the next one that comes
 * from this host. If a client's first connection arrives at that moment, both clients move on to
 * their next sentinel. Other libraries, and connections that have done other work, get the actual
 * role.
 */

struct client_connection;

enum told_role { TOLD_MASTER, TOLD_REPLICA, TOLD_SENTINEL };

enum { ROLE_CHECKS_MAX = 256 };

/* A connection that a client is about to open, to check the role of this server. */
struct role_check {
    uint64_t host;     /* a hash of the client's address */
    uint64_t after_id; /* The connection will have a higher id. */
    uint64_t until_ms; /* 0: the connection has arrived */
    enum told_role role;
};

struct role_checks {
    struct role_check at[ROLE_CHECKS_MAX];
    uint64_t count; /* all checks so far; a new one replaces the oldest */
};

/* Returns the role that ROLE reports on this connection. */
enum told_role sentinel_role_tell(struct client_connection *connection);

/* Whether this server is the only one that SENTINEL lists in this role for this client. If so, it
 * expects the client's check. */
bool sentinel_role_offer(struct client_connection *connection, enum told_role role);

/* ---- notifications ---- */

/* Many clients keep their connection to a master until the message +switch-master names another
 * one. */

#define MASTER_NAME_USUAL "mymaster" /* Most clients use it. */

enum {
    MASTER_NAMES_MAX = 16,
    MASTER_NAME_SIZE = 128, /* bytes of a name, with a zero */
};

/* Every master name refers to the leader, but a client ignores messages with a name other than the
 * one it uses. So the server remembers the names that clients have asked for. */
struct sentinel {
    struct member_address leader; /* as clients know it; the id 0: there was none yet */
    uint64_t membership;          /* index of the membership in which the leader had this address */
    char names[MASTER_NAMES_MAX][MASTER_NAME_SIZE];
    size_t name_count; /* all names so far; a new one replaces the oldest */
    struct role_checks checks;
};

/* Notes the name by which a client asks for the leader. */
void sentinel_note_name(struct sentinel *sentinel, struct slice name);

#endif
