/*
 * The quarantine keeps a request that crashes servers from taking the cluster down. README.md in
 * this directory has the overview and the safety argument.
 */
#ifndef CLUSTER_QUARANTINE_QUARANTINE_H
#define CLUSTER_QUARANTINE_QUARANTINE_H

#include "cluster/decisions.h"
#include "cluster/interface/view.h"
#include "cluster/quarantine/held_entry.h"
#include "cluster/quarantine/watchdog.h"

struct admin_request;
struct kvapp_node;
struct request;

struct heard_report {
    uint64_t id; /* 0: the slot is free */
    uint64_t heard_ms;
    uint64_t snapshot_ms; /* leader: when it last offered the member a snapshot */
    struct quarantine_report report;
};

/* Detects a leader that has stopped applying committed entries (apply_stall.c). */
struct apply_stall {
    uint64_t limit_ms;
    uint64_t applied_index; /* the applied index at the last check */
    uint64_t since_ms;      /* when applied_index stopped rising */
    uint64_t asked_ms;      /* when leadership transfer was requested, 0: it was not */
};

struct quarantine {
    struct kvapp_node *node;
    struct crash_record *record; /* `private_record` until the file is mapped, or if that fails */
    struct crash_record private_record;
    struct io_mapping mapping;
    struct watchdog watchdog;
    bool knows_own_past;  /* finished_index covers all earlier processes of this server */
    uint64_t removal_ms;  /* when DOUBT_REMOVED was last set */
    uint64_t starved_ms;  /* An entry is held once it has waited this long for memory. */
    uint64_t periodic_ms; /* when the periodic work is due */

    struct decisions decisions;
    struct apply_stall stall;
    struct held_entry held;
    bool blocks_cluster;   /* The next entry is held by a HOLD, or on a majority of the voters. */
    uint64_t logged_index; /* the held entry that was last described in the log */

    struct heard_report reports[MEMBERS_MAX];
    uint64_t reported_ms;
    uint64_t asked_until_ms; /* Another server is held, and needs reports until then. */
    uint64_t forced_index;   /* leader: an operator waits for this entry to be voided */

    struct suspects cleared; /* suspects that have just succeeded here */
    uint64_t maintenance;    /* the suspect that last blocked the server's own maintenance */

    uint64_t voided_count;  /* commands that this process has skipped for the first time */
    uint64_t refused_count; /* requests that this process has refused */
};

/* ---- quarantine.c ---- */

void quarantine_init(struct kvapp_node *node);
/* Opens the crash record after the recovery. Returns 0 or KV_ERR_MALFORMED. */
int quarantine_start(struct kvapp_node *node, const struct storage_recovered *recovered);
/* The server stops cleanly at an operator's request. */
void quarantine_stop(struct quarantine *quarantine);
void quarantine_done(struct kvapp_node *node);

/* Runs once in each turn, before entries are proposed and applied. */
void quarantine_step(struct kvapp_node *node);
/* Runs instead on a witness, which is never held and decides nothing, but must report. */
void quarantine_step_witness(struct kvapp_node *node);

/* While this is false, quarantine_admits always returns true. */
static inline bool quarantine_is_active(const struct quarantine *quarantine)
{
    return quarantine->decisions.count > 0 || quarantine->record->entry.deaths > 0;
}

/* Whether the next entry, which is committed, may be applied now. Stops the node if its state
 * contains a voided entry. */
bool quarantine_admits(struct kvapp_node *node);
/* Whether the command of the admitted entry must be skipped. */
bool quarantine_skips(struct kvapp_node *node, const struct entry *entry);
/* Call it before applying an ENTRY_MEMBERSHIP. */
void quarantine_note_membership(struct kvapp_node *node, uint64_t index);

/* Returns the next entry if this server cannot apply it, after crashes or for lack of memory.
 * Otherwise 0. */
uint64_t quarantine_own_hold(const struct kvapp_node *node);

/* Whether the next entry is held, here or for the whole cluster. */
static inline bool quarantine_is_held(const struct quarantine *quarantine)
{
    return quarantine->held.index != 0;
}

/* Whether a snapshot may be taken of the present state. */
bool quarantine_allows_snapshot(const struct kvapp_node *node);

/* Records that this process is about to die, and warns the other servers. A signal handler may call
 * it. */
void quarantine_on_death(struct kvapp_node *node, enum crash_cause cause,
                         const struct evidence *evidence);

/* ---- quarantine.c: refusals ---- */

/* Whether the functions below may refuse anything. */
static inline bool quarantine_has_suspects(const struct quarantine *quarantine)
{
    return quarantine->record->suspects.count > 0;
}

/* Whether an encoded command, or a request in its original words, has crashed a server. A true
 * result increments refused_count. */
bool quarantine_refuses(struct quarantine *quarantine, struct slice command);
bool quarantine_refuses_words(struct quarantine *quarantine, const struct raw_request *words);

void quarantine_fail(const struct request *request);

/* Fails the request and returns true if its command has crashed a server. */
bool quarantine_rejects_suspect(struct quarantine *quarantine, const struct request *request,
                                struct slice command);

static inline bool quarantine_rejects(struct quarantine *quarantine, const struct request *request,
                                      struct slice command)
{
    return quarantine_has_suspects(quarantine) &&
           quarantine_rejects_suspect(quarantine, request, command);
}

static inline bool quarantine_blocks_maintenance(const struct quarantine *quarantine)
{
    return suspects_have(&quarantine->record->suspects, quarantine->maintenance);
}

/* ---- voiding.c ---- */

/* Leader: works on an ADMIN_VOID; call it in each turn. Returns true when the request is over, with
 * its status, and with the plan or the reason appended to `text`. */
bool quarantine_serve_void(struct kvapp_node *node, const struct admin_request *request,
                           int *ret_status, struct buf *text);

/* ---- member_reports.c ---- */

struct quarantine_report quarantine_own_report(const struct kvapp_node *node);
/* Copies the recent report of a member, which may be this server. Returns false if there is none.
 */
bool quarantine_find_report(const struct kvapp_node *node, uint64_t id,
                            struct quarantine_report *ret_report);
/* Sends this server's report if that is due. */
void quarantine_send_reports(struct kvapp_node *node);
/* A request that this server suspected has succeeded: all servers accept it again. */
void quarantine_clear(struct kvapp_node *node, const struct evidence *evidence);
/* Writes a report with these suspects directly to the sockets. For signal handlers. */
void quarantine_send_warning(const struct kvapp_node *node, const struct suspects *suspects);
int quarantine_received(struct kvapp_node *node, uint64_t from, struct slice payload);
/* Leader: offers a snapshot to members that are held at an entry which this server has applied. */
void quarantine_offer_snapshots(struct kvapp_node *node);
/* Whether this server's newest snapshot would take a member past its held entry. */
bool quarantine_has_snapshot_for(const struct kvapp_node *node, uint64_t id);
/* Whether a learner that skips the log must take entries anyway: it has the held entry, so it needs
 * the HOLD and the decision that ends it. */
bool quarantine_needs_decision(const struct kvapp_node *node);
/* Whether a snapshot up to `index` would take this server past its held entry. */
bool quarantine_wants_snapshot(const struct kvapp_node *node, uint64_t index);

/* Why a request that has crashed a server is refused. */
extern const char quarantine_refusal_sentence[];

/* ---- apply_stall.c ---- */

/* Transfers leadership if committed entries have been waiting too long to be applied. */
void apply_stall_check(struct kvapp_node *node);

/* ---- for other directories ---- */

void quarantine_put_stats(const struct quarantine *quarantine, struct view_stats *stats);
void quarantine_save_record_soon(struct quarantine *quarantine);

/* Forgets an operator's request to void an entry. quarantine_serve_void renews it in each turn. */
static inline void quarantine_stop_forcing(struct quarantine *quarantine)
{
    quarantine->forced_index = 0;
}

static inline bool quarantine_is_alarmed(const struct quarantine *quarantine)
{
    return quarantine->watchdog.is_alarmed;
}

static inline bool quarantine_blocks_cluster(const struct quarantine *quarantine)
{
    return quarantine->blocks_cluster;
}

static inline uint64_t quarantine_held_index(const struct quarantine *quarantine)
{
    return quarantine->held.index;
}

static inline const struct suspects *quarantine_suspects(const struct quarantine *quarantine)
{
    return &quarantine->record->suspects;
}

#endif
