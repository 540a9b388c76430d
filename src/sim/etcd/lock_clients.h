/* What the operator and the archiver need from the clients that enable etcd's authentication. */
#ifndef SIM_ETCD_LOCK_CLIENTS_H
#define SIM_ETCD_LOCK_CLIENTS_H

struct simulation;

/* Returns the name of an administrator, which is also its password. Returns NULL while there is
 * none: etcd's authentication is then disabled, and no login is needed. */
const char *lock_clients_administrator(const struct simulation *simulation);

#endif
