#include "server/trust.h"

#include "base/key_hash.h"
#include "cluster/health/problems.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/peers/peers.h"
#include "cluster/protections/differences.h"
#include "cluster/protections/recorded.h"
#include "server/connections/front.h"
#include "server/logins/acl_rights.h"
#include "server/route.h"
#include "server/server.h"
#include "store/commands/call.h"
#include "store/records/machines.h"
#include "store/records/trust.h"

#include <inttypes.h>
#include <stdio.h>

enum { LOOK_MS = 1000, NEWS_MS = 100 /* after a change */, KEYS_AT_ONCE = LIMIT(1000, 16) };

/* ---- connections ---- */

void trust_enforce_step(struct kvapp_node *node)
{
    struct trust *trust = &node->server->trust;
    if (node->tls->awaits_members && differences_share_authorities(node)) {
        node_tls_reload(node->tls);
    }
    const bool has_new_keys = trust->revoked_version != node->facts->revoked_version;
    if (has_new_keys || trust->tls_version != node->tls->version) {
        trust->revoked_version = node->facts->revoked_version;
        trust->tls_version = node->tls->version;
        revocations_apply(node, has_new_keys);
        certificates_recheck(node->front);
    }
}

static void disconnect(void *front, struct slice user)
{
    login_disconnect(front, user);
}

static void read_state(struct kvapp_node *node, const struct map *map)
{
    struct trust *trust = &node->server->trust;
    struct buf keys = {0};
    trust_put_revoked(map, &keys);
    own_facts_revoke(node->facts, buf_slice(&keys));
    buf_done(&keys);
    /* A replayed entry is older than any connection. */
    if (node->front->users->accounts.is_known) {
        trust_each_disconnected(map, trust->revision, disconnect, node->front);
    }
    trust->digest = trust_digest(map);
    trust->revision = map->revision;
    trust->has_news = true;
}

/* ---- the leader's writes ---- */

static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    (void)request;
    (void)result; /* After a failure, the next look finds the same difference. */
    caller->node->server->trust.is_submitting = false;
}

static void submit(struct kvapp_node *node, unsigned number, struct slice arguments)
{
    struct trust *trust = &node->server->trust;
    const struct command call = command_call(call_row(number), 0, arguments);
    if (!trust->is_submitting) {
        trust->is_submitting = true;
        route_submit_own(node->front->shards, (struct request){.caller = &trust->caller}, &call);
    }
}

static void record_revoked(struct kvapp_node *node, const struct map *map)
{
    const struct buf *known = &node->facts->revoked;
    struct buf arguments = {0};
    size_t count = 0;
    buf_put_sized(&arguments, slice_of_string("revoke"));
    for (size_t at = 0; at < known->size && count < KEYS_AT_ONCE; at += KEY_HASH_SIZE) {
        const struct slice key = slice_of(known->data + at, KEY_HASH_SIZE);
        if (!trust_is_revoked(map, key)) {
            buf_put_sized(&arguments, slice_of_string(key_hash_text(key).text));
            count++;
        }
    }
    if (count > 0) {
        submit(node, TRUST_NUMBER, buf_slice(&arguments));
    }
    buf_done(&arguments);
}

/* An agent repeats its report, so a change that cannot be submitted now is dropped. */
static void record_machine(struct kvapp_node *node)
{
    if (node_leads(node) && node->front->shards->obstacle == NULL) {
        submit(node, MACHINE_NUMBER, buf_slice(&node->peers->machine_change));
    }
    buf_clear(&node->peers->machine_change);
}

static void submit_protections(struct kvapp_node *node, struct slice text, struct slice lost)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string(text.size == 0 ? "accept" : "protect"));
    if (text.size > 0) {
        buf_put_sized(&arguments, text);
    }
    if (lost.size > 0 && !node->server->trust.is_submitting) {
        TRACE(&node->trace, TRACE_WARN, "the cluster no longer runs with %.*s", SLICE_ARGS(lost));
    }
    submit(node, TRUST_NUMBER, buf_slice(&arguments));
    buf_done(&arguments);
}

/* Operators may weaken their own cluster. After a restore, that is more likely an oversight. */
static void record_protections(struct kvapp_node *node, const struct map *map,
                               char ret_problem[HEALTH_SENTENCE_SIZE])
{
    struct buf text = {0};
    struct buf lost_text = {0};
    struct lost_protection lost[LOST_PROTECTIONS_MAX];
    char cluster[2 * sizeof node->cluster_id + 1];
    recorded_describe(node, &text);
    const struct recorded_protections present = recorded_parse(buf_slice(&text));
    const struct recorded_protections recorded = recorded_parse(trust_protections(map));
    recorded_put_lost(lost, recorded_find_lost(&recorded, &present, lost), &lost_text);
    (void)snprintf(cluster, sizeof cluster, "%016" PRIx64, node->cluster_id);
    if (lost_text.size > 0 && !slice_equal(recorded.cluster, slice_of_string(cluster))) {
        (void)snprintf(ret_problem, HEALTH_SENTENCE_SIZE,
                       "the cluster from which this one was restored ran with %.*s: set that on "
                       "every member, or accept the change with `kvapp client kv.trust accept`",
                       (int)least(lost_text.size, HEALTH_SENTENCE_SIZE / 2),
                       (const char *)lost_text.data);
    } else if (!recorded_are_alike(&recorded, &present) && differences_are_absent(node)) {
        submit_protections(node, buf_slice(&text), buf_slice(&lost_text));
    }
    buf_done(&lost_text);
    buf_done(&text);
}

/* ---- turns ---- */

static void look(struct kvapp_node *node, const struct map *map)
{
    struct trust_problems *problems = node->trust_problems;
    const bool was_lost = problems->protections_lost[0] != '\0';
    problems->protections_lost[0] = problems->etcd_takeover[0] = '\0';
    certificates_explain_due(node->front, problems->client_certificate, HEALTH_SENTENCE_SIZE);
    if (!node_leads(node) || node->core.applied_term != raft_term(node->core.raft)) {
        return;
    }
    record_revoked(node, map);
    record_protections(node, map, problems->protections_lost);
    if (!was_lost && problems->protections_lost[0] != '\0') {
        TRACE(&node->trace, TRACE_WARN, "%s", problems->protections_lost);
    }
    acl_explain_takeover(node->front, problems->etcd_takeover, HEALTH_SENTENCE_SIZE);
}

void trust_step(struct kvapp_node *node)
{
    struct trust *trust = &node->server->trust;
    const struct map *map = kv_map(node_kv(node));
    if (map == NULL || node->shared.has_dropped_state) {
        return;
    }
    if (trust_digest(map) != trust->digest) {
        read_state(node, map);
    }
    if (node->front->tls->clients != IO_TLS_CLIENTS_IGNORED) {
        certificates_step(node->front);
    }
    if (node->peers->machine_change.size > 0) {
        record_machine(node);
    }
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (node->front->users->accounts.digest != trust->users_digest) {
        trust->users_digest = node->front->users->accounts.digest;
        trust->has_news = true;
        login_close_deleted(node->front);
    }
    if (now_ms >= trust->looked_ms + (trust->has_news ? NEWS_MS : LOOK_MS) &&
        node->shared.state == NODE_SERVING) {
        trust->looked_ms = now_ms;
        trust->has_news = false;
        look(node, map);
    }
}

void trust_init(struct kvapp_node *node)
{
    caller_init(&node->server->trust.caller, node, on_done);
    node->server->trust.caller.has_many_clients = true;
}
