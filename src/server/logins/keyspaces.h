/* The keyspaces that the ACL user of a connection may access. Key rules apply in addition. */
#ifndef SERVER_LOGINS_KEYSPACES_H
#define SERVER_LOGINS_KEYSPACES_H

#include "server/connections/connections.h"

bool keyspaces_may_select(const struct client_connection *connection, unsigned database);

/* Returns a bit for each keyspace of store/kv/memory_scan.h. The etcd keyspace requires
 * +kv.etcd, and after `auth enable` also the ability to take a backup. The server must have loaded
 * its data. */
uint32_t keyspaces_of(const struct client_connection *connection);

#endif
