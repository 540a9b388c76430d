/*
 * Detects a data directory that belongs to another cluster than the server's options name. For
 * example, a server that was first run or restored alone keeps its own cluster when it is later
 * started with a list of members or with --join.
 *
 *     what this server knows                                        health   reads and writes
 *     it is alone, and its options name others                      not OK   served
 *         and its log shows that it has always been alone           not OK   refused
 *         and a server of another cluster wants or answers it       not OK   refused
 *     neither its address nor any in --cluster is a member's        not OK   wait for a listed peer
 *     a member or a server in --cluster belongs to another cluster  not OK   served with a leader
 *
 * The first row also matches a server whose other members were removed before its last snapshot,
 * which must keep working. With --replace-lost, the second row is a growing cluster, which keeps
 * serving. A recovered server is alone on purpose, so it keeps its old options, and only the last
 * row applies.
 *
 * The fourth row is a disk of another cluster, whose members would accept it, or a cluster whose
 * servers have all moved. So the server calls only the addresses in --cluster.
 */
#include "cluster/members/other_cluster.h"

#include "cluster/members/membership.h"
#include "cluster/node.h"

#include <inttypes.h>
#include <stdio.h>

/* Servers that refuse each other try again several times a second. */
enum { MET_MS_MAX = 3000 };

static bool has_join(const struct node_config *config)
{
    return config->join[0] != '\0' && strcmp(config->join, config->address) != 0;
}

bool other_cluster_ignores_options(const struct kvapp_node *node)
{
    const struct node_config *config = &node->config;
    return node->other_cluster->is_alone && (config->members.count > 1 || has_join(config));
}

bool other_cluster_refuses_clients(const struct kvapp_node *node)
{
    const struct other_cluster *other = node->other_cluster;
    return other_cluster_ignores_options(node) &&
           (other->cluster_id != 0 || other->has_met_founder ||
            (other->has_whole_log && !node->config.replace_lost));
}

bool other_cluster_is_suspected(const struct kvapp_node *node)
{
    return (node->other_cluster->lacks_listed_members || node->other_cluster->cluster_id != 0) &&
           node->core.leader == 0 && node->shared.fresh_ms == UINT64_MAX;
}

bool other_cluster_may_call(const struct kvapp_node *node, const char *address)
{
    return !node->other_cluster->lacks_listed_members ||
           address_list_find_address(&node->config.members, address) != NULL;
}

bool other_cluster_is_at(const struct kvapp_node *node, const char *address)
{
    const struct other_cluster *other = node->other_cluster;
    return other->cluster_id != 0 && shared_now_ms(&node->shared) <= other->met_ms + MET_MS_MAX &&
           strcmp(other->address, address) == 0;
}

/* ---- words ---- */

static void explain_list(const struct node_config *config, const char *verdict,
                         char ret_text[HEALTH_SENTENCE_SIZE])
{
    const bool is_first = strcmp(config->members.at[0].address, config->address) == 0;
    const struct listed_member *missing = &config->members.at[is_first ? 1 : 0];
    (void)snprintf(
        ret_text, HEALTH_SENTENCE_SIZE,
        "node %" PRIu64 " is a cluster of its own%s: its data directory was created without the "
        "other servers in --cluster. To keep its keys, add each of them with "
        "`kvapp client --cluster %.100s member add %" PRIu64
        "=%.100s`, which prints how to start it. To discard its keys, stop all servers and start "
        "this one with an empty data directory. To run it alone, remove the others from --cluster",
        config->id, verdict, config->address, missing->id, missing->address);
}

static void explain_join(const struct node_config *config, const char *verdict,
                         char ret_text[HEALTH_SENTENCE_SIZE])
{
    (void)snprintf(
        ret_text, HEALTH_SENTENCE_SIZE,
        "node %" PRIu64
        " is a cluster of its own%s: its data directory was not created by --join %.100s. To join, "
        "start it with an empty data directory, and with a new id if it was a member before. To "
        "run it alone, for example to save its keys with `kvapp export`, start it without --join",
        config->id, verdict, config->join);
}

bool other_cluster_explain(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE])
{
    const struct other_cluster *other = node->other_cluster;
    const struct node_config *config = &node->config;
    if (other_cluster_ignores_options(node)) {
        const char *verdict =
            other_cluster_refuses_clients(node) ? ", and refuses reads and writes" : "";
        (has_join(config) ? explain_join : explain_list)(config, verdict, ret_text);
        return true;
    }
    if (other->lacks_listed_members) {
        (void)snprintf(ret_text, HEALTH_SENTENCE_SIZE,
                       "the data directory of node %" PRIu64 " has no member at any address in "
                       "--cluster, so it may belong to another cluster. If all servers have moved, "
                       "start the others. Otherwise, mount the right disk or correct --cluster",
                       config->id);
        return true;
    }
    if (!other_cluster_is_at(node, other->address)) {
        return false;
    }
    (void)snprintf(
        ret_text, HEALTH_SENTENCE_SIZE,
        "the server at %.200s belongs to another cluster (%016" PRIx64 ") than node %" PRIu64
        ", so their data differs. Check that every server has its own disk mounted. Either side "
        "may have the only copy of your data, so compare them with `kvapp inspect` before you "
        "empty a data directory",
        other->address, other->cluster_id, config->id);
    return true;
}

static void warn(const struct kvapp_node *node)
{
    char text[HEALTH_SENTENCE_SIZE];
    if (other_cluster_explain(node, text)) {
        TRACE(&node->trace, TRACE_WARN, "%s", text);
    }
}

/* ---- what happens ---- */

static bool is_member_address(const struct kvapp_node *node, const char *address)
{
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        if (strcmp(membership->members[i].address, address) == 0) {
            return true;
        }
    }
    return false;
}

static bool lacks_listed_members(const struct kvapp_node *node)
{
    const struct address_list *listed = &node->config.members;
    bool knows_none = listed->count > 1 && newest_members(node)->count > 1;
    for (size_t i = 0; i < listed->count; i++) {
        knows_none = knows_none && !is_member_address(node, listed->at[i].address);
    }
    return knows_none;
}

void other_cluster_start(struct kvapp_node *node, const struct restored_memberships *memberships,
                         bool has_whole_log)
{
    struct other_cluster *other = node->other_cluster;
    other->has_whole_log = has_whole_log;
    other->lacks_listed_members = lacks_listed_members(node);
    other->is_alone = memberships->initial.count == 1 && memberships->snapshot.count <= 1 &&
                      !membership_is_recovered(memberships);
    for (size_t i = 0; i < memberships->count; i++) {
        other->is_alone = other->is_alone && memberships->logged[i].membership.count == 1;
    }
    warn(node);
}

void other_cluster_note_members(struct kvapp_node *node)
{
    node->other_cluster->is_alone =
        node->other_cluster->is_alone && newest_members(node)->count == 1;
}

void other_cluster_note_peer(struct kvapp_node *node)
{
    node->other_cluster->lacks_listed_members = false;
}

void other_cluster_note_founder(struct kvapp_node *node)
{
    const bool has_refused = other_cluster_refuses_clients(node);
    node->other_cluster->has_met_founder = true;
    if (other_cluster_refuses_clients(node) && !has_refused) {
        warn(node);
    }
}

void other_cluster_note_server(struct kvapp_node *node, uint64_t cluster_id, const char *address)
{
    const bool is_expected = is_member_address(node, address) ||
                             address_list_find_address(&node->config.members, address) != NULL;
    if (cluster_id == 0 || !(other_cluster_ignores_options(node) || is_expected)) {
        return;
    }
    const bool has_refused = other_cluster_refuses_clients(node);
    node->other_cluster->met_ms = shared_now_ms(&node->shared);
    node->other_cluster->cluster_id = cluster_id;
    (void)snprintf(node->other_cluster->address, sizeof node->other_cluster->address, "%s",
                   address);
    if (other_cluster_refuses_clients(node) && !has_refused) {
        warn(node);
    }
}
