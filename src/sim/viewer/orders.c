/* Executes and reports orders, which are the actions requested by the user or by a scene. */
#include "sim/viewer/scene_player.h"

#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/workload.h"
#include "sim/faults/operator.h"
#include "sim/viewer/report.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SENTENCE_SIZE = 160,
    SMALL_VALUE = 16,
    LARGE_VALUE = 900 * 1024,
    SLOWER = 10,        /* how many times slower a slow link is */
    ENTRIES_BEHIND = 2, /* after a damaged one */
};

static const char *const verb_words[] = {
#define WATCH_VERB_WORD(name, word) word,
    WATCH_VERBS(WATCH_VERB_WORD)
#undef WATCH_VERB_WORD
};

bool watch_verb_find(struct slice word, enum watch_verb *ret_verb)
{
    for (unsigned i = 0; i < WATCH_VERB_COUNT; i++) {
        if (slice_equal(word, slice_of_string(verb_words[i]))) {
            *ret_verb = (enum watch_verb)i;
            return true;
        }
    }
    return false;
}

__attribute__((format(printf, 2, 3))) static void say(struct orders *orders, const char *format,
                                                      ...)
{
    char sentence[SENTENCE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    report_say(orders->report, "order", sentence);
}

/* ---- links ---- */

static void set_link(const struct orders *orders, struct server *a, struct server *b)
{
    const size_t from = a->number;
    const size_t to = b->number;
    struct sim_link link = *orders->calm_link;
    if (orders->is_slow[from][to]) {
        link.delay_min_us *= SLOWER;
        link.delay_mean_us *= SLOWER;
        link.delay_max_us *= SLOWER;
    }
    link.blocked = orders->is_cut[from][to] || orders->is_isolated[from] || orders->is_isolated[to];
    sim_link_set(a->host, b->host, &link);
    sim_link_set(b->host, a->host, &link);
}

static void set_links(const struct orders *orders, struct server *server)
{
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        if (i != server->number) {
            set_link(orders, server, &server->cluster->servers[i]);
        }
    }
}

static void change_link(struct orders *orders, struct server *server, struct server *other,
                        bool is_cut)
{
    bool (*const table)[SERVERS_MAX] = is_cut ? orders->is_cut : orders->is_slow;
    if (other == NULL || other == server) {
        say(orders, "a link has two ends: choose another server");
        return;
    }
    table[server->number][other->number] = true;
    table[other->number][server->number] = true;
    set_link(orders, server, other);
    say(orders,
        is_cut ? "servers %zu and %zu cannot reach each other"
               : "messages between servers %zu and %zu take ten times as long",
        server->number + 1, other->number + 1);
}

static void mend(struct orders *orders, struct server *server)
{
    const size_t number = server->number;
    orders->is_isolated[number] = false;
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        orders->is_cut[number][i] = false;
        orders->is_cut[i][number] = false;
        orders->is_slow[number][i] = false;
        orders->is_slow[i][number] = false;
    }
    set_links(orders, server);
}

static void mend_all(struct orders *orders)
{
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        mend(orders, &orders->simulation->cluster->servers[i]);
    }
    say(orders, "all links are restored");
}

/* ---- servers ---- */

/* Returns the last entry that the newest snapshot of a server covers. */
static uint64_t newest_snapshot(const struct orders *orders, const struct server *server)
{
    return server->node != NULL && server->node->core.storage != NULL
               ? storage_snapshot_newest(server->node->core.storage)
               : orders->snapshots[server->number];
}

static void stop(struct orders *orders, struct server *server, enum sim_crash crash)
{
    if (server->node == NULL) {
        say(orders, "server %zu is already down", server->number + 1);
        return;
    }
    server->supervised = false;
    orders->snapshots[server->number] = newest_snapshot(orders, server);
    cluster_crash(server, crash, 0);
    say(orders, crash == SIM_CRASH_POWER ? "server %zu loses power" : "server %zu is killed",
        server->number + 1);
}

static void start(struct orders *orders, struct server *server)
{
    if (server->node != NULL || server->retired) {
        say(orders,
            server->retired ? "server %zu was removed from the cluster"
                            : "server %zu is already running",
            server->number + 1);
        return;
    }
    server->supervised = true;
    say(orders, "server %zu starts", server->number + 1);
    cluster_start(server);
}

static void pause_or_resume(struct orders *orders, struct server *server, bool pauses)
{
    if (server->node == NULL) {
        say(orders, "server %zu is down", server->number + 1);
    } else if (pauses) {
        sim_host_pause(server->host, UINT64_MAX);
        say(orders, "server %zu is paused", server->number + 1);
    } else {
        sim_host_resume(server->host);
        say(orders, "server %zu resumes", server->number + 1);
    }
}

/* Flips a bit of an entry that is in no snapshot. There must be others behind it: otherwise
 * recovery takes the damage for a write that the crash has cut short. A running server would not
 * read its log, and notice nothing, so it is killed. */
static void damage(struct orders *orders, struct server *server)
{
    const struct view *view = &server->view;
    const uint64_t index = newest_snapshot(orders, server) + 1;
    const uint64_t enough = index + ENTRIES_BEHIND;
    if (view->durable < enough) {
        say(orders, "the log is too short to damage: write %" PRIu64 " more keys first",
            enough - view->durable);
        return;
    }
    if (!quorums_may_damage(server->cluster, server)) {
        say(orders, "a majority of the disks must stay intact, or committed entries could be lost");
        return;
    }
    if (server->node != NULL) {
        stop(orders, server, SIM_CRASH_KILL);
    }
    if (sim_disk_flip_bytes(server->host, view->log[index - 1]->encoded)) {
        server->may_be_damaged = true;
        say(orders, "a bit on the disk of server %zu has flipped; start it to see what it does",
            server->number + 1);
    } else {
        say(orders, "the disk of server %zu is already damaged", server->number + 1);
    }
}

/* ---- the cluster ---- */

static void change_members(struct orders *orders, enum watch_verb verb, const struct server *server)
{
    struct operators *operators = orders->simulation->operators;
    bool is_possible = false;
    if (verb == WATCH_ADD) {
        say(orders, "an operator adds a server");
        is_possible = operator_add(operators);
    } else if (server == NULL) {
        say(orders, "there is no such server");
        return;
    } else if (verb == WATCH_REMOVE) {
        say(orders, "an operator removes server %zu", server->number + 1);
        is_possible = operator_remove(operators, server->number + 1);
    } else if (server == cluster_leader(orders->simulation->cluster)) {
        say(orders, "server %zu is already the leader", server->number + 1);
        return;
    } else {
        say(orders, "an operator transfers leadership to server %zu", server->number + 1);
        is_possible = operator_transfer(operators, server->number + 1);
    }
    if (!is_possible) {
        say(orders, "that is not possible now: another change is in progress, or too few servers "
                    "would remain");
    }
}

static void put(struct orders *orders, bool is_large)
{
    const bool is_sent =
        workload_put(orders->simulation->workload, is_large ? LARGE_VALUE : SMALL_VALUE);
    say(orders, is_sent ? "a client writes a key"
                        : "the client is still waiting for replies to earlier writes");
}

/* The orders that need a server. */
static void give_to_server(struct orders *orders, enum watch_verb verb, struct server *server,
                           struct server *other)
{
    switch (verb) {
    case WATCH_KILL:
        stop(orders, server, SIM_CRASH_KILL);
        break;
    case WATCH_POWER:
        stop(orders, server, SIM_CRASH_POWER);
        break;
    case WATCH_START:
        start(orders, server);
        break;
    case WATCH_PAUSE:
    case WATCH_RESUME:
        pause_or_resume(orders, server, verb == WATCH_PAUSE);
        break;
    case WATCH_CUT:
    case WATCH_SLOW:
        change_link(orders, server, other, verb == WATCH_CUT);
        break;
    case WATCH_ISOLATE:
        orders->is_isolated[server->number] = true;
        set_links(orders, server);
        say(orders, "server %zu is isolated", server->number + 1);
        break;
    case WATCH_MEND:
        mend(orders, server);
        say(orders, "the links of server %zu are restored", server->number + 1);
        break;
    case WATCH_DAMAGE:
        damage(orders, server);
        break;
    default:
        UNREACHABLE();
    }
}

static struct server *find_server(const struct orders *orders, uint32_t id)
{
    struct cluster *cluster = orders->simulation->cluster;
    return id >= 1 && id <= cluster->count ? &cluster->servers[id - 1] : NULL;
}

void orders_give(struct orders *orders, enum watch_verb verb, uint32_t server, uint32_t other)
{
    struct server *found = find_server(orders, server);
    if (verb == WATCH_WRITE) {
        put(orders, other == 1);
    } else if (verb == WATCH_ADD || verb == WATCH_REMOVE || verb == WATCH_LEAD) {
        change_members(orders, verb, found);
    } else if (verb == WATCH_MEND && server == 0) {
        mend_all(orders);
    } else if (found == NULL) {
        say(orders, "there is no such server");
    } else {
        give_to_server(orders, verb, found, find_server(orders, other));
    }
}
