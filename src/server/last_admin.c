/*
 * Detects that no user can manage users any longer, whichever command or protocol caused it. The
 * change itself succeeds, as in Redis. Every server logs and audits it, also after a restart, and
 * the leader reports the problem `no_admin`.
 */
#include "cluster/node.h"
#include "cluster/propose/user_changes.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "server/server.h"

void last_admin_step(struct kvapp_node *node)
{
    const struct accounts *accounts = &node->front->users->accounts;
    const bool takes_certificates = node->options.tls_clients != KVAPP_TLS_CLIENTS_IGNORED;
    const bool lacks_admin = accounts->admins[ADMIN_KIND_PASSWORD] == 0 &&
                             (accounts->admins[ADMIN_KIND_CERTIFICATE] == 0 || !takes_certificates);
    if (!accounts->is_certain || lacks_admin == node->user_changes->lacks_admin) {
        return;
    }
    node->user_changes->lacks_admin = lacks_admin;
    if (lacks_admin) {
        TRACE(&node->trace, TRACE_WARN, "%s", no_admin_sentence);
        audit_end_own(node->front, audit_begin_own(node->front, "no-admin"));
    } else {
        TRACE(&node->trace, TRACE_INFO, "the cluster has an administrator again");
    }
}
