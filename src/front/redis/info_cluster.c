#include "front/redis/info.h"

#include "front/front.h"
#include "front/redis/members.h"
#include "front/redis/replication/replication.h"
#include "node/health.h"

#include <inttypes.h>

/* ---- replication ---- */

/* Appends a member as a replica. `lag` is how many seconds ago it last sent something. */
static void put_replica(const struct front *front, size_t number,
                        const struct member_address *member, struct buf *out)
{
    const struct peer_view peer = view_of_member(front->node, member->id).peer;
    const char *state = "online";
    if (!view_of_member(front->node, member->id).takes_part) {
        state = "offline";
    } else if (peer.snapshot_index != 0) {
        state = "send_bulk";
    }
    buf_print(out, "slave%zu:ip=%s,port=%u,state=%s", number, member->host, member->port, state);
    /* A new leader does not know yet how much a member has stored. */
    const uint64_t match = view_of_member(front->node, member->id).match_index;
    if (match != 0) {
        buf_print(out, ",offset=%" PRIu64, replication_offset_of(front, match));
    }
    if (peer.heard_us != 0) {
        buf_print(out, ",lag=%" PRIu64, (io_now_us(front->io) - peer.heard_us) / 1000000);
    }
    buf_print(out, "\r\n");
}

/* Lists disconnected members last, because clients may try as many replicas as are connected. */
static void put_replicas(struct front *front, struct buf *out)
{
    struct member_address members[RAFT_MEMBERS_MAX];
    const size_t count = members_list(front, front->config->id, members);
    size_t connected = 0;
    for (size_t i = 0; i < count; i++) {
        connected += view_of_member(front->node, members[i].id).takes_part;
    }
    buf_print(out, "connected_slaves:%zu\r\n", connected + replication_count(front));
    size_t number = 0;
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < count; i++) {
            if (view_of_member(front->node, members[i].id).takes_part == (round == 0)) {
                put_replica(front, number++, &members[i], out);
            }
        }
        if (round == 0) {
            number = replication_put_replicas(front, number, out);
        }
    }
}

static void put_leader(struct front *front, struct buf *out)
{
    struct member_address leader = {0};
    const bool is_known = members_find_leader(front, &leader);
    const struct peer_view peer = view_of_member(front->node, leader.id).peer;
    buf_print(out, "master_host:%s\r\nmaster_port:%u\r\nmaster_link_status:%s\r\n", leader.host,
              leader.port, is_known ? "up" : "down");
    if (peer.heard_us != 0) {
        buf_print(out, "master_last_io_seconds_ago:%" PRIu64 "\r\n",
                  (io_now_us(front->io) - peer.heard_us) / 1000000);
    }
    buf_print(out, "master_sync_in_progress:%d\r\n", view_of(front->node).receives_snapshot);
    if (!is_known) {
        buf_print(out, "master_link_down_since_seconds:%" PRIu64 "\r\n",
                  (front_now_ms(front) - view_of(front->node).leaderless_ms) / 1000);
    }
    buf_print(out,
              "slave_repl_offset:%" PRIu64 "\r\nslave_priority:%" PRIu32
              "\r\nslave_read_only:%d\r\nconnected_slaves:%zu\r\n",
              replication_offset_of(front, view_of(front->node).last_index),
              front->options->priority, front->options->redis_writes != KVAPP_REDIS_FORWARD,
              replication_count(front));
    (void)replication_put_replicas(front, 0, out);
}

void info_replication(struct front *front, struct buf *out)
{
    const bool is_master = members_is_master(front);
    buf_print(out, "role:%s\r\n", is_master ? "master" : "slave");
    if (is_master) {
        put_replicas(front, out);
    } else {
        put_leader(front, out);
    }
    replication_put_stream(front, out);
}

/* ---- raft, cluster ---- */

void info_raft(struct front *front, struct buf *out)
{
    buf_print(out,
              "raft_id:%" PRIu64 "\r\nraft_term:%" PRIu64 "\r\nraft_leader:%" PRIu64
              "\r\nraft_commit_index:%" PRIu64 "\r\nraft_applied_index:%" PRIu64 "\r\n",
              front->config->id, view_of(front->node).term, view_leader(front->node),
              view_of(front->node).commit_index, kv_applied_index(view_keys(front->node)));
}

void info_cluster(struct front *front, struct buf *out)
{
    buf_print(out, "cluster_enabled:%d\r\n", front->options->redis_mode != KVAPP_REDIS_STANDALONE);
}

/* ---- kvapp ---- */

/* Appends a 0 or 1 for every problem, so that a program can watch it, and then a sentence for each
 * problem that there is. */
void info_kvapp(struct front *front, struct buf *out)
{
    struct health health;
    bool has[HEALTH_PROBLEM_COUNT] = {false};
    health_check(front->node, &health);
    buf_print(out, "serves_reads:%d\r\nserves_writes:%d\r\n", health.serves_reads,
              health.serves_writes);
    for (size_t i = 0; i < health.count; i++) {
        has[health.findings[i].problem] = true;
    }
    for (size_t i = 0; i < HEALTH_PROBLEM_COUNT; i++) {
        buf_print(out, "problem_%s:%d\r\n", health_problem_name((enum health_problem)i), has[i]);
    }
    for (size_t i = 0; i < health.count; i++) {
        buf_print(out, "finding%zu:%s\r\n", i, health.findings[i].sentence);
    }
}
