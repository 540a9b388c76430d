/*
 * Tells a machine's agent the members of this shard, and the machine's certificates. A leader also
 * records what the agent reports and the description lacks. That is how a new cluster, a restored
 * one and one from release 0.8 get their description.
 *
 * An agent needs a server certificate for its machine's host. If that has expired, or its CA was
 * dropped while the machine was away, the recorded key is enough to fetch the new certificate.
 *
 * A witness has no description, so it only names the members. Its agent may know no other server,
 * if those in its saved state have all been replaced.
 */
#include "cluster/peers/peers.h"

#include "base/fixed_text.h"
#include "cluster/feature.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/tls.h"
#include "store/records/machines.h"
#include "store/slots/records.h"
#include "wire/peer_frames/assignment.h"

#include <stdlib.h>

struct exchange {
    struct inbound *inbound;
    struct assignment_request request;
    struct assignment_response response;
    struct buf description;
    struct machine_record record; /* zeroed if the machine is unknown */
    struct key_hash key;          /* of the agent */
    bool is_verified;
    struct buf lists;
    struct buf machine_keys;
};

static bool has_recorded_key(const struct exchange *exchange)
{
    return exchange->record.keys.size > 0 &&
           slice_equal(machine_record_key(&exchange->record), key_hash_slice(&exchange->key));
}

/* ---- the response ---- */

static void describe_members(const struct kvapp_node *node, struct exchange *exchange)
{
    struct assignment_response *response = &exchange->response;
    const struct raft_logged_membership *logged = raft_membership(node->core.raft);
    const uint64_t applied = kv_applied_index(node_kv(node));
    response->leader = node->core.leader;
    if (node_leads(node) && node->core.applied_term == raft_term(node->core.raft) &&
        logged->index <= applied) {
        response->index = applied;
    }
    response->member_count = logged->membership.count;
    for (size_t i = 0; i < logged->membership.count; i++) {
        const struct raft_member *member = &logged->membership.members[i];
        struct placement *placement = &response->members[i].placement;
        placement->shard = member->child != 0 ? member->child : response->shard;
        placement->id = member->id;
        placement->cluster_id = node->cluster_id;
        text_copy(placement->address, ADDRESS_SIZE_MAX, slice_of_string(member->address));
        (void)description_find_placement(buf_slice(&exchange->description), placement);
        response->members[i].has_run = member->incarnation != 0;
    }
}

/* A restored shard has no directory until it is assembled, so it names no server of the original.
 * The count comes from the applied state, like the members. */
static void describe_shards(const struct kvapp_node *node, const struct map *map,
                            struct exchange *exchange)
{
    struct assignment_response *response = &exchange->response;
    if (map->shard.is_set) {
        struct shard_directory *stored = shard_directory_decode(shard_stored_directory(map));
        response->shard_count = (uint32_t)stored->count;
        free(stored);
    }
    const struct shard_directory *directory = features_shard_directory(node);
    for (size_t shard = 0; directory != NULL && shard < directory->count; shard++) {
        buf_print(&exchange->lists, "%s", shard == 0 ? "" : "/");
        shard_row_put_cluster(&directory->rows[shard], &exchange->lists);
        exchange->lists.size--; /* the NUL */
    }
    response->lists = buf_slice(&exchange->lists);
}

static void describe_trust(const struct kvapp_node *node, struct exchange *exchange)
{
    const struct assignment_request *request = &exchange->request;
    const struct slice description = buf_slice(&exchange->description);
    const struct authorities authorities = description_authorities(description);
    struct assignment_response *response = &exchange->response;
    if (has_recorded_key(exchange) && exchange->record.version > request->certificate_version) {
        response->certificate_version = exchange->record.version;
        response->certificate = exchange->record.certificate;
    }
    if (authorities.version > request->authorities_version) {
        response->authorities = authorities;
    }
    if (node->facts->revoked.size / KEY_HASH_SIZE != request->revoked_count) {
        response->revoked = buf_slice(&node->facts->revoked);
    }
    struct machine_record record;
    for (struct reader items = reader_of(description); description_next_machine(&items, &record);) {
        (void)key_set_add(&exchange->machine_keys, machine_record_key(&record));
    }
    response->machine_keys = buf_slice(&exchange->machine_keys);
}

/* ---- the report ---- */

/* Frees `argument`. The agent repeats its report, so one change at a time is enough. */
static void propose(struct peers *peers, const char *action, struct buf *argument)
{
    buf_clear(&peers->machine_change);
    buf_put_sized(&peers->machine_change, slice_of_string(action));
    buf_put_sized(&peers->machine_change, buf_slice(argument));
    buf_done(argument);
    peers->node->shared.more_work = true;
}

static void record_machine(const struct exchange *exchange)
{
    const struct assignment_request *request = &exchange->request;
    const struct machine_record *old = &exchange->record;
    const bool has_news =
        !has_recorded_key(exchange) || request->certificate_version > old->version;
    struct machine_record record = {
        .version = request->certificate_version,
        .certificate = has_news ? request->certificate : slice_of(NULL, 0),
        .keys = key_hash_slice(&exchange->key),
        .has_reported = true,
        .installed = request->certificate_version + request->authorities_version,
        .options = request->options,
    };
    if (record.certificate.size > 0 || !old->has_reported || record.installed != old->installed ||
        !slice_equal(record.options, old->options)) {
        struct buf argument = {0};
        memcpy(record.name, request->machine, sizeof record.name);
        machine_record_encode(&record, &argument);
        propose(exchange->inbound->node->peers, "set", &argument);
    }
}

/* A member without a placement belongs to the machine that runs it, which may also convert it. */
static void record_members(const struct exchange *exchange)
{
    for (size_t i = 0; i < exchange->request.member_count; i++) {
        struct placement claim = exchange->request.members[i];
        for (size_t at = 0; at < exchange->response.member_count; at++) {
            const struct placement *member = &exchange->response.members[at].placement;
            const bool converts = (exchange->request.converted >> claim.shard & 1) != 0 &&
                                  member->is_witness != claim.is_witness &&
                                  strcmp(member->machine, exchange->request.machine) == 0;
            if ((member->machine[0] == '\0' || converts) && member->shard == claim.shard &&
                member->id == claim.id && strcmp(member->address, claim.address) == 0 &&
                inbound_is_at(exchange->inbound, claim.address)) {
                struct buf argument = {0};
                claim.cluster_id = member->cluster_id;
                memcpy(claim.machine, exchange->request.machine, sizeof claim.machine);
                placement_encode(&claim, &argument);
                propose(exchange->inbound->node->peers, "place", &argument);
            }
        }
    }
}

/* ---- the exchange ---- */

static bool is_trusted(const struct kvapp_node *node, struct exchange *exchange)
{
    const struct io_stream *stream = exchange->inbound->stream;
    exchange->key = io_tls_peer_key(stream);
    exchange->is_verified = inbound_is_at(exchange->inbound, exchange->request.machine) &&
                            node_tls_distrust(node->tls, stream) == NULL;
    (void)description_find_machine(buf_slice(&exchange->description), exchange->request.machine,
                                   &exchange->record);
    return (exchange->is_verified || has_recorded_key(exchange)) &&
           !key_set_has(buf_slice(&node->facts->revoked), key_hash_slice(&exchange->key));
}

static void respond(struct kvapp_node *node, const struct map *map, struct exchange *exchange)
{
    struct send_buffer *out = &exchange->inbound->out;
    exchange->response.shard = own_shard_option(node);
    exchange->response.cluster_id = node->cluster_id;
    if (node->config.is_witness) {
        describe_members(node, exchange);
    } else if (node->level.used >= LEVEL_MACHINES) {
        /* Below that level, the response names no member, so the agent stays at this server. */
        describe_members(node, exchange);
        describe_shards(node, map, exchange);
        describe_trust(node, exchange);
    }
    if (exchange->response.index != 0 && exchange->is_verified) {
        if (exchange->response.shard == 0) {
            record_machine(exchange);
        }
        record_members(exchange);
    }
    assignment_response_encode(&exchange->response, send_buffer_begin(out));
    send_buffer_end(out);
    send_buffer_flush(out);
}

bool assignment_reply(struct inbound *inbound, struct slice payload)
{
    struct kvapp_node *node = inbound->node;
    struct exchange exchange = {.inbound = inbound};
    if (node->shared.state != NODE_SERVING || node->shared.has_dropped_state ||
        !io_tls_is_on(inbound->stream) ||
        assignment_request_decode(payload, &exchange.request) != 0) {
        return false;
    }
    const struct map *map = kv_map(node_kv(node));
    /* An agent would take a response without members for one from below LEVEL_MACHINES. */
    if (map == NULL || raft_membership(node->core.raft)->membership.count == 0) {
        return false;
    }
    machines_describe(map, &exchange.description);
    const bool responds = is_trusted(node, &exchange);
    if (responds) {
        respond(node, map, &exchange);
    }
    buf_done(&exchange.description);
    buf_done(&exchange.lists);
    buf_done(&exchange.machine_keys);
    return responds;
}
