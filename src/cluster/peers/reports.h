/*
 * Status reports from the other servers, for the cluster's web page. They are requested only while
 * somebody is viewing the page:
 *
 *     IDLE ──a page asks──► ASKING ──all have answered, or a second is over──► READY
 *      ▲                                                                        │
 *      └──────────────────── a moment later, the reports are forgotten ─────────┘
 *
 * All pages that ask meanwhile get the same reports, so many of them cost no more than one. Each
 * kind of report has its own instance of this state machine.
 */
#ifndef CLUSTER_PEERS_REPORTS_H
#define CLUSTER_PEERS_REPORTS_H

#include "base/bytes.h"
#include "base/limits.h"
#include "io/io.h"

struct front;
struct kvapp_node;

enum reports_state { REPORTS_IDLE, REPORTS_ASKING, REPORTS_READY };

enum report_kind {
    REPORT_STATUS,
    REPORT_HISTORY,
    REPORT_METRICS, /* only from witnesses, which cannot authenticate a scraper */
};

/* The report of one member. */
struct member_report {
    uint64_t id;     /* of the member */
    bool is_missing; /* It was asked, and has not replied yet. */
    struct buf text; /* an object in JSON, metrics in Prometheus's format, or empty */
};

struct reports {
    struct kvapp_node *node;
    enum report_kind kind;
    enum reports_state state;
    uint64_t tag; /* of the newest requests */
    struct io_timer timer;
    struct member_report members[MEMBERS_MAX];
    size_t count;
    /* Appends this server's own report. Set by src/server. */
    void (*write_own)(struct front *front, struct buf *out);
};

void reports_init(struct reports *reports, struct kvapp_node *node, enum report_kind kind);
void reports_stop(struct reports *reports);
/* Frees the reports. */
void reports_forget(struct reports *reports);

/* Returns true if the reports of all responding members have arrived. Otherwise requests them; they
 * are ready when the state leaves REPORTS_ASKING. */
bool reports_collect(struct reports *reports);

/* Returns the newest report of a member; empty if it did not reply or was not asked. */
struct slice reports_of(const struct reports *reports, uint64_t id);

/* These return an error if the message is malformed. */
int reports_take_request(struct kvapp_node *node, uint64_t from, struct slice payload);
int reports_take_response(struct kvapp_node *node, uint64_t from, struct slice payload);

#endif
