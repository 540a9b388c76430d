#include "tools/common/advice.h"

#include "kvapp/err.h"

#include <stddef.h>
#include <string.h>

static const char login_advice[] =
    "specify the user with --user, and the password with $KVAPP_PASSWORD or --password-file";

/* Returns the cure if TLS or the login is the cause. The phrases are those of src/io/tls_error.c
 * and of the server; test/e2e/test_client_tls.py makes each of these errors. */
static const char *find_access_advice(const char *detail)
{
    static const struct {
        const char *phrase;
        const char *cure;
    } rows[] = {
        {"requires TLS", "add --tls-ca FILE with the servers' CA certificate"},
        {"does not speak TLS", "start the servers with --tls-cert, or omit --tls and --tls-ca"},
        {"requires a certificate",
         "specify one with --tls-cert and --tls-key; `kvapp cert --user NAME` creates one"},
        {"this side does not trust", "specify the servers' CA certificate with --tls-ca"},
        {"is not valid for the name", "in --cluster, use a name that the certificate covers, or "
                                      "create a certificate for this name with `kvapp cert`"},
        {"rejected this side's certificate",
         "create a new one with `kvapp cert --user NAME` in the directory of the servers' CA"},
        {"password is wrong or missing", login_advice},
        {"refuses the login", login_advice},
        {"the certificate is that of a user",
         "create the user with `acl setuser`, or re-enable it with `on`"},
        {"no key file is configured", "specify the key file with --tls-key"},
        {") that expired on",
         "create a new CA with `kvapp cert --dir DIR`, then reissue the certificates"},
        {"is not valid before", "check the clocks of both machines, or wait until then"},
        {") expired on", "renew it with `kvapp cert --renew` where the servers' CA is"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (strstr(detail, rows[i].phrase) != NULL) {
            return rows[i].cure;
        }
    }
    return NULL;
}

int advice_unreachable_status(const char *detail)
{
    return find_access_advice(detail) == login_advice ? KV_ERR_LOGIN : KV_ERR_CONNECTION;
}

bool advice_is_leader_out_of_reach(const char *detail)
{
    return strstr(detail, "which this client cannot reach") != NULL; /* src/client/endpoints.c */
}

#define OFFSET_ADVICE "the client itself adds 1000, or --client-port-offset, to the ports"

/* The phrases are those of src/client/connection.c. */
static const char *connection_advice(const char *detail)
{
    if (strstr(detail, "--cluster takes") != NULL) {
        return OFFSET_ADVICE; /* The detail already contains the remedy. */
    }
    if (strstr(detail, "the server closed the connection") != NULL) {
        return "check the servers' logs for a cause such as too many connections, and that "
               "--cluster lists their --bind addresses: " OFFSET_ADVICE;
    }
    return "check that the servers are running, and that --cluster lists their --bind "
           "addresses: " OFFSET_ADVICE;
}

/* The phrases about shards are those of src/shards. */
static bool may_be_forced(const char *detail)
{
    static const char *const phrases[] = {"a cluster of its own", "shard assemble`", "--shard",
                                          "as shard ", "belongs to shard "};
    for (size_t i = 0; i < sizeof phrases / sizeof phrases[0]; i++) {
        if (strstr(detail, phrases[i]) != NULL) {
            return false;
        }
    }
    return true;
}

const char *advice_for(int status, const char *detail, bool in_shell)
{
    /* TLS with a bucket fails in the same words, and has other cures. */
    const char *about_access = strstr(detail, "s3://") != NULL ? NULL : find_access_advice(detail);
    if (about_access != NULL) {
        return about_access;
    }
    switch (status) {
    case KV_ERR_KEY_EMPTY:
        return "use another key";
    case KV_ERR_KEY_TOO_LARGE:
        return "use a shorter key";
    case KV_ERR_VALUE_TOO_LARGE:
        return "split the value over several keys";
    case KV_ERR_REPLY_TOO_LARGE:
        return "request less data at a time, such as part of a string with `getrange`, or use a "
               "Redis client";
    case KV_ERR_NO_LEADER:
    case KV_ERR_TIMEOUT:
        if (advice_is_leader_out_of_reach(detail)) {
            return "this client connects directly to the leader. Run it in the servers' network, "
                   "or forward the leader's port; or use a Redis client, whose requests any server "
                   "forwards";
        }
        return in_shell
                   ? "check with 'status' that a majority of the servers is running"
                   : "check with 'kvapp client status' that a majority of the servers is running";
    case KV_ERR_CONNECTION:
    case KV_ERR_ADDRESS:
        return connection_advice(detail);
    case KV_ERR_OUTCOME_UNKNOWN:
        return "read the key to find out";
    case KV_ERR_REFUSED:
        return may_be_forced(detail) ? "use --force to override" : NULL;
    case KV_ERR_SESSION_UNKNOWN:
        return "read the key to find out whether the write was applied, then try again";
    case KV_ERR_FOREIGN:
        return "check the addresses in --cluster";
    case KV_ERR_VERSION:
    case KV_ERR_COMMAND_UNKNOWN:
        return "use the same version of kvapp for clients and servers";
    case KV_ERR_LOGIN:
        return login_advice;
    case KV_ERR_FORBIDDEN:
        return strstr(detail, "etcdserver: ") != NULL
                   ? "etcd's keys need `acl setuser NAME '+kv.etcd|keys'`, or a role if etcd's own "
                     "authentication is enabled"
                   : "an administrator can grant the permission with `acl setuser`";
    case KV_ERR_FULL: /* Some replies of servers already contain advice. */
        if (strstr(detail, "of memory left") != NULL || strstr(detail, "free some") != NULL) {
            return NULL;
        }
        return strstr(detail, "memory") != NULL ? "delete keys; `health` shows what is full"
                                                : "free disk space on the servers, or delete keys";
    default:
        return NULL;
    }
}
