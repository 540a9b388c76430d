#include "cluster/peers/reports.h"

#include "cluster/health/health.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "wire/peer_frames/report.h"

enum {
    ANSWER_US = 1000 * 1000, /* A member that takes longer counts as away. */
    FRESH_US = 300 * 1000,
};

/* These bits of a tag ask for the history or the metrics instead of the status. */
static const uint64_t TAG_HISTORY = UINT64_C(1) << 63;
static const uint64_t TAG_METRICS = UINT64_C(1) << 62;

static struct reports *reports_for(struct kvapp_node *node, uint64_t tag)
{
    return (tag & TAG_HISTORY) != 0   ? &node->peers->histories
           : (tag & TAG_METRICS) != 0 ? &node->peers->witness_metrics
                                      : &node->peers->reports;
}

void reports_forget(struct reports *reports)
{
    reports->state = REPORTS_IDLE;
    for (size_t i = 0; i < reports->count; i++) {
        buf_done(&reports->members[i].text);
    }
    reports->count = 0;
}

static void finish(struct reports *reports)
{
    struct io *io = reports->node->io;
    reports->state = REPORTS_READY;
    io_timer_set(io, &reports->timer, io_now_us(io) + FRESH_US);
}

static void on_timer(struct io_timer *timer)
{
    struct reports *reports = CONTAINER_OF(timer, struct reports, timer);
    if (reports->state == REPORTS_ASKING) {
        finish(reports);
    } else {
        reports_forget(reports);
    }
}

static bool has_all(const struct reports *reports)
{
    for (size_t i = 0; i < reports->count; i++) {
        if (reports->members[i].is_missing) {
            return false;
        }
    }
    return true;
}

/* Returns whether the member will answer. */
static bool ask(const struct reports *reports, uint64_t id)
{
    const struct shared *shared = &reports->node->shared;
    struct send_buffer *out = peers_send_buffer(shared->peers, id);
    if (out == NULL || !member_takes_part(shared, id)) {
        return false;
    }
    report_request_encode(reports->tag, send_buffer_begin(out));
    send_buffer_end(out);
    return true;
}

/* A witness has no clients, and therefore no history of their load. */
static bool is_wanted(const struct reports *reports, uint64_t id)
{
    return reports->kind !=
           (member_is_witness(reports->node, id) ? REPORT_HISTORY : REPORT_METRICS);
}

bool reports_collect(struct reports *reports)
{
    struct kvapp_node *node = reports->node;
    if (reports->state != REPORTS_IDLE) {
        return reports->state == REPORTS_READY;
    }
    if (node->core.raft == NULL || node->shared.state == NODE_CLOSING) {
        return true; /* This server does not know the members yet, or is not connected any more. */
    }
    const struct raft_membership *membership = newest_members(node);
    reports->tag++;
    for (size_t i = 0; i < membership->count; i++) {
        const uint64_t id = membership->members[i].id;
        if (id != node->config.id && is_wanted(reports, id)) {
            reports->members[reports->count] =
                (struct member_report){.id = id, .is_missing = ask(reports, id)};
            reports->count++;
        }
    }
    if (has_all(reports)) {
        reports_forget(reports);
        return true; /* Nobody else can answer. */
    }
    reports->state = REPORTS_ASKING;
    node->shared.more_work = true; /* The next turn sends the requests. */
    io_timer_set(node->io, &reports->timer, io_now_us(node->io) + ANSWER_US);
    return false;
}

static struct member_report *find(struct reports *reports, uint64_t id)
{
    for (size_t i = 0; i < reports->count; i++) {
        if (reports->members[i].id == id) {
            return &reports->members[i];
        }
    }
    return NULL;
}

struct slice reports_of(const struct reports *reports, uint64_t id)
{
    for (size_t i = 0; i < reports->count; i++) {
        if (reports->members[i].id == id) {
            return buf_slice(&reports->members[i].text);
        }
    }
    return slice_of(NULL, 0);
}

int reports_take_request(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    uint64_t tag;
    const int err = report_request_decode(payload, &tag);
    struct send_buffer *out = peers_reply_buffer(node->peers, from);
    if (err != 0 || out == NULL) {
        return err;
    }
    struct buf text = {0};
    const struct reports *reports = reports_for(node, tag);
    if (reports->write_own != NULL) {
        reports->write_own(node->front, &text);
    }
    const struct report_response response = {.tag = tag, .report = buf_slice(&text)};
    report_response_encode(&response, send_buffer_begin(out));
    send_buffer_end(out);
    buf_done(&text);
    return 0;
}

/* A response that comes too late is dropped. */
int reports_take_response(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct report_response response;
    const int err = report_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    struct reports *reports = reports_for(node, response.tag);
    struct member_report *report = find(reports, from);
    if (reports->state != REPORTS_ASKING || response.tag != reports->tag || report == NULL ||
        !report->is_missing) {
        return 0;
    }
    report->is_missing = false;
    buf_append_slice(&report->text, response.report);
    if (has_all(reports)) {
        finish(reports);
    }
    return 0;
}

void reports_init(struct reports *reports, struct kvapp_node *node, enum report_kind kind)
{
    reports->node = node;
    reports->kind = kind;
    reports->tag = kind == REPORT_HISTORY ? TAG_HISTORY : kind == REPORT_METRICS ? TAG_METRICS : 0;
    io_timer_init(&reports->timer, on_timer);
}

void reports_stop(struct reports *reports)
{
    io_timer_cancel(reports->node->io, &reports->timer);
    reports_forget(reports);
}
