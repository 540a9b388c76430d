#include "sim/viewer/scene_player.h"

#include "base/assert.h"
#include "sim/checks/reference_log.h"
#include "sim/viewer/report.h"

#include <stdio.h>

enum { END_US = 3 * 1000 * 1000, TEXT_SIZE = 700 };

/* ---- the servers and their parts ---- */

/* The first leader is the first part, and the other servers follow it in the order of their
 * numbers. A witness comes last. */
static void cast_parts(struct scene_player *player, const struct cluster *cluster, uint32_t leader)
{
    size_t part = 0;
    player->parts[part++] = leader;
    for (uint32_t id = 1; id <= cluster->first_count; id++) {
        if (cluster->servers[id - 1].is_witness) {
            player->parts[cluster->first_count - 1] = id;
        } else if (id != leader) {
            player->parts[part++] = id;
        }
    }
}

static uint32_t server_of(const struct scene_player *player, uint32_t number)
{
    return number < SCENE_FIRST ? number : player->parts[number - SCENE_FIRST];
}

/* Says a text, in which "{1}" is the server with the first part, and so on; "{a}" is the first
 * winner, "{b}" the second one; "{*}" is the server that the last condition has noticed. */
static void say(const struct scene_player *player, struct report *report, const char *text)
{
    char filled[TEXT_SIZE] = "";
    size_t size = 0;
    while (*text != '\0' && size + 16 < sizeof filled) {
        if (text[0] == '{' && text[1] != '\0' && text[2] == '}') {
            const uint32_t part = text[1] == '*'   ? player->noticed
                                  : text[1] >= 'a' ? (uint32_t)(SCENE_WINNER + text[1] - 'a')
                                                   : (uint32_t)(SCENE_FIRST + text[1] - '1');
            const bool begins = size < 2 || strchr(".!?)", filled[size - 2]) != NULL;
            size += (size_t)snprintf(filled + size, sizeof filled - size, "%s %u",
                                     begins ? "Server" : "server", server_of(player, part));
            text += 3;
        } else {
            filled[size++] = *text++;
        }
    }
    filled[size] = '\0';
    report_say(report, "scene", filled);
}

/* ---- conditions ---- */

/* Returns the server that leads the highest term, which is later than that of the last step, or
 * NULL. With `commits`, it must be a data member and have committed an entry of its term. */
static struct server *new_leader(const struct scene_player *player, struct cluster *cluster,
                                 bool commits)
{
    struct server *leader = commits ? cluster_leader(cluster) : cluster_raft_leader(cluster);
    if (leader == NULL || leader->view.term <= player->leader_term) {
        return NULL;
    }
    const struct view *view = &leader->view;
    const bool has_committed =
        view->commit > 0 && view->log[view->commit - 1]->term == leader->view.term;
    return commits && !has_committed ? NULL : leader;
}

/* Whether two servers want to lead the same term. */
static bool is_split(const struct cluster *cluster)
{
    uint64_t term = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        if (server->node != NULL && kvapp_node_role(server->node) == RAFT_CANDIDATE) {
            if (server->view.term == term) {
                return true;
            }
            term = server->view.term;
        }
    }
    return false;
}

/* Whether a server has this role. Then the next text may name it. */
static bool notice_role(struct scene_player *player, const struct cluster *cluster,
                        enum raft_role role)
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        if (node != NULL && kvapp_node_role(node) == role) {
            player->noticed = (uint32_t)i + 1;
            return true;
        }
    }
    return false;
}

static bool is_met(struct scene_player *player, const struct orders *orders,
                   const struct scene_step *step)
{
    struct cluster *cluster = orders->simulation->cluster;
    const struct server *leader = NULL;
    switch (step->condition) {
    case SCENE_AFTER:
        return true;
    case SCENE_UNCOMMITTED:
        return report_uncommitted(orders->report) > player->uncommitted;
    case SCENE_SPLIT:
        return is_split(cluster);
    case SCENE_TIMED_OUT:
        return notice_role(player, cluster, RAFT_PRE_CANDIDATE);
    case SCENE_CANDIDATE:
        return notice_role(player, cluster, RAFT_CANDIDATE);
    case SCENE_COMMITTED:
        leader = cluster_leader(cluster);
        return leader != NULL && leader->view.commit > player->log_count;
    case SCENE_LEADS:
    case SCENE_ELECTED:
        leader = new_leader(player, cluster, step->condition == SCENE_LEADS);
        if (leader == NULL) {
            return false;
        }
        player->leader_term = leader->view.term;
        if (player->parts[0] == 0) {
            cast_parts(player, cluster, (uint32_t)leader->number + 1);
        }
        if (step->condition == SCENE_ELECTED) {
            player->parts[SCENE_WINNER - SCENE_FIRST + player->winners++] =
                (uint32_t)leader->number + 1;
        }
        return true;
    }
    UNREACHABLE();
}

/* ---- steps ---- */

/* Returns false if the step has to wait. */
static bool is_due(struct scene_player *player, const struct orders *orders,
                   const struct scene_step *step, uint64_t now_us)
{
    if (player->condition_us == 0 && is_met(player, orders, step)) {
        player->condition_us = step->condition == SCENE_AFTER ? player->step_us : now_us;
        player->condition_us += player->condition_us == 0;
    }
    return player->condition_us != 0 &&
           now_us >= player->condition_us + (uint64_t)step->delay_ms * 1000;
}

static void carry_out(const struct scene_player *player, struct orders *orders,
                      const struct scene_step *step)
{
    if (step->text != NULL) {
        say(player, orders->report, step->text);
    }
    if (!step->only_text) {
        orders_give(orders, step->verb, server_of(player, step->server),
                    step->verb == WATCH_WRITE ? step->other : server_of(player, step->other));
    }
}

void scene_play(struct scene_player *player, struct orders *orders)
{
    const struct scene *scene = player->scene;
    const uint64_t now_us = sim_world_now(orders->simulation->world);
    while (player->step < scene->step_count &&
           is_due(player, orders, &scene->steps[player->step], now_us)) {
        carry_out(player, orders, &scene->steps[player->step]);
        player->step++;
        player->step_us = now_us;
        player->condition_us = 0;
        const struct server *leader = cluster_leader(orders->simulation->cluster);
        player->log_count = leader == NULL ? 0 : leader->view.log_count;
        player->uncommitted = report_uncommitted(orders->report);
    }
    const bool has_end = scene->step_count > 1;
    if (has_end && player->step == scene->step_count && now_us >= player->step_us + END_US) {
        player->step++;
        say(player, orders->report,
            "End of the scene. The servers keep running: click a server or the client, go back in "
            "time, or choose another scene.");
    }
}
