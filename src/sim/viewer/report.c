/*
 * A server event contains everything that the page needs to draw the server:
 *
 *     "state": "up", "starting", "paused", "down" or "removed"
 *     "role", "term", "vote", "leader"      0: no vote, no leader
 *     "voter"                               false: a learner, or not a member
 *     "witness"                             true: it runs with --witness
 *     "timeout"                             when its election timer expires; 0: not running
 *     "timeout_max"                         the longest time that this timer can run
 *     "commit", "base"                      entries up to `base` are only in a snapshot
 *     "durable"                             entries up to here are on its disk
 *     "from", "entries"                     the log from there on: [term, text] of each entry
 *
 * Only entries that have changed are reported, and only the last few if the log is long.
 */
#include "sim/viewer/report.h"

#include "base/amounts.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "cluster/known_members.h"
#include "log/entry.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "store/commands/call.h"
#include "store/encoding/command.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    ENTRIES_MAX = 48,
    LABEL_SIZE = 64,
    SLOW = 5, /* how many times its usual delay a slow link has */
};

struct facts {
    const char *state; /* NULL: the audience knows nothing yet */
    enum raft_role role;
    uint64_t term;
    uint64_t vote;
    uint64_t leader;
    bool is_voter;
    bool is_witness;
    uint64_t timeout_ms; /* by the server's own clock; 0: no election timer runs */
    uint64_t commit;
    uint64_t durable;
    uint64_t base;
};

/* What the audience knows of a server. */
struct known {
    struct facts facts;
    const struct record **log;
    uint64_t log_count;
    size_t log_capacity;
};

struct report {
    struct watch_audience *audience;
    const struct watch_recipe *recipe;
    struct simulation *simulation; /* NULL before report_begin */
    struct messages *messages;
    struct trace trace;
    struct known servers[SERVERS_MAX];
    /* links[a][b], with a < b */
    const char *links[SERVERS_MAX][SERVERS_MAX];
    uint32_t usual_delay_us; /* of a link at the beginning */
    uint64_t uncommitted;
    struct buf line;
};

/* ---- lines ---- */

static bool is_watched(const struct report *report)
{
    return report->simulation != NULL &&
           sim_world_now(report->simulation->world) >= report->recipe->from_us;
}

/* Begins an event. Returns NULL if nobody needs it. */
static struct buf *begin(struct report *report, const char *kind)
{
    const uint64_t told_us = report->recipe->told_us;
    if (!is_watched(report)) {
        return NULL;
    }
    const uint64_t now_us = sim_world_now(report->simulation->world);
    if (told_us > 0 && now_us <= told_us) {
        return NULL;
    }
    buf_clear(&report->line);
    buf_put_u8(&report->line, '{');
    json_put_number(&report->line, "at", now_us);
    json_put_text(&report->line, "kind", kind);
    return &report->line;
}

static void end(struct report *report)
{
    buf_put_u8(&report->line, '}');
    report->audience->tell(report->audience, buf_slice(&report->line));
}

void report_say(struct report *report, const char *kind, const char *text)
{
    struct buf *out = begin(report, kind);
    if (out != NULL) {
        json_put_text(out, "text", text);
        end(report);
    }
}

/* ---- lines of the trace ---- */

static void say_step(struct report *report, unsigned server, const char *text)
{
    struct buf *out = begin(report, "step");
    if (out == NULL) {
        return;
    }
    size_t number = 0;
    json_put_number(out, "server", server);
    json_put_text(out, "text", text);
    if (lesson_find(slice_of_string(text), &number) != NULL) {
        json_put_number(out, "lesson", number);
    } else {
        json_put_null(out, "lesson");
    }
    end(report);
}

/*
 * Lines of servers, clients and checks begin with who says them, after the time:
 *
 *        1.204393 server 3: node 3: votes for 1 in term 2
 *        1.220623 native: client 5: operation 16, put key-05: OK, revision 3, count 0
 *        1.220623 FAILED: durability: server 1 has lost entry 12
 */
static void on_line(void *context, enum trace_level, const char *line)
{
    struct report *report = context;
    unsigned server = 0;
    int size = 0;
    if (sscanf(line, "%*u.%*u server %u: node %*u: %n", &server, &size) == 1 && size > 0) {
        report->uncommitted += strncmp(line + size, "not committed: ", 15) == 0;
        say_step(report, server, line + size);
    } else if (sscanf(line, "%*u.%*u server %u: %n", &server, &size) == 1 && size > 0) {
        say_step(report, server, line + size);
    } else if (sscanf(line, "%*u.%*u native: %n", &size) == 0 && size > 0) {
        report_say(report, "client", line + size);
    } else if (sscanf(line, "%*u.%*u operator: %n", &size) == 0 && size > 0) {
        report_say(report, "client", line + size);
    } else if (sscanf(line, "%*u.%*u FAILED: %n", &size) == 0 && size > 0) {
        report_say(report, "end", line + size);
    }
}

/* ---- logs ---- */

/* Returns the label of an entry, which may be in `text`. */
static const char *describe(const struct record *record, char text[LABEL_SIZE])
{
    struct command command;
    switch (record->entry.kind) {
    case ENTRY_NOOP:
        return "no-op";
    case ENTRY_MEMBERSHIP:
        return "members";
    case ENTRY_DECISION:
        return "quarantine";
    default:
        break;
    }
    if (!record_command(record, &command)) {
        return "a command";
    }
    const struct slice key = command.key;
    (void)snprintf(text, LABEL_SIZE, "%s %.*s", command_name(&command),
                   (int)least(key.size, LABEL_SIZE / 2),
                   key.size > 0 ? (const char *)key.data : "");
    return text;
}

/* Updates what is known of a log. Returns the first entry that has changed. */
static uint64_t update_log(struct known *known, const struct view *view)
{
    uint64_t same = known->log_count < view->log_count ? known->log_count : view->log_count;
    while (same > 0 && known->log[same - 1] != view->log[same - 1]) {
        same--;
    }
    known->log_count = same;
    while (known->log_count < view->log_count) {
        known->log = memory_make_room(known->log, known->log_count, &known->log_capacity,
                                      sizeof(struct record *));
        known->log[known->log_count] = view->log[known->log_count];
        known->log_count++;
    }
    return same + 1;
}

static void put_log(struct buf *out, const struct known *known, uint64_t from)
{
    if (from + ENTRIES_MAX <= known->log_count) {
        from = known->log_count - ENTRIES_MAX + 1;
    }
    json_put_number(out, "from", from);
    json_put_name(out, "entries");
    buf_put_u8(out, '[');
    for (uint64_t index = from; index <= known->log_count; index++) {
        const struct record *record = known->log[index - 1];
        char text[LABEL_SIZE];
        buf_print(out, "%s[%" PRIu64 ",", index == from ? "" : ",", record->term);
        utf8_put_json_string(slice_of_string(describe(record, text)), out);
        buf_print(out, "]");
    }
    buf_print(out, "]");
}

/* ---- servers ---- */

static const char *state_of(const struct server *server)
{
    if (server->node == NULL) {
        return server->retired ? "removed" : "down";
    }
    if (sim_host_is_paused(server->host)) {
        return "paused";
    }
    return server->node->core.raft == NULL ? "starting" : "up";
}

static struct facts look(const struct server *server)
{
    const struct kvapp_node *node = server->node;
    const bool runs = node != NULL && node->core.raft != NULL;
    const struct raft_member *member = runs ? node_member(&node->core, node->config.id) : NULL;
    const bool is_voter = member != NULL && member->voter;
    const bool waits = is_voter && raft_role(node->core.raft) != RAFT_LEADER;
    return (struct facts){
        .is_voter = is_voter,
        .is_witness = server->is_witness,
        /* The election timer is the only one of a server that does not lead. */
        .timeout_ms = waits ? node->core.wake_ms : 0,
        .state = state_of(server),
        .role = runs ? raft_role(node->core.raft) : RAFT_FOLLOWER,
        .leader = runs ? raft_leader(node->core.raft) : 0,
        .term = server->view.term,
        .vote = server->view.voted_for,
        .commit = server->view.commit,
        .durable = server->view.durable,
        .base = server->view.base,
    };
}

static bool is_the_same(const struct facts *a, const struct facts *b)
{
    return a->state == b->state && a->role == b->role && a->leader == b->leader &&
           a->term == b->term && a->vote == b->vote && a->commit == b->commit &&
           a->durable == b->durable && a->is_voter == b->is_voter &&
           a->timeout_ms == b->timeout_ms && a->base == b->base && a->is_witness == b->is_witness;
}

/* Returns the simulated time at which the clock of a server shows `ms`; 0 for 0. */
static uint64_t world_time_us(const struct report *report, const struct server *server, uint64_t ms)
{
    if (ms == 0) {
        return 0;
    }
    const uint64_t own_us = io_now_us(server->io);
    return sim_world_now(report->simulation->world) + (ms * 1000 > own_us ? ms * 1000 - own_us : 0);
}

static void report_server(struct report *report, const struct server *server)
{
    struct known *known = &report->servers[server->number];
    const struct facts now = look(server);
    const uint64_t log_count = known->log_count;
    const uint64_t from = update_log(known, &server->view);
    if (is_the_same(&known->facts, &now) && from > log_count && from > known->log_count) {
        return;
    }
    known->facts = now;
    struct buf *out = begin(report, "server");
    if (out == NULL) {
        return;
    }
    json_put_number(out, "server", server->number + 1);
    json_put_text(out, "state", now.state);
    json_put_text(out, "role", raft_role_name(now.role));
    json_put_number(out, "term", now.term);
    json_put_number(out, "vote", now.vote);
    json_put_number(out, "leader", now.leader);
    json_put_bool(out, "voter", now.is_voter);
    json_put_bool(out, "witness", now.is_witness);
    json_put_number(out, "timeout", world_time_us(report, server, now.timeout_ms));
    json_put_number(out, "timeout_max", (uint64_t)server->cluster->timing.election_max_ms * 1000);
    json_put_number(out, "commit", now.commit);
    json_put_number(out, "durable", now.durable);
    json_put_number(out, "base", now.base);
    put_log(out, known, from);
    end(report);
}

/* ---- links ---- */

static const char *link_state(const struct report *report, const struct server *a,
                              const struct server *b)
{
    const struct sim_link *there = sim_link_get(a->host, b->host);
    const struct sim_link *back = sim_link_get(b->host, a->host);
    if (there->blocked || back->blocked) {
        return "cut";
    }
    const bool is_slow = there->delay_mean_us > SLOW * report->usual_delay_us ||
                         back->delay_mean_us > SLOW * report->usual_delay_us;
    return is_slow ? "slow" : "good";
}

static void report_link(struct report *report, const struct server *a, const struct server *b)
{
    const char *state = link_state(report, a, b);
    const char **known = &report->links[a->number][b->number];
    if (*known == state) {
        return;
    }
    *known = state;
    struct buf *out = begin(report, "link");
    if (out != NULL) {
        json_put_number(out, "from", a->number + 1);
        json_put_number(out, "to", b->number + 1);
        json_put_text(out, "state", state);
        end(report);
    }
}

void report_cluster(struct report *report)
{
    const struct cluster *cluster = report->simulation->cluster;
    for (size_t i = 0; i < cluster->count && is_watched(report); i++) {
        report_server(report, &cluster->servers[i]);
        for (size_t n = i + 1; n < cluster->count; n++) {
            report_link(report, &cluster->servers[i], &cluster->servers[n]);
        }
    }
}

/* ---- messages ---- */

static void on_message(void *context, const struct message_seen *message)
{
    struct report *report = context;
    struct buf *out = begin(report, "message");
    if (out == NULL) {
        return;
    }
    json_put_number(out, "from", message->from);
    json_put_number(out, "to", message->to);
    json_put_text(out, "group", message->group);
    json_put_text(out, "name", message->name);
    json_put_number(out, "term", message->term);
    if (message->arrival_us == UINT64_MAX) {
        json_put_null(out, "arrives");
    } else {
        json_put_number(out, "arrives", message->arrival_us);
    }
    end(report);
}

/* ---- creation and end ---- */

struct report *report_new(const struct watch_recipe *recipe, struct watch_audience *audience)
{
    struct report *report = memory_new(1, sizeof *report);
    report->audience = audience;
    report->recipe = recipe;
    report->trace = (struct trace){.sink = on_line, .context = report, .level = TRACE_DEBUG};
    report->messages = messages_new(on_message, report);
    return report;
}

void report_free(struct report *report)
{
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        free((void *)report->servers[i].log);
    }
    messages_free(report->messages);
    buf_done(&report->line);
    free(report);
}

void report_begin(struct report *report, struct simulation *simulation)
{
    const struct server *servers = simulation->cluster->servers;
    report->simulation = simulation;
    report->usual_delay_us = sim_link_get(servers[0].host, servers[1].host)->delay_mean_us;
    messages_observe(report->messages, simulation);
}

const struct trace *report_trace(const struct report *report)
{
    return &report->trace;
}

uint64_t report_uncommitted(const struct report *report)
{
    return report->uncommitted;
}
