#include "server/protected_mode.h"

#include "cluster/health/health.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "server/server.h"

#include <stdio.h>

static bool denies(const struct kvapp_node *node, const struct account *account)
{
    return !node->config.is_witness &&
           login_denies(node->front, node->server->is_on_network, account);
}

static const struct account *find_denied(const struct kvapp_node *node)
{
    const struct accounts *accounts = &node->front->users->accounts;
    for (size_t i = 0; i < accounts->count; i++) {
        if (denies(node, accounts->all[i])) {
            return accounts->all[i];
        }
    }
    return NULL;
}

const char *protected_mode_obstacle(const struct kvapp_node *node)
{
    const struct accounts *accounts = &node->front->users->accounts;
    /* A server that waits to be added has no users yet. */
    if (node->server->has_passed_protected_mode ||
        node_member(&node->core, node->config.id) == NULL) {
        return NULL;
    }
    const bool may_stop = node->level.used < LEVEL_PROTECTED_MODE && find_denied(node) != NULL;
    if (!may_stop && !denies(node, accounts_default(accounts))) {
        return NULL;
    }
    return accounts->is_certain ? PROTECTED_MODE_DENIAL : login_why_not_ready(node->front);
}

bool protected_mode_check(const struct kvapp_node *node, struct health *health)
{
    const struct accounts *accounts = &node->front->users->accounts;
    if (accounts->is_certain && denies(node, accounts_default(accounts))) {
        health_add(health, HEALTH_OPEN, node->config.id, "%s", PROTECTED_MODE_DENIAL);
    }
    const char *obstacle = protected_mode_obstacle(node);
    if (obstacle != NULL && health->not_voting[0] == '\0') {
        (void)snprintf(health->not_voting, sizeof health->not_voting, "%s", obstacle);
    }
    return obstacle == NULL;
}

static bool has_older_member(const struct kvapp_node *node)
{
    const struct raft_membership *members = newest_members(node);
    for (size_t i = 0; i < members->count; i++) {
        const uint32_t level = level_of_peer(node, members->members[i].id);
        if (level != 0 && level < LEVEL_PROTECTED_MODE) {
            return true;
        }
    }
    return false;
}

static void refuse_upgrade(struct kvapp_node *node, const struct account *denied)
{
    node->front->users->is_upgrade_refused = true;
    node->shared.more_work = true;
    shared_stop(&node->shared, KV_ERR_REFUSED,
                "the upgrade cannot continue: the user %.64s has no password, so protected mode "
                "would deny its clients on other machines. The other servers still serve them. "
                "Give that user and its clients a password, or set protected-mode = no if the "
                "whole network is trusted. Then start this server again",
                denied->name);
}

void protected_mode_step(struct kvapp_node *node)
{
    if (node->server->has_passed_protected_mode || node->shared.state != NODE_SERVING) {
        return;
    }
    const struct accounts *accounts = login_present_accounts(node->front);
    if (!accounts->is_certain) {
        return;
    }
    if (has_older_member(node) && find_denied(node) != NULL) {
        refuse_upgrade(node, find_denied(node));
    } else {
        node->server->has_passed_protected_mode = !denies(node, accounts_default(accounts));
    }
}
