/*
 * Logs a warning, with the remedy, for each persistent problem that needs an operator. The warning
 * is repeated once an hour, and another line is logged when the problem is resolved.
 *
 *     no leader for 10 s                       every server   which members to start
 *     a member is away for a minute            the leader     start it, or replace it
 *     --audit is not written for 2 s           every server   why
 *     cluster time is 5 s ahead of the clocks  the leader     the effect, and how long it lasts
 *     anybody may do anything (once)           every server   how to set a password, and use TLS
 *     the members' protections differ          every server   which option to change, and where
 *
 * With long election timeouts, these times are longer. No line is logged when cluster time is back
 * to normal.
 */
#include "cluster/health/alarm.h"

#include "base/hash.h"
#include "base/number.h"
#include "cluster/cluster_clock.h"
#include "cluster/feature.h"
#include "cluster/health/health.h"
#include "cluster/health/problems.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/protections/differences.h"

#include <inttypes.h>

enum {
    LOOK_MS = 1000,
    LEADERLESS_MS = 10 * 1000,
    SILENT_MS = 60 * 1000,
    ELECTIONS = 20, /* Each of the two limits above is at least this many election timeouts. */
    AGAIN_MS = 3600 * 1000,
    ROLLOUT_MS = 60 * 1000, /* Operators change an option on one server after the other. */
    JOINED_MS = 2 * 1000,
    CLOCK_AHEAD_MS = 5 * 1000,
};

static uint64_t limit_ms(const struct kvapp_node *node, uint64_t least_ms)
{
    uint64_t elections_ms = ELECTIONS * (uint64_t)node->config.timing.election_max_ms;
    return elections_ms < least_ms ? least_ms : elections_ms;
}

static void begin(struct alarm *alarm, uint64_t id, uint64_t since_ms, uint64_t patience_ms)
{
    *alarm = (struct alarm){.id = id, .since_ms = since_ms, .next_ms = since_ms + patience_ms};
}

/* Returns whether to log the warning now, and notes that it was logged. */
static bool is_due(struct alarm *alarm, uint64_t now_ms)
{
    if (now_ms < alarm->next_ms) {
        return false;
    }
    alarm->is_logged = true;
    alarm->next_ms = now_ms + AGAIN_MS;
    return true;
}

/* ---- no leader ---- */

static void warn_leaderless(struct kvapp_node *node, uint64_t seconds)
{
    char absent[600] = "";
    const uint64_t witness = view_of(node).leading_witness;
    if (witness != 0) {
        TRACE(&node->trace, TRACE_WARN,
              "no data member has led for %" PRIu64 " s: node %" PRIu64 ", %s", seconds, witness,
              witness_leads_text);
    } else if (health_list_absent(node, absent, sizeof absent) > 0) {
        TRACE(&node->trace, TRACE_WARN,
              "no leader for %" PRIu64
              " s: writes fail, and only stale reads are served. This server cannot reach %s. "
              "Start them, or fix the network; if a majority is permanently lost, `kvapp recover` "
              "rebuilds the cluster from the remaining data",
              seconds, absent);
    } else {
        TRACE(&node->trace, TRACE_WARN,
              "no leader for %" PRIu64
              " s, although all voters are reachable: writes fail, and only stale reads are "
              "served. Check the other servers' logs for warnings, and whether disk or network "
              "latency far exceeds the election timeouts",
              seconds);
    }
}

static void watch_leader(struct kvapp_node *node, uint64_t now_ms)
{
    struct alarm *alarm = &node->alarms->leaderless;
    const bool is_member = node_member(&node->core, node->config.id) != NULL;
    if (node->core.leader == 0 && is_member) {
        if (alarm->since_ms != node->core.leaderless_ms) {
            begin(alarm, node->config.id, node->core.leaderless_ms, limit_ms(node, LEADERLESS_MS));
        }
        if (is_due(alarm, now_ms)) {
            warn_leaderless(node, (now_ms - alarm->since_ms) / 1000);
        }
    } else if (alarm->is_logged && node->core.leader != 0) {
        TRACE(&node->trace, TRACE_INFO, "the cluster has a leader again after %" PRIu64 " s",
              (now_ms - alarm->since_ms) / 1000);
        alarm->is_logged = false;
    }
}

/* ---- members that are away ---- */

static void warn_silent(const struct kvapp_node *node, const struct raft_member *member,
                        uint64_t seconds)
{
    TRACE(&node->trace, TRACE_WARN,
          "node %" PRIu64 " at %s has been unavailable for %" PRIu64
          " s, so the cluster tolerates fewer failures: start it, or, if its disk is lost, replace "
          "it: `kvapp client member replace %" PRIu64 " NEW=HOST:PORT`",
          member->id, member->address, seconds, member->id);
}

static void watch_members(struct kvapp_node *node, uint64_t now_ms)
{
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        struct alarm *alarm = &node->alarms->silent[i];
        bool well = node->core.role != RAFT_LEADER || member->id == node->config.id ||
                    member_takes_part(&node->shared, member->id);
        if (!well && alarm->id != member->id) {
            begin(alarm, member->id, now_ms, limit_ms(node, SILENT_MS));
        }
        if (!well && is_due(alarm, now_ms)) {
            warn_silent(node, member, (now_ms - alarm->since_ms) / 1000);
        }
        if (well && alarm->is_logged && alarm->id == member->id && node->core.role == RAFT_LEADER) {
            TRACE(&node->trace, TRACE_INFO,
                  "node %" PRIu64 " is available again after %" PRIu64 " s", member->id,
                  (now_ms - alarm->since_ms) / 1000);
        }
        if (well) {
            *alarm = (struct alarm){0};
        }
    }
}

/* ---- the record of who did what ---- */

static void watch_audit(struct kvapp_node *node, uint64_t now_ms)
{
    struct alarms *alarms = node->alarms;
    struct kvapp_unwritten unwritten;
    const bool waits = health_audit_waits(&node->options, &unwritten);
    if (waits && alarms->audit.since_ms == 0) {
        begin(&alarms->audit, node->config.id, now_ms, 0);
    }
    if (waits && is_due(&alarms->audit, now_ms)) {
        TRACE(&node->trace, TRACE_WARN,
              "the audit log (--audit) cannot be written: %s; this server keeps running and "
              "buffers up to 1 MiB in memory",
              unwritten.cause);
    }
    if (!waits && alarms->audit.is_logged) {
        TRACE(&node->trace, TRACE_INFO, "the audit log is being written again");
    }
    if (!waits) {
        alarms->audit = (struct alarm){0};
    }
    if (unwritten.waiting_ms == 0 && unwritten.missing > alarms->audit_missing) {
        TRACE(&node->trace, TRACE_WARN,
              "since startup, %" PRIu64 " lines have been dropped from the audit log (--audit)",
              unwritten.missing);
        alarms->audit_missing = unwritten.missing;
    }
}

/* ---- cluster time ---- */

static void watch_clock(struct kvapp_node *node, uint64_t now_ms)
{
    const uint64_t ahead_ms = node->clock->ahead_us / 1000;
    if (node->core.role != RAFT_LEADER || ahead_ms < CLOCK_AHEAD_MS ||
        !is_due(&node->alarms->clock, now_ms)) {
        return;
    }
    char ahead[DURATION_TEXT_SIZE];
    char recovery[DURATION_TEXT_SIZE];
    TRACE(&node->trace, TRACE_WARN,
          "cluster time is %s ahead of most servers' clocks, so absolute expiry times come that "
          "much early. Check NTP. Cluster time never goes back: if the clocks are right now, it "
          "needs %s to match them",
          number_describe_duration(ahead_ms, ahead),
          number_describe_duration(cluster_clock_recovery_ms(node->clock), recovery));
}

/* ---- open to everybody ---- */

/* The server knows its users once it has applied everything that was committed before its start. */
static void warn_of_openness(struct kvapp_node *node)
{
    char text[HEALTH_SENTENCE_SIZE];
    if (node->alarms->openness_checked || node->core.leader == 0 ||
        kv_applied_index(node_kv(node)) < node->core.commit_index) {
        return;
    }
    node->alarms->openness_checked = true;
    if (health_is_open(node->tls, node_kv(node), text)) {
        TRACE(&node->trace, TRACE_WARN, "%s", text);
    }
}

/* ---- protections that differ ---- */

/* A server that has just started warns early, while the operator is still reading its log. */
static void watch_protections(struct kvapp_node *node, uint64_t now_ms)
{
    struct alarm *alarm = &node->alarms->protections;
    struct differences differences;
    differences_find(node, &differences);
    uint64_t hash = 0;
    for (size_t i = 0; i < differences.count; i++) {
        hash ^= hash_bytes(differences.at[i].sentence, strlen(differences.at[i].sentence));
    }
    if (hash != node->alarms->protections_hash) {
        if (differences.count == 0 && alarm->is_logged) {
            TRACE(&node->trace, TRACE_INFO, "the connected members have the same protections");
        }
        const bool has_just_started = now_ms < node->serving_us / 1000 + ROLLOUT_MS;
        node->alarms->protections_hash = hash;
        begin(alarm, node->config.id, now_ms, has_just_started ? JOINED_MS : ROLLOUT_MS);
    }
    if (differences.count > 0 && is_due(alarm, now_ms)) {
        for (size_t i = 0; i < differences.count; i++) {
            TRACE(&node->trace, TRACE_WARN, "%s", differences.at[i].sentence);
        }
    }
}

void alarm_step(struct kvapp_node *node)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms >= node->alarms->look_ms) {
        node->alarms->look_ms = now_ms + LOOK_MS;
        commit_marks_step(node);
        watch_leader(node, now_ms);
        watch_members(node, now_ms);
        watch_audit(node, now_ms);
        watch_clock(node, now_ms);
        warn_of_openness(node);
        watch_protections(node, now_ms);
        features_watch_health(node);
    }
}
