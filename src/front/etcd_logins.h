/* What etcd's front asks about ACL users and wrong passwords: src/front/redis/login_etcd.c. */
#ifndef FRONT_ETCD_LOGINS_H
#define FRONT_ETCD_LOGINS_H

#include "base/bytes.h"

struct client_connection;
struct kvapp_node;

/* All is 0 for a user who does not exist or is off. */
struct acl_rights {
    bool is_on;
    bool is_open;        /* Any password is right. */
    bool may_use_etcd;   /* +kv.etcd */
    bool may_administer; /* what backups and changes of members need */
    bool may_monitor;    /* +info */
    uint64_t stamp;      /* changes with the passwords */
};

struct etcd_logins {
    struct acl_rights (*rights_of)(struct kvapp_node *node, struct slice name);
    bool (*accepts)(struct kvapp_node *node, struct slice name, struct slice password);
    /* Returns a number that changes with the users. */
    uint64_t (*digest)(struct kvapp_node *node);
    /* Whether this server has learned the cluster's users since it started. */
    bool (*is_certain)(struct kvapp_node *node);
    /* Records a login. Wrong ones make the next ones from that address wait for `delay_ms`. */
    void (*note_login)(struct client_connection *connection, struct slice name, bool is_right);
    uint64_t (*delay_ms)(const struct client_connection *connection);
};

#endif
