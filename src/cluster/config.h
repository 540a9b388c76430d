/* A node's options after they were checked, with defaults filled in. */
#ifndef CLUSTER_CONFIG_H
#define CLUSTER_CONFIG_H

#include "base/address_list.h"
#include "kvapp/node.h"

enum { LOG_CACHE_SIZE_DEFAULT = 8 * 1024 * 1024 };

struct node_config {
    uint64_t id;
    uint64_t list_hash;          /* membership_hash of `members`; 0: this server joins a cluster */
    char join[ADDRESS_SIZE_MAX]; /* address of a server whose cluster this one joins; empty: it
                                    joins none */
    struct address_list members; /* the initial members of a new cluster */
    /* The id and the cluster come from the data directory. If it is empty, this server asks its
     * peers. */
    bool replace_lost;
    bool founds_manually; /* A new cluster needs a client's permission: cluster/founding.h. */
    bool is_witness;      /* cluster/witness/witness.h */
    char address[ADDRESS_SIZE_MAX];        /* raft address of this server */
    char client_address[ADDRESS_SIZE_MAX]; /* raft port + offset */
    char listen[ADDRESS_SIZE_MAX]; /* the local address on which to accept peers; `address` is what
                                      other machines connect to */
    char client_listen[ADDRESS_SIZE_MAX];
    char monitoring_host[ADDRESS_SIZE_MAX]; /* where the port for monitoring listens; empty: there
                                               is none */
    char proxy_host[ADDRESS_SIZE_MAX]; /* the name in the option http_url; empty: there is none */
    char proxy_path[256];              /* its path without the last slash, such as "/kvapp" */
    char redis_version[12];            /* for INFO and HELLO; empty: by redis-compatibility */
    char http_names[4096];             /* additional names of this server, comma-separated */
    char audit_keys[1024]; /* comma-separated key prefixes; empty: no writes are audited */
    uint32_t client_port_offset;
    char announce_host[ADDRESS_SIZE_MAX]; /* without brackets; empty: none was given */
    char data_dir[1024];
    struct kvapp_timing timing;
};

#endif
