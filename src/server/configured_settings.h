/*
 * Submits the cluster-wide settings of this server's options to the cluster, once after the start
 * and whenever their values change.
 *
 *     options ──► pending ──KV.CONFIGURE, via the leader──► applied here ──► done
 *                    ▲                 │ error
 *                    └─────────────────┘
 *
 * The cluster ignores a value that it has applied before, so the most recent change wins, whether
 * it came from the options or from a client. A value that needs a higher feature level
 * stays pending.
 *
 * The option `initial-admin` is submitted in the same way, as KV.INITADMIN, until the cluster has
 * users. The leader accepts no other change of users before it (cluster/propose/user_changes.h).
 *
 * The option `initial_password` is submitted as `requirepass`, but only if the `default` user was
 * never changed. A cluster of an older release does not get it, because its clients would be locked
 * out of all servers at once.
 *
 * Until the password or the administrator is applied, this server enforces it locally
 * (store/users/accounts.h).
 */
#ifndef SERVER_CONFIGURED_SETTINGS_H
#define SERVER_CONFIGURED_SETTINGS_H

#include "cluster/requests/request.h"
#include "store/records/settings.h"

struct kvapp_node_options;

/* The ids of the cluster-wide settings are followed by one for the initial administrator. */
enum { CONFIGURED_ADMIN = CLUSTER_SETTINGS, CONFIGURED_COUNT };

struct configured_setting {
    bool is_given;
    bool is_pending;              /* The cluster has not yet accepted or refused `value`. */
    bool is_open;                 /* A request is in flight. */
    char value[SETTING_SIZE_MAX]; /* from cluster_setting_parse */
    uint64_t version;             /* counts the changes of `value` */
    uint64_t retry_ms;
};

struct configured_settings {
    struct caller caller;
    struct configured_setting settings[CONFIGURED_COUNT];
    /* The option `initial_password`, from cluster_setting_parse; "" once it is not needed. */
    char initial_password[SETTING_SIZE_MAX];
    bool has_compared_admin; /* `initial-admin` was compared with the cluster's users. */
    bool is_done;            /* Nothing is pending, and this server has applied `revision`. */
    bool has_settled;        /* Clients no longer wait for the settings. */
    bool has_warned;         /* A warning about a long delay was logged. */
    uint64_t revision;       /* of the newest entry that a request got */
    uint64_t since_ms; /* since when settings have been pending with a known leader; 0: no leader */
};

/* Returns 0, or KV_ERR_INVALID with a message about a wrong name or value. */
int configured_settings_check(const struct kvapp_node_options *options, char *error,
                              size_t error_size);

/* Takes options that have passed the check. */
void configured_settings_init(struct kvapp_node *node, const struct kvapp_node_options *options);

/* Copies the settings of options that have passed the check. */
void configured_settings_change(struct kvapp_node *node, const struct kvapp_node_options *options);

void configured_settings_step(struct kvapp_node *node);

#endif
