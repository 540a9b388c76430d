/*
 * Who the client of a call is, and what it may do. A client is known by its token, or else by the
 * common name of its certificate.
 *
 *     auth is enabled   It is one of etcd's users, and has the permissions of its roles.
 *     otherwise         It is an ACL user, by default `default`. With +kv.etcd it may use all keys.
 *
 * Most functions return ETCD_OK or the reason for a refusal. They look at this server's state,
 * which may be old. So calls of the state machine are checked again when they are executed
 * (state/etcd/auth.h), and other requests when the server has caught up (etcd_rights_since).
 */
#ifndef FRONT_ETCD_RIGHTS_H
#define FRONT_ETCD_RIGHTS_H

#include "front/etcd/call.h"
#include "state/etcd/auth.h"

/* It points into itself and into the state, so it must be neither copied nor kept. */
struct etcd_client {
    struct slice name; /* with a zero byte behind it */
    bool is_of_etcd;   /* It is no ACL user. */
    bool is_root;      /* It may use all keys, and change etcd's users. */
    bool administers;  /* It may change the members, and read the whole state. */
    struct slice user; /* of etcd: its value from auth_find */
    uint64_t stamp;    /* of etcd: that of its password; 0: it has a certificate */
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
/* For what every user may do. */
enum etcd_error etcd_rights_of_user(struct etcd_call *call);
/* For MemberList, which Patroni calls before it logs in. Without `auth enable`, only the etcd port
 * allows that: a cluster that only has Redis clients does not show its members to strangers. */
enum etcd_error etcd_rights_to_list_members(struct etcd_call *call);
/* For administration of the cluster. */
enum etcd_error etcd_rights_of_root(struct etcd_call *call);

/* Whether everybody may do everything. */
bool etcd_rights_are_open(struct front *front);

/* Whether everybody may see /metrics, as at the HTTP port. */
bool etcd_rights_allow_metrics(struct front *front);

/* Returns a number that changes with the users of both kinds. */
uint64_t etcd_rights_version(struct front *front);

/* Whether a check at this version still holds. Clients repeat their request after the error. */
enum etcd_error etcd_rights_since(struct front *front, uint64_t version);

/* Whether a serializable read may use this server's state. One that has just started must first
 * learn the users, if there is a leader to learn them from. */
bool etcd_rights_allow_stale(struct front *front);

#endif
