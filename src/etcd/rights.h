/*
 * Authentication and authorization of etcd calls. A client is identified by its token, or else by
 * the common name of its certificate.
 *
 *     auth is enabled   It is one of etcd's users, and has the permissions of its roles.
 *     otherwise         It is an ACL user, by default `default`. With +kv.etcd|keys it may use all
 *                       keys. +kv.etcd also lets it manage etcd's users.
 *
 * Most functions return ETCD_OK or the reason for a refusal. They look at this server's state,
 * which may be stale. So calls of the state machine are checked again when they are executed
 * (etcd/state/auth.h), and other requests when the server has caught up (etcd_rights_since).
 */
#ifndef ETCD_RIGHTS_H
#define ETCD_RIGHTS_H

#include "etcd/call.h"
#include "etcd/state/auth.h"
#include "store/tree/items.h"

/* Contains pointers into itself and into the state, so do not copy it or keep it. */
struct etcd_client {
    struct slice name;  /* NUL-terminated */
    bool is_of_etcd;    /* It is an etcd user, not an ACL user. */
    bool is_root;       /* It may use all keys. */
    bool manages_users; /* It may see and change etcd's users. */
    bool administers;   /* It may change the members, and read the whole state. */
    struct slice user;  /* etcd users only: the result of auth_find */
    uint64_t stamp;     /* etcd users only: the password's stamp; 0: identified by a certificate */
    char room[AUTH_NAME_SIZE_MAX + 1];
};

enum etcd_error etcd_client_of(struct etcd_call *call, struct etcd_client *ret_client);

/* Records the refusal, and returns ETCD_ERR_PERMISSION_DENIED. */
enum etcd_error etcd_client_refuse(struct etcd_call *call, const struct etcd_client *client);

/* Appends the last argument of a call: the `caller` of auth_check_call. */
void etcd_client_put(const struct etcd_client *client, struct buf *arguments);

/* For a request that has passed etcd_request_check. */
enum etcd_error etcd_rights_for_request(struct etcd_call *call, enum etcd_kind kind,
                                        struct slice request, struct etcd_client *ret_client);
/* For a watch, and for each key of a lease that is listed. */
enum etcd_error etcd_rights_to_read(struct etcd_call *call, struct slice key,
                                    struct slice range_end);
/* For methods that every user may call. */
enum etcd_error etcd_rights_of_user(struct etcd_call *call);
/* For MemberList, which Patroni calls before it logs in. Without `auth enable`, only the etcd port
 * allows that: a cluster that only has Redis clients does not show its members to unauthenticated
 * clients. */
enum etcd_error etcd_rights_to_list_members(struct etcd_call *call);
/* For administration of the cluster. */
enum etcd_error etcd_rights_of_root(struct etcd_call *call);

/* Whether everybody whom protected mode admits may do everything. */
bool etcd_rights_are_open(struct front *front);

/* Returns why the client may not see /metrics without a login, or NULL if it may. */
const char *etcd_rights_refuse_metrics(const struct client_connection *connection);

/* Returns a number that changes whenever an ACL user, an etcd user or protected mode changes. */
uint64_t etcd_rights_version(struct front *front);

/* Returns ETCD_OK if a permission check made at `version` is still valid. Otherwise returns
 * ETCD_ERR_AUTH_OLD_REVISION, after which clients retry. */
enum etcd_error etcd_rights_since(struct front *front, uint64_t version);

/* Whether a serializable read may use this server's state. A server that has just started must
 * first learn the current users, unless there is no leader. Any server needs current rules. */
bool etcd_rights_allow_stale(struct front *front);

/* Returns a frozen copy of etcd's users (etcd/state/auth.h), so that permissions can be checked in
 * every turn, even while an entry is suspended or a snapshot is being loaded. They are valid until
 * the next entry is applied. */
const struct items *etcd_users(struct front *front);

void etcd_users_done(struct front *front);

#endif
