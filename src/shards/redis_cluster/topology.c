#include "shards/redis_cluster/topology.h"

#include "shards/shards.h"

size_t topology_count(const struct front *front)
{
    return front->shards->directory == NULL ? 1 : front->shards->directory->count;
}

bool topology_next_range(const struct front *front, struct slot_range *range)
{
    if (front->shards->directory != NULL) {
        return shard_directory_next_range(front->shards->directory, range);
    }
    const bool is_first = range->end == 0;
    *range = (struct slot_range){.end = SLOTS};
    return is_first;
}

static void describe_only_shard(const struct front *front, struct topology_shard *shard)
{
    const struct group_view view = view_of(front->node);
    struct member_address members[MEMBERS_MAX];
    shard->client_port_offset = front->config->client_port_offset;
    shard->epoch = view.term;
    shard->commit_index = view.commit_index;
    shard->primary = shard->count = members_list(front, 0, members);
    members_format_id(view.cluster_id, 0, shard->id); /* No member has the id 0. */
    for (size_t i = 0; i < shard->count; i++) {
        const uint64_t id = members[i].id;
        struct topology_node *node = &shard->nodes[i];
        node->address = members[i];
        members_format_id(view.cluster_id, id, node->id);
        node->is_self = id == front->config->id;
        node->is_reachable = view_of_member(front->node, id).is_reachable;
        shard->primary = id == view_leader(front->node) ? i : shard->primary;
    }
}

static void describe_row(const struct front *front, unsigned number, struct topology_shard *shard)
{
    const struct shard_row *row = &front->shards->directory->rows[number];
    const struct shard_view view = shards_view(front->shards, number);
    shard->client_port_offset = row->client_port_offset;
    /* GLIDE notices a split by a higher epoch. */
    shard->epoch = view.status.term + front->shards->directory->count;
    /* A child has its parent's cluster id. */
    const uint64_t name = row->has_parent ? row->identity : row->cluster_id;
    shard->commit_index = view.status.commit_index;
    shard->count = 0;
    members_format_id(name, 0, shard->id);
    for (size_t i = 0; i < row->member_count; i++) {
        const struct shard_member *member = &row->members[i];
        if (member->is_witness) {
            continue;
        }
        shard->primary = member == view.primary ? shard->count : shard->primary;
        struct topology_node *node = &shard->nodes[shard->count++];
        CHECK(members_split_address(member->address, row->client_port_offset, &node->address));
        members_format_id(name, member->id, node->id);
        node->is_self = number == front->shards->number && member->id == front->config->id;
        node->is_reachable = view.is_linked && shard_status_reaches(&view.status, member->id);
    }
}

void topology_describe(const struct front *front, unsigned number, struct topology_shard *ret_shard)
{
    ret_shard->primary = 0;
    if (front->shards->directory == NULL) {
        describe_only_shard(front, ret_shard);
    } else {
        describe_row(front, number, ret_shard);
    }
}
