/* What an ACL user may do outside of Redis commands: backups, administration, and etcd's API until
 * `auth enable`. */
#ifndef SERVER_LOGINS_ACL_RIGHTS_H
#define SERVER_LOGINS_ACL_RIGHTS_H

#include "server/connections/connections.h"
#include "server/logins/login.h"

/* All fields are 0 if the user does not exist or is disabled. */
struct acl_rights {
    bool is_on;
    bool is_open;         /* Any password is accepted. */
    bool may_use_etcd;    /* +kv.etcd|keys */
    bool may_manage_etcd; /* +kv.etcd, which adds etcd's users, and `auth enable` */
    bool may_back_up;     /* whole_state_is_permitted */
    bool may_administer;  /* what backups and changes of members need */
    bool may_monitor;     /* +info */
    uint64_t stamp;       /* changes with the passwords */
};

struct acl_rights acl_rights_of(struct front *front, struct slice name);
/* The same without updating the users, which could replace a connection's account. */
struct acl_rights acl_rights_of_account(const struct accounts *accounts,
                                        const struct account *account);

/* Writes which users could take over etcd's keys although they are no administrators, or "".
 * The state must be readable. */
void acl_explain_takeover(const struct front *front, char *text, size_t size);

/* ---- the keyspaces that a user may access; key rules apply in addition ---- */

bool keyspaces_may_select(const struct client_connection *connection, unsigned database);

/* Returns a bit for each keyspace of store/kv/memory_scan.h. The etcd keyspace requires
 * +kv.etcd, and after `auth enable` also the ability to take a backup. The server must have loaded
 * its data. */
uint32_t keyspaces_of(const struct client_connection *connection);

#endif
