/*
 * The members of the cluster. The Raft core decides who votes. This file passes it the memberships
 * recovered at startup, and uses the address, the incarnation and the role of each member, which
 * the core stores.
 *
 *     --cluster, at the first start ─► initial members in the data directory ─┐
 *     memberships in the snapshot and the log ────────────────────────────────┴─► Raft
 *     a leader meets a member for the first time ─► logs a membership with its incarnation
 *
 * A server whose disk was wiped or replaced has a new incarnation. It is rejected, because it would
 * vote without knowing what it has acknowledged. cluster/founding.h explains why several such
 * servers cannot form a quorum.
 *
 * The data directory stores the initial members, because a restart with other options would
 * otherwise change who takes part in the first election.
 */
#include "cluster/members/membership.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "cluster/founding.h"
#include "cluster/known_members.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>
#include <stdio.h>

/* A server that has no leader stops when other members have told it for this many election timeouts
 * that it was removed. */
enum { REMOVED_ELECTIONS = 4 };

/* ---- recovery ---- */

static int explain_unreadable(const char *what, uint64_t index, int err, char *error,
                              size_t error_size)
{
    (void)snprintf(
        error, error_size, "the membership in %s %" PRIu64 " cannot be read: %s%s", what, index,
        kvapp_err_sentence(err),
        err == KV_ERR_VERSION ? "; run the version of kvapp that wrote it, or a newer one" : "");
    return KV_ERR_DAMAGED;
}

/* Until the log has a membership, the command line must name the same initial members as at the
 * first start. A server that has joined has none, so its list only says where to find the others.
 */
static int check_list(const struct node_config *config, const struct storage_recovered *restored,
                      const struct raft_membership *initial_members, char *error, size_t error_size)
{
    const bool joined = initial_members->count == 0;
    if (config->list_hash == 0 || config->list_hash == membership_hash(initial_members) || joined) {
        return 0;
    }
    struct buf text = {0};
    buf_print(&text, "%s was created for the cluster ", restored->path);
    for (size_t i = 0; i < initial_members->count; i++) {
        const struct raft_member *member = &initial_members->members[i];
        buf_print(&text, "%s%" PRIu64 "=%s", i == 0 ? "" : ",", member->id, member->address);
    }
    buf_print(&text, ", but --cluster lists different members. Use the original list or, if that "
                     "cluster has never served requests, start with an empty data directory");
    buf_put_u8(&text, 0);
    (void)snprintf(error, error_size, "%s", (const char *)text.data);
    buf_done(&text);
    return KV_ERR_MISMATCH;
}

int membership_restore(const struct node_config *config, const struct storage_recovered *restored,
                       struct restored_memberships *ret_memberships, char *error, size_t error_size)
{
    struct restored_memberships *memberships = ret_memberships;
    memset(memberships, 0, sizeof *memberships);
    memberships->count = restored->membership_count;
    memberships->logged = memory_new(memberships->count + 1, sizeof *memberships->logged);
    for (size_t i = 0; i < memberships->count; i++) {
        const struct storage_payload *entry = &restored->memberships[i];
        memberships->logged[i].index = entry->index;
        int err = membership_decode(entry->payload, &memberships->logged[i].membership);
        if (err != 0) {
            return explain_unreadable("log entry", entry->index, err, error, error_size);
        }
    }
    if (restored->snapshot_index > 0) {
        int err = membership_decode(restored->membership, &memberships->snapshot);
        if (err != 0) {
            return explain_unreadable("the snapshot at entry", restored->snapshot_index, err, error,
                                      error_size);
        }
    }
    /* A lost log may have had a membership, too, so a lost log also skips check_list. */
    bool known =
        memberships->count > 0 || restored->snapshot_index > 0 || restored->lost_until != 0;
    if (restored->initial_members.size > 0) {
        int err = membership_decode(restored->initial_members, &memberships->initial);
        if (err != 0) {
            return explain_unreadable("IDENTITY", 0, err, error, error_size);
        }
    }
    /* A server that has served alone may have keys, so it goes on: other_cluster.c. */
    known = known || (memberships->initial.count == 1 && restored->last_index > 0);
    return known ? 0 : check_list(config, restored, &memberships->initial, error, error_size);
}

const struct raft_membership *membership_newest(const struct restored_memberships *memberships)
{
    return memberships->count > 0 ? &memberships->logged[memberships->count - 1].membership
           : memberships->snapshot.count > 0 ? &memberships->snapshot
                                             : &memberships->initial;
}

void membership_initial(const struct node_config *config, struct buf *out)
{
    if (config->join[0] == '\0') {
        struct raft_membership initial_members;
        membership_of_list(&config->members, &initial_members);
        membership_encode(&initial_members, out);
    }
}

int membership_note_received(struct kvapp_node *node, const struct entry *entry)
{
    struct raft_logged_membership logged = {.index = entry->index};
    int err = membership_decode(entry->payload, &logged.membership);
    if (err == 0 && level_of(&logged.membership) > node->level.understood) {
        err = KV_ERR_VERSION;
    }
    if (err == 0) {
        buf_append(&node->membership->received, &logged, sizeof logged);
    }
    return err;
}

/* ---- changes ---- */

static void note_own(struct kvapp_node *node, uint64_t index,
                     const struct raft_membership *membership)
{
    if (raft_find_member(membership, node->config.id) != NULL) {
        node->membership->own_index = index;
    }
}

void membership_start(struct kvapp_node *node, const struct restored_memberships *memberships,
                      uint64_t snapshot_index)
{
    step_note_members(&node->core, node->config.id);
    node->membership->own_index = PEER_NO_MEMBERSHIP;
    note_own(node, 0, &memberships->initial);
    note_own(node, snapshot_index, &memberships->snapshot);
    for (size_t i = 0; i < memberships->count; i++) {
        note_own(node, memberships->logged[i].index, &memberships->logged[i].membership);
    }
    node->membership->has_changed = true;
    node->level.stale = true;
    founding_note_members(node);
}

void membership_check_address(const struct kvapp_node *node)
{
    const struct node_config *config = &node->config;
    const struct raft_member *self = node_member(&node->core, config->id);
    if (self == NULL) {
        return;
    }
    const char *own = config->address;
    bool listens_everywhere = strncmp(own, "0.0.0.0:", 8) == 0 || strncmp(own, "[::]:", 5) == 0;
    bool known = strcmp(self->address, own) == 0;
    if (known && listens_everywhere) {
        TRACE(&node->trace, TRACE_WARN,
              "the cluster advertises this server as %s, but other machines cannot connect to that "
              "address: set --bind to a reachable address, and add --listen %s",
              own, own);
    } else if (!known && !listens_everywhere) {
        TRACE(&node->trace, TRACE_WARN,
              "the cluster advertises this server as %s, but its address is %s: update it with "
              "`kvapp client --cluster %s member move %" PRIu64 " %s`",
              self->address, config->address, config->address, config->id, config->address);
    }
}

void membership_changed(struct kvapp_node *node)
{
    const struct raft_logged_membership *newest = raft_membership(node->core.raft);
    note_own(node, newest->index, &newest->membership);
    other_cluster_note_members(node);
    node->membership->has_changed = true;
    node->level.stale = true;
    founding_note_members(node);
    node->membership->removed = node->membership->removed || node->core.effects.removed;
}

static void note_removal(struct kvapp_node *node)
{
    uint64_t wait_ms = REMOVED_ELECTIONS * (uint64_t)node->config.timing.election_max_ms;
    uint64_t now_ms = shared_now_ms(&node->shared);
    if (node->membership->told_removed_ms < node->core.leaderless_ms) {
        /* This is the first such reply since a leader was known. */
        node->membership->told_removed_ms = now_ms;
    }
    if (kvapp_node_leader(node) == 0 && now_ms - node->membership->told_removed_ms >= wait_ms) {
        node->membership->removed = true;
    }
}

void membership_refused(struct kvapp_node *node, const struct peer_welcome *welcome)
{
    node->membership->refused_ms = shared_now_ms(&node->shared);
    (void)snprintf(node->membership->refusal, sizeof node->membership->refusal, "%.*s",
                   welcome->text.size > 256 ? 256 : (int)welcome->text.size,
                   (const char *)welcome->text.data);
    if (welcome->status == KV_ERR_REMOVED) {
        note_removal(node);
    } else if (welcome->status == KV_ERR_OUTDATED && node->shared.stopped_err == 0) {
        shared_stop(&node->shared, KV_ERR_OUTDATED, "%.200s: %s", node->config.data_dir,
                    node->membership->refusal);
    }
}

void membership_end(struct kvapp_node *node)
{
    node->ended_err = KV_ERR_REMOVED;
    (void)snprintf(node->error, sizeof node->error,
                   "node %" PRIu64 " was removed from the cluster and is shutting down; its data "
                   "directory %.300s is no longer needed",
                   node->config.id, node->config.data_dir);
    TRACE(&node->trace, TRACE_WARN, "%s", node->error);
}

bool membership_is_removed(const struct core *core, uint64_t id, uint64_t its_index)
{
    const struct raft_logged_membership *newest = raft_membership(core->raft);
    return its_index != PEER_NO_MEMBERSHIP && newest->index > its_index &&
           newest->index <= core->commit_index && node_member(core, id) == NULL;
}

/* ---- incarnations and roles ---- */

/* Returns how many roles have changed. */
static size_t update_roles(const struct kvapp_node *node, struct raft_membership *membership)
{
    size_t count = 0;
    for (size_t i = 0; i < membership->count && level_of(membership) >= LEVEL_ROLES; i++) {
        struct raft_member *member = &membership->members[i];
        const bool is_witness = member_is_witness(node, member->id);
        count += member->witness != is_witness;
        member->witness = is_witness;
    }
    return count;
}

void membership_log_facts(struct kvapp_node *node)
{
    const struct raft_membership *present = logged_members(node);
    if (node->core.role != RAFT_LEADER || present->joint) {
        return;
    }
    struct raft_membership wanted = *present;
    size_t unknown = 0;
    size_t found = 0;
    for (size_t i = 0; i < wanted.count; i++) {
        struct raft_member *member = &wanted.members[i];
        if (member->incarnation == 0) {
            struct peer_view peer;
            (void)shared_find_peer(&node->shared, member->id, &peer);
            member->incarnation =
                member->id == node->config.id ? node->incarnation : peer.incarnation;
            unknown += member->incarnation == 0;
            found += member->incarnation != 0;
        }
    }
    if (founding_lacks_members(node)) {
        wanted.level = level_of_known_members(node);
    } else if (level_is_below_floor(node)) {
        wanted.level = level_toward_floor(present);
    } else if (unknown > 0 && shared_now_ms(&node->shared) <
                                  node->core.led_since_ms + node->config.timing.election_max_ms) {
        /* Wait a moment for the other members, so that one entry can hold all incarnations. A
         * longer wait would let a member lose its disk unnoticed. */
        return;
    }
    if (found + update_roles(node, &wanted) == 0 && wanted.level == present->level) {
        return;
    }
    int err = step_change_members(node, &wanted);
    CHECK(err == 0 || err == KV_ERR_BUSY || err == KV_ERR_NOT_LEADER || err == KV_ERR_NO_MEMORY);
}

void membership_log_level(struct kvapp_node *node)
{
    if (node->core.role == RAFT_LEADER &&
        (founding_lacks_members(node) || level_is_below_floor(node))) {
        membership_log_facts(node);
    }
}

/* ---- the new servers of a split ---- */

bool new_servers_allow_snapshot(const struct kvapp_node *node, uint64_t id, uint64_t index)
{
    const struct raft_member *member = node_member(&node->core, id);
    return member == NULL || member->child == 0 ||
           index <= new_servers_limit(node->new_servers, member->child) || MUTATION(late_snapshot);
}

bool new_servers_include_self(const struct kvapp_node *node)
{
    const struct raft_member *self = node_member(&node->core, node->config.id);
    return self != NULL && self->child != 0;
}

void new_servers_leave_parent(struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    const uint64_t parent = raft_term_at(raft, raft_last_index(raft)) >> RAFT_GENERATION_SHIFT;
    node->new_servers->generation_min = MUTATION(shared_terms) ? 0 : parent + 1;
}

bool new_servers_ignore(const struct kvapp_node *node, const struct raft_message *message)
{
    return message->term >> RAFT_GENERATION_SHIFT <
           larger(raft_term(node->core.raft) >> RAFT_GENERATION_SHIFT,
                  node->new_servers->generation_min);
}

/* A server that is catching up also adopts old memberships, in which its id may belong to another
 * server. */
bool new_servers_admit(const struct kvapp_node *node, uint64_t id, uint32_t shard)
{
    if (shard == own_shard_option(node)) {
        return true;
    }
    const struct raft_member *self = node_member(&node->core, node->config.id);
    const struct raft_member *other = node_member(&node->core, id);
    const bool is_founder = raft_membership(node->core.raft)->index == 0;
    const bool is_established =
        self != NULL && self->child == 0 && (self->incarnation == node->incarnation || is_founder);
    return !is_established || (other != NULL && other->child != 0 && other->child == shard);
}
