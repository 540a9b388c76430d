#include "cluster/health/health.h"

#include "base/fixed_text.h"
#include "base/mutation.h"
#include "base/number.h"
#include "cluster/cluster_clock.h"
#include "cluster/copied_directory.h"
#include "cluster/disk/disk_full.h"
#include "cluster/feature.h"
#include "cluster/founding.h"
#include "cluster/health/problems.h"
#include "cluster/health/write_obstacle.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/propose/user_changes.h"
#include "cluster/protections/differences.h"
#include "cluster/quarantine/explain.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/tls.h"
#include "io/address.h"
#include "raft/repair.h"
#include "store/records/users.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* A low cache hit rate is not among the problems: it is a matter of sizing, and only the sum over
 * all members is meaningful. */

enum { UNWRITTEN_MS = 2000 };

void health_add(struct health *health, enum health_problem problem, uint64_t member,
                const char *format, ...)
{
    struct health_finding *finding = &health->findings[health->count];
    CHECK(health->count < HEALTH_FINDINGS_MAX);
    health->count++;
    health->has[problem] = true;
    finding->problem = problem;
    finding->member = member;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(finding->sentence, sizeof finding->sentence, format, arguments);
    va_end(arguments);
}

/* ---- members ---- */

/* Returns why TLS with a member fails; NULL: it does not, or is not used. */
static const char *tls_error(const struct node_tls *tls, uint64_t id)
{
    struct peer_view peer;
    const bool is_known = shared_find_peer(tls->shared, id, &peer);
    return is_known && tls->tls != NULL ? peer.tls_error : NULL;
}

static bool votes(const struct raft_member *member)
{
    return member->voter || member->voter_old;
}

size_t health_list_absent(const struct kvapp_node *node, char *text, size_t size)
{
    const struct raft_membership *membership = newest_members(node);
    size_t used = 0;
    size_t count = 0;
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if (votes(member) && member->id != node->config.id &&
            !member_takes_part(&node->shared, member->id)) {
            const char *error = tls_error(node->tls, member->id);
            int more = snprintf(text + used, size - used, "%snode %" PRIu64 " at %s%s%s%s",
                                count == 0 ? "" : ", ", member->id, member->address,
                                error == NULL ? "" : " (TLS fails: ", error == NULL ? "" : error,
                                error == NULL ? "" : ")");
            used += more > 0 && (size_t)more < size - used ? (size_t)more : 0;
            count++;
        }
    }
    return count;
}

static bool is_empty(const struct kvapp_node *node, uint64_t id)
{
    struct peer_view peer;
    return shared_find_peer(&node->shared, id, &peer) && peer.is_empty;
}

bool health_explain_empty_members(const struct kvapp_node *node, char *text, size_t size)
{
    const struct raft_membership *membership = newest_members(node);
    size_t voters = 0;
    size_t empty = 0;
    for (size_t i = 0; i < membership->count; i++) {
        voters += membership->members[i].voter;
        empty += membership->members[i].voter && is_empty(node, membership->members[i].id);
    }
    if (empty > 0 && founding_is_prepared(node) && raft_term(node->core.raft) > 0) {
        return EXPLAINED(true, text, size,
                         "%zu of %zu servers have lost their data directories since this server "
                         "voted for the first leader. If their disks are not mounted, mount them "
                         "and restart these servers. If they are lost and no server has data, "
                         "empty all data directories, and found the cluster again",
                         empty, voters);
    }
    return empty > 0 && voters - empty <= voters / 2 && !founding_is_prepared(node) &&
           EXPLAINED(true, text, size,
                     "%zu of %zu servers have empty data directories, so there is no leader. If "
                     "their disks are not mounted, mount them and restart these servers. If the "
                     "data is lost, rebuild the cluster from the remaining directory with `kvapp "
                     "recover`, or from a backup with `kvapp restore`",
                     empty, voters);
}

static void check_member(const struct kvapp_node *node, const struct raft_member *member,
                         struct health *health)
{
    const uint64_t match = raft_match_index(node->core.raft, member->id);
    const char *error = tls_error(node->tls, member->id);
    if (!member_takes_part(&node->shared, member->id) && error != NULL) {
        health_add(health, HEALTH_MEMBER_AWAY, member->id,
                   "node %" PRIu64
                   " at %s is running but is not connected, because TLS with it fails: %s",
                   member->id, member->address, error);
    } else if (is_empty(node, member->id)) {
        health_add(health, HEALTH_MEMBER_AWAY, member->id,
                   "node %" PRIu64 " at %s has an empty data directory: mount its disk and restart "
                   "it, or replace it if the disk is lost",
                   member->id, member->address);
    } else if (!member_takes_part(&node->shared, member->id) &&
               other_cluster_is_at(node, member->address)) {
        health_add(health, HEALTH_MEMBER_AWAY, member->id,
                   "node %" PRIu64 " is not connected, because the server at %s has the data of "
                   "another cluster",
                   member->id, member->address);
    } else if (!member_takes_part(&node->shared, member->id)) {
        health_add(health, HEALTH_MEMBER_AWAY, member->id,
                   "node %" PRIu64
                   " at %s is not connected: start it, or replace it if its disk is lost",
                   member->id, member->address);
    } else if (member_is_behind(node, match) &&
               disk_full_of_member(node, member->id) != PEER_DISK_HAS_SPACE) {
        health_add(health, HEALTH_MEMBER_BEHIND, member->id,
                   "node %" PRIu64 " at %s is %" PRIu64
                   " entries behind, because its disk is full: it catches up automatically once "
                   "the data fits",
                   member->id, member->address, node->core.commit_index - match);
    } else if (member_is_behind(node, match)) {
        health_add(
            health, HEALTH_MEMBER_BEHIND, member->id,
            "node %" PRIu64 " at %s is %" PRIu64
            " entries behind: it is still catching up, or its disk, network or CPU is too slow",
            member->id, member->address, node->core.commit_index - match);
    } else if (error != NULL && strstr(error, "certificate") != NULL) {
        /* While a cluster changes over to TLS, a member may not speak it yet, which is fine. */
        health_add(health, HEALTH_CERTIFICATE, member->id,
                   "TLS with node %" PRIu64 " at %s fails, so its connection is not encrypted: %s",
                   member->id, member->address, error);
    }
}

/* Only the leader is connected to all members and knows how much they have stored. */
static void check_members(const struct kvapp_node *node, struct health *health)
{
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        if (membership->members[i].id != node->config.id) {
            check_member(node, &membership->members[i], health);
        }
    }
}

/* A server that has not caught up since its start may lack the users, and then lets anonymous
 * clients see its health. They must not learn which member is the weakest. */
static void check_protections(const struct kvapp_node *node, struct health *health)
{
    if (node->shared.state != NODE_SERVING || node->shared.fresh_ms == UINT64_MAX) {
        return;
    }
    struct differences differences;
    differences_find(node, &differences);
    for (size_t i = 0; i < differences.count && health->count < HEALTH_FINDINGS_MAX; i++) {
        health_add(health, HEALTH_PROTECTIONS, differences.at[i].member, "%s",
                   differences.at[i].sentence);
    }
}

void health_hide_protections(struct health *health, uint64_t own_id)
{
    if (!health->has[HEALTH_PROTECTIONS]) {
        return;
    }
    /* These findings come last. */
    while (health->count > 0 && health->findings[health->count - 1].problem == HEALTH_PROTECTIONS) {
        health->count--;
    }
    health_add(
        health, HEALTH_PROTECTIONS, own_id,
        "the members differ in their security options: to see how, run `kvapp client health` as a "
        "user with the permission +info");
}

/* ---- this server ---- */

/* Returns the reason of any peer's refusal since this server last had a leader, or NULL. */
static const char *refusal(const struct kvapp_node *node)
{
    return membership_refusal(node->membership, node->core.leaderless_ms);
}

/* Whether this server leads, or can ask the leader, which may refuse a server that knows it. */
static bool reaches_leader(const struct kvapp_node *node)
{
    return node->core.leader != 0 && (node->core.leader == node->config.id ||
                                      member_takes_part(&node->shared, node->core.leader));
}

static void check_leader(const struct kvapp_node *node, struct health *health)
{
    char absent[500] = "";
    if (reaches_leader(node) || newest_members(node)->count == 0 ||
        view_of(node).leading_witness != 0) {
        return;
    }
    if (health_explain_empty_members(node, absent, sizeof absent)) {
        health_add(health, HEALTH_NO_LEADER, node->config.id, "%s", absent);
    } else if (founding_abstains(node)) {
        health_add(health, HEALTH_NO_LEADER, node->config.id,
                   "the founding of this cluster was interrupted: run `kvapp client found`");
    } else if (refusal(node) != NULL) {
        health_add(health, HEALTH_NO_LEADER, node->config.id,
                   "another server rejects this server: \"%s\"", refusal(node));
    } else if (node->core.leader != 0 && tls_error(node->tls, node->core.leader) != NULL) {
        health_add(
            health, HEALTH_NO_LEADER, node->config.id,
            "node %" PRIu64
            " is the leader, but is not connected to this server, because TLS with it fails: %s",
            node->core.leader, tls_error(node->tls, node->core.leader));
    } else if (node->core.leader != 0) {
        health_add(health, HEALTH_NO_LEADER, node->config.id,
                   "node %" PRIu64 " is the leader, but is not connected to this server: check the "
                   "network between them if this persists",
                   node->core.leader);
    } else if (health_list_absent(node, absent, sizeof absent) == 0) {
        health_add(
            health, HEALTH_NO_LEADER, node->config.id,
            "no leader is known, although all voters are connected: an election is in progress, "
            "or too many of them report that they cannot vote or lead");
    } else {
        health_add(
            health, HEALTH_NO_LEADER, node->config.id,
            "no leader is known, and this server cannot reach %s: start them or fix the network",
            absent);
    }
}

/* After a power failure, for example, a leader may be elected long before the log is replayed. */
static void check_start(const struct kvapp_node *node, struct health *health)
{
    const uint64_t awaited = founding_awaited_voter(node);
    if (level_is_below_floor(node)) {
        health_add(health, HEALTH_STARTING, node->config.id, "%s", level_floor_sentence);
    } else if (awaited != 0) {
        health_add(health, HEALTH_STARTING, node->config.id,
                   "the new cluster accepts writes once node %" PRIu64 " has stored its members",
                   awaited);
    } else if (reaches_leader(node) && !node->config.is_witness &&
               !node->shared.callbacks->admits_clients(node)) {
        health_add(health, HEALTH_STARTING, node->config.id,
                   "node %" PRIu64 " has not caught up since its start: it has applied %" PRIu64
                   " of %" PRIu64 " log entries",
                   node->config.id, kvapp_node_applied_index(node), node->core.commit_index);
    }
}

static void add_no_member(const struct kvapp_node *node, struct health *health)
{
    if (refusal(node) != NULL) {
        health_add(health, HEALTH_NO_MEMBER, node->config.id,
                   "another server rejects this server: \"%s\"", refusal(node));
    } else if (catch_up_awaits_snapshot(node)) {
        health_add(health, HEALTH_NO_MEMBER, node->config.id,
                   "node %" PRIu64 " has been added to the cluster, but has no data yet",
                   node->config.id);
    } else {
        health_add(health, HEALTH_NO_MEMBER, node->config.id,
                   "node %" PRIu64
                   " is not a member of the cluster: add it with `kvapp client member add`",
                   node->config.id);
    }
}

/* A server with the option initial-admin requires a login even before the state has users. */
static bool needs_no_login(const struct shared *shared, const struct kv *kv)
{
    const struct map *map = kv_map(kv);
    return !shared->options->protected_mode && kv_needs_no_password(kv) &&
           (shared->options->initial_admin == NULL || (map != NULL && users_digest(map) != 0));
}

bool health_is_open(const struct node_tls *tls, const struct kv *kv,
                    char ret_text[HEALTH_SENTENCE_SIZE])
{
    const bool is_plain = tls->mode != KVAPP_TLS_REQUIRE;
    const bool is_unknown = needs_no_login(tls->shared, kv);
    if (tls->shared->config->is_witness ||
        address_is_loopback(tls->shared->config->client_listen) || (!is_plain && !is_unknown)) {
        return false;
    }
    (void)snprintf(ret_text, HEALTH_SENTENCE_SIZE,
                   "other machines can reach the client port %s%s%s%s%s%s",
                   tls->shared->config->client_listen, is_unknown ? " without a password" : "",
                   is_unknown && is_plain ? " and" : "", is_plain ? " without TLS" : "",
                   is_unknown ? "; `kvapp client acl setuser default resetpass '>PASSWORD'` sets a "
                                "password for the default user"
                              : "",
                   is_plain ? "; `kvapp cert` creates certificates" : "");
    return true;
}

/* Reports a server that does not vote, because it has lost its log or has started from a copy.
 * A repair may only end with the next election, and no leader ends its term for a learner. A
 * learner that follows a confirmed leader lacks nothing but a vote that it does not have anyway. */
static void check_repair(const struct kvapp_node *node, struct health *health)
{
    char sentence[HEALTH_SENTENCE_SIZE];
    const struct raft_member *self = node_member(&node->core, node->config.id);
    if (self != NULL && !self->voter && !self->voter_old && node->core.leader != 0 &&
        !repair_awaits_term(node->core.raft)) {
        return;
    }
    if (copied_directory_explain(node, sentence, sizeof sentence)) {
        health_add(health, HEALTH_REPAIRING, node->config.id, "%s", sentence);
    } else if (raft_is_repairing(node->core.raft)) {
        health_add(health, HEALTH_REPAIRING, node->config.id,
                   "node %" PRIu64
                   " lost its log and is recovering it from the other servers: meanwhile "
                   "it counts as down, so do not stop another server",
                   node->config.id);
    }
}

/* ---- log and record ---- */

bool health_audit_waits(const struct kvapp_node_options *options,
                        struct kvapp_unwritten *ret_unwritten)
{
    *ret_unwritten = (struct kvapp_unwritten){0};
    if (options->audit_unwritten != NULL) {
        options->audit_unwritten(options->audit_context, ret_unwritten);
    }
    return ret_unwritten->waiting_ms >= UNWRITTEN_MS;
}

static bool log_waits(const struct kvapp_node_options *options,
                      struct kvapp_unwritten *ret_unwritten)
{
    *ret_unwritten = (struct kvapp_unwritten){0};
    if (options->log_unwritten != NULL) {
        options->log_unwritten(options->log_context, ret_unwritten);
    }
    return ret_unwritten->waiting_ms >= UNWRITTEN_MS;
}

static void check_lines(const struct shared *shared, struct health *health)
{
    struct kvapp_unwritten unwritten;
    if (health_audit_waits(shared->options, &unwritten)) {
        health_add(health, HEALTH_AUDIT, shared->config->id,
                   "the audit log of node %" PRIu64 " cannot be written (--audit): %s; %" PRIu64
                   " lines have been dropped so far",
                   shared->config->id, unwritten.cause, unwritten.missing);
    }
    if (log_waits(shared->options, &unwritten)) {
        health_add(health, HEALTH_LOG, shared->config->id,
                   "the log of node %" PRIu64 " cannot be written (standard error): %s; %" PRIu64
                   " lines have been dropped so far",
                   shared->config->id, unwritten.cause, unwritten.missing);
    }
}

static void check_trust(const struct kvapp_node *node, struct health *health)
{
    const struct trust_problems *problems = node->trust_problems;
    const struct {
        enum health_problem problem;
        const char *sentence;
    } all[] = {
        {HEALTH_CLIENT_CERTIFICATE, problems->client_certificate},
        {HEALTH_PROTECTIONS_LOST, problems->protections_lost},
        {HEALTH_ETCD_TAKEOVER, problems->etcd_takeover},
    };
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        if (all[i].sentence[0] != '\0') {
            health_add(health, all[i].problem, node->config.id, "%s", all[i].sentence);
        }
    }
}

static void check_serving(struct kvapp_node *node, struct health *health)
{
    char sentence[HEALTH_SENTENCE_SIZE];
    if (other_cluster_explain(node, sentence)) {
        health_add(health, HEALTH_OTHER_CLUSTER, node->config.id, "%s", sentence);
    }
    check_leader(node, health);
    if (node_member(&node->core, node->config.id) == NULL) {
        add_no_member(node, health);
    } else {
        check_start(node, health);
    }
    check_repair(node, health);
    if (disk_is_full(node->disk_full) && snapshot_discard_of(node->snapshot)->needed != 0) {
        char needed[SIZE_TEXT];
        char room[SIZE_TEXT];
        health_add(
            health, HEALTH_DISK_FULL, node->config.id,
            "the disk of node %" PRIu64 " is full: a snapshot needs %s, but even without the old "
            "log there is room for only %s; free some space; the server then resumes automatically",
            node->config.id,
            number_describe_size(snapshot_discard_of(node->snapshot)->needed, needed),
            number_describe_size(snapshot_discard_of(node->snapshot)->room, room));
    } else if (disk_is_full(node->disk_full)) {
        health_add(health, HEALTH_DISK_FULL, node->config.id,
                   "the disk of node %" PRIu64
                   " is full: free some space; the server then resumes automatically",
                   node->config.id);
    }
    if (cluster_clock_explain(node, sentence, sizeof sentence)) {
        health_add(health, HEALTH_CLOCK, node->config.id, "%s", sentence);
    }
    if (dispute_explain(node, sentence, sizeof sentence)) {
        health_add(health, HEALTH_DIVERGED, node->config.id, "%s", sentence);
    }
    if (quarantine_explain_held(node, sentence)) {
        health_add(health, HEALTH_HELD, node->config.id, "%s", sentence);
    }
    if (quarantine_explain_suspects(node->quarantine, sentence)) {
        health_add(health, HEALTH_QUARANTINE, node->config.id, "%s", sentence);
    }
    if (!node->config.is_witness) {
        memory_problems_find(node, health);
    }
    check_lines(&node->shared, health);
    if (node->core.role == RAFT_LEADER) {
        check_members(node, health);
    }
    write_obstacle_find(node, health);
    witness_problems_find(node, health);
    if (node_leads(node)) {
        backup_problems_find(node, health);
        migration_problems_find(node, health);
    }
    if (node_leads(node) && user_changes_lack_admin(node->user_changes)) {
        health_add(health, HEALTH_NO_ADMIN, node->config.id, "%s", no_admin_sentence);
    }
    check_trust(node, health);
    char text[NODE_TLS_TEXT_SIZE];
    if (node_tls_explain(node->tls, text, sizeof text)) {
        health_add(health, HEALTH_CERTIFICATE, node->config.id, "%s", text);
    }
    if (!health->has[HEALTH_OPEN] && health_is_open(node->tls, node_kv(node), sentence)) {
        health_add(health, HEALTH_OPEN, node->config.id, "%s", sentence);
    }
}

bool health_counts(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE])
{
    const struct raft_member *self =
        node->core.raft == NULL ? NULL : node_member(&node->core, node->config.id);
    const char *reason = NULL;
    if (node->shared.state != NODE_SERVING) {
        reason = "is starting or stopping";
    } else if (self == NULL || !self->voter) {
        reason =
            "is not a voter yet: it is still catching up, or has not been added to the cluster";
    } else if (raft_is_repairing(node->core.raft)) {
        reason = "has lost log entries and cannot vote until it has recovered them";
    } else if (!reaches_leader(node)) {
        reason = "is not connected to a leader";
    } else if (!node_is_caught_up(node)) {
        reason = "has not caught up with the leader";
    } else if (level_is_below_floor(node)) {
        reason = "serves no clients until the previous upgrade is finished: run `kvapp client "
                 "upgrade finish`";
    } else if (features_are_rebuilding(node, node->config.id) && !node_leads(node)) {
        reason = "is still rebuilding its search indexes";
    }
    if (reason != NULL) {
        (void)snprintf(ret_text, HEALTH_SENTENCE_SIZE, "node %" PRIu64 " %s", node->config.id,
                       reason);
    }
    return reason == NULL;
}

/* Fills the fields that do not depend on the findings. */
static void measure(struct kvapp_node *node, struct health *health)
{
    struct kvapp_unwritten unwritten;
    (void)health_audit_waits(&node->options, &unwritten);
    health->audit_missing = unwritten.missing;
    (void)log_waits(&node->options, &unwritten);
    health->log_missing = unwritten.missing;
    health->certificate_s = node_tls_seconds_left(node->tls);
    backup_problems_measure(node, &health->backup);
    (void)health_counts(node, health->not_voting);
}

void view_health(struct kvapp_node *node, enum health_detail detail, struct health *ret_health)
{
    struct health *health = ret_health;
    *health = (struct health){0};
    measure(node, health);
    bool serves_keys = false;
    bool denies_clients = false;
    if (node->shared.state == NODE_SERVING) {
        denies_clients = !node->shared.callbacks->check_protected_mode(node, health);
        check_serving(node, health);
        serves_keys = features_check_health(node, health);
    } else if (view_waiting(node) != NULL) {
        health_add(health, HEALTH_STARTING, node->config.id, "%s", view_waiting(node));
    } else if (node->shared.state == NODE_STARTING) {
        health_add(health, HEALTH_STARTING, node->config.id, "node %" PRIu64 " is loading its data",
                   node->config.id);
    } else {
        health_add(health, HEALTH_STOPPING, node->config.id, "node %" PRIu64 " is stopping",
                   node->config.id);
    }
    if (node->config.is_witness) {
        detail = HEALTH_PUBLIC; /* It has no users, so all its clients are anonymous. */
    }
    if (detail != HEALTH_PUBLIC) {
        features_check_private_health(node, health);
        check_protections(node, health);
    }
    const bool leads = node->core.role == RAFT_LEADER;
    health->serves_reads = node->shared.state == NODE_SERVING && !node->config.is_witness &&
                           serves_keys &&
                           (reaches_leader(node) || MUTATION(ready_without_leader)) &&
                           !health->has[HEALTH_NO_MEMBER] && !health->has[HEALTH_HELD] &&
                           !health->has[HEALTH_DIVERGED] && !health->has[HEALTH_STARTING] &&
                           !state_machine_lacks_memory(&node->machine) &&
                           !catch_up_awaits_snapshot(node) && !other_cluster_refuses_clients(node);
    health->takes_clients = health->serves_reads && !denies_clients;
    health->serves_writes = health->takes_clients && !health->has[HEALTH_MEMORY_FULL] &&
                            !(MUTATION(unready_for_minority) && health->has[HEALTH_MEMBER_AWAY]) &&
                            !quarantine_blocks_maintenance(node->quarantine) &&
                            !health->has[HEALTH_WRITES_BLOCKED] &&
                            !(leads && health->has[HEALTH_DISK_FULL]);
    for (size_t i = 0; detail != HEALTH_WITH_KEYS && i < health->count; i++) {
        struct health_finding *finding = &health->findings[i];
        if (finding->problem == HEALTH_HELD || finding->problem == HEALTH_QUARANTINE) {
            quarantine_remove_key(finding->sentence);
        }
    }
}
