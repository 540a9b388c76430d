#include "server/metrics/series.h"

#include "base/amounts.h"
#include "base/metrics_text.h"
#include "cluster/interface/migration.h"
#include "cluster/peers/reports.h"
#include "server/connections/front.h"

#include <inttypes.h>
#include <stdio.h>

enum { FIRST_REPLY_MS = 2000 };

void series_of_requests(struct front *front, const char *metric, struct buf *out)
{
    for (size_t i = 0; front->clients->protocols[i] != NULL; i++) {
        front->clients->protocols[i]->write_metrics(front, metric, out);
    }
}

void series_of_migration_phases(struct front *front, const char *metric, struct buf *out)
{
    static const char *const phases[] = {LINK_PHASE_CONNECTING, LINK_PHASE_COPYING,
                                         LINK_PHASE_FOLLOWING,  LINK_PHASE_FENCED,
                                         LINK_PHASE_DIVERGED,   LINK_PHASE_FAILED};
    for (size_t i = 0; i < sizeof phases / sizeof phases[0]; i++) {
        uint64_t count = 0;
        for (struct source_link link = {0}; view_next_link(front->node, &link);) {
            count += strcmp(link.phase, phases[i]) == 0;
        }
        metric_value(out, metric, (const struct metric_label[]){{"phase", phases[i]}, {0}}, count);
    }
}

/* ---- members ---- */

/* Iterates over the members other than this server. Start with a zeroed one. */
struct other_member {
    size_t next;
    struct member_view view;
    char id[24];
    char etcd_id[24]; /* hexadecimal, as in etcd */
    struct metric_label labels[2];
    struct metric_label etcd_labels[2];
};

static bool next_other(const struct front *front, struct other_member *other)
{
    const struct members members = view_members(front->node);
    while (other->next < members.count) {
        other->view = members.at[other->next++];
        const uint64_t id = other->view.id;
        if (id != front->config->id) {
            (void)snprintf(other->id, sizeof other->id, "%" PRIu64, id);
            (void)snprintf(other->etcd_id, sizeof other->etcd_id, "%" PRIx64, id);
            other->labels[0] = (struct metric_label){"member", other->id};
            other->etcd_labels[0] = (struct metric_label){"To", other->etcd_id};
            return true;
        }
    }
    return false;
}

void series_of_connected(struct front *front, const char *metric, struct buf *out)
{
    for (struct other_member other = {0}; next_other(front, &other);) {
        metric_value(out, metric, other.labels, other.view.takes_part);
    }
}

/* A leader learns from a member's first reply how much it has stored. A connected member that has
 * not said so after a while has nothing yet. */
void series_of_lag(struct front *front, const char *metric, struct buf *out)
{
    const uint64_t commit_index = view_of(front->node).commit_index;
    const uint64_t reply_due_ms = view_stats(front->node).led_since_ms + FIRST_REPLY_MS;
    for (struct other_member other = {0}; next_other(front, &other);) {
        if (other.view.match_index > 0 ||
            (other.view.takes_part && front_now_ms(front) >= reply_due_ms)) {
            metric_value(out, metric, other.labels, minus(commit_index, other.view.match_index));
        }
    }
}

void series_of_failures(struct front *front, const char *metric, struct buf *out)
{
    for (struct other_member other = {0}; next_other(front, &other);) {
        metric_value(out, metric, other.etcd_labels, other.view.peer.failures);
    }
}

void series_of_round_trips(struct front *front, const char *metric, struct buf *out)
{
    for (struct other_member other = {0}; next_other(front, &other);) {
        metric_durations(out, metric, other.etcd_labels, other.view.peer.round_trips);
    }
}

/* ---- witnesses ---- */

/* Copies the lines of the witness's own metric, whose name begins with `prefix`. */
static void relay(struct slice report, const char *prefix, const char *metric, const char *id,
                  struct buf *out)
{
    char name[96];
    (void)snprintf(name, sizeof name, "\n%s%s", prefix, metric + strlen("kvapp_witness_"));
    const char *at = (const char *)report.data;
    const char *end = at + report.size;
    while ((at = memmem(at, (size_t)(end - at), name, strlen(name))) != NULL) {
        at += strlen(name);
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        if (newline != NULL && (*at == '{' || *at == ' ')) {
            buf_print(out, "%s{member=\"%s\"%s", metric, id, *at == '{' ? "," : "} ");
            buf_append(out, at + 1, (size_t)(newline - at));
        }
    }
}

void series_of_witnesses(struct front *front, const char *metric, struct buf *out)
{
    for (struct other_member other = {0}; next_other(front, &other);) {
        const struct slice report = reports_of(front->witness_metrics, other.view.id);
        if (report.size > 0) {
            relay(report, "kvapp_", metric, other.id, out);
            relay(report, "process_", metric, other.id, out);
        }
    }
}
