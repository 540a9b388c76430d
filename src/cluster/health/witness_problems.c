/* The health problems of clusters with a witness: HEALTH_NO_REDUNDANCY to HEALTH_WITNESS_LEVEL. */
#include "cluster/health/problems.h"

#include "base/number.h"
#include "cluster/disk/small_disk.h"
#include "cluster/health/health.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/witness/witness.h"

#include <inttypes.h>

const char witness_leads_text[] =
    "a witness, leads until a data member has caught up, and requests wait "
    "meanwhile: keep it running, and start any data member that is down";

/* ---- on data members ---- */

/* The voters as the leader sees them. A ready voter is connected, and is not behind. */
struct voters {
    size_t count;
    size_t ready;
    size_t ready_data;
    uint64_t lagging; /* a data voter that is connected but behind; 0: none */
};

static struct voters count_voters(const struct kvapp_node *node)
{
    const struct members members = view_members(node);
    struct voters voters = {.count = members.voter_count};
    for (size_t i = 0; i < members.count; i++) {
        const struct member_view *member = &members.at[i];
        const bool is_self = member->id == node->config.id;
        if (!member->is_voter || !(is_self || member->takes_part)) {
            continue;
        }
        if (is_self || !member_is_behind(node, member->match_index)) {
            voters.ready++;
            voters.ready_data += !member->is_witness;
        } else if (!member->is_witness) {
            voters.lagging = member->id;
        }
    }
    return voters;
}

static void check_on_leader(const struct kvapp_node *node, size_t witness_count,
                            struct health *health)
{
    const struct voters voters = count_voters(node);
    if (voters.ready <= voters.count / 2 + 1 || voters.ready_data < 2) {
        health_add(health, HEALTH_NO_REDUNDANCY, node->config.id,
                   "the cluster is one failure from an outage: node %" PRIu64
                   " leads with %zu of %zu voters up to date, including %zu data member%s. Do not "
                   "stop another server",
                   node->config.id, voters.ready, voters.count, voters.ready_data,
                   voters.ready_data == 1 ? "" : "s");
    }
    if (voters.count - witness_count < 2) {
        health_add(health, HEALTH_ONE_DATA_VOTER, node->config.id,
                   "node %" PRIu64
                   " is the only data member that votes, and a witness cannot take over from it: "
                   "add a data member, or restart a witness without --witness",
                   node->config.id);
    }
    if (voters.lagging != 0 && voters.ready_data < 2) {
        health_add(health, HEALTH_SLOW_FAILOVER, voters.lagging,
                   "if the leader fails now, clients must wait until node %" PRIu64
                   " has fetched the missing entries from a witness: check its disk, network and "
                   "CPU if this persists",
                   voters.lagging);
    }
}

/* The leader knows only how much a follower has stored, not how much it has applied. */
static void check_on_follower(const struct kvapp_node *node, struct health *health)
{
    if (node_progress(node) >= node->commit_marks->overdue_index ||
        !view_of_member(node, node->config.id).is_voter) {
        return;
    }
    health_add(health, HEALTH_SLOW_FAILOVER, node->config.id,
               "if node %" PRIu64 " takes over now, clients must wait until it has applied %" PRIu64
               " entries: check its CPU if this persists",
               node->config.id, node->core.commit_index - node_progress(node));
}

/* ---- on a witness ---- */

/* During a resumed transfer, the free space excludes the part that has already arrived. */
static bool lacks_room(const struct kvapp_node *node)
{
    return !node->shared.callbacks->is_receiving_snapshot(node) &&
           small_disk_snapshot_size(node) > small_disk_room(node->small_disk);
}

static void check_on_witness(const struct kvapp_node *node, struct health *health)
{
    const uint64_t id = node->config.id;
    const struct small_disk *disk = node->small_disk;
    char needed[SIZE_TEXT];
    char room[SIZE_TEXT];
    if (scrub_found_damage(node)) {
        health_add(health, HEALTH_WITNESS_DAMAGED, id,
                   "the snapshot of node %" PRIu64
                   ", a witness, is damaged, so a data member could not catch up from it: do not "
                   "stop the leader until it has sent a new one, and check the witness's disk",
                   id);
    } else if (compaction_unreadable_index(node->compaction) >
               storage_snapshot_newest(node->core.storage)) {
        health_add(health, HEALTH_WITNESS_DAMAGED, id,
                   "the log of node %" PRIu64
                   ", a witness, is damaged, so a data member cannot catch up from it: keep or "
                   "start the data member that led last, which repairs it, and check the witness's "
                   "disk. If that member is lost, run `kvapp recover` on another one",
                   id);
    }
    char text[HEALTH_SENTENCE_SIZE];
    if (role_explain(node, text, sizeof text)) {
        health_add(health, HEALTH_TOO_SMALL, id, "%s", text);
    }
    if (lacks_room(node)) {
        health_add(
            health, HEALTH_WITNESS_DISK, id,
            "node %" PRIu64
            ", a witness, needs up to %s for the next snapshot, but has room for only %s, so "
            "its log may fill the disk: give it as much disk space as a data member",
            id, number_describe_size(small_disk_snapshot_size(node), needed),
            number_describe_size(small_disk_room(disk), room));
    }
}

void witness_problems_find(const struct kvapp_node *node, struct health *health)
{
    const uint64_t leading = view_of(node).leading_witness;
    if (leading != 0) {
        health_add(health, HEALTH_WITNESS_LEADS, leading, "node %" PRIu64 ", %s", leading,
                   witness_leads_text);
    }
    const size_t witness_count = witness_voter_count(node);
    if (node->config.is_witness) {
        check_on_witness(node, health);
    } else if (witness_count > 0 && node_leads(node)) {
        check_on_leader(node, witness_count, health);
    } else if (witness_count > 0) {
        check_on_follower(node, health);
    }
}
