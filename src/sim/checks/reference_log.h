/*
 * The simulator's own record of the log. It contains every entry that any server ever had, and
 * which of them are committed. For each committed entry, it also has the correct result: the state
 * digest from a reference state machine, and the reply from a model that shares no code with it.
 */
#ifndef SIM_CHECKS_REFERENCE_LOG_H
#define SIM_CHECKS_REFERENCE_LOG_H

#include "kvapp/raft.h"
#include "log/entry.h"
#include "sim/faults/clocks.h"
#include "sim/model/model.h"
#include "sim/run.h"
#include "store/encoding/command.h"

/* One log entry, uniquely identified by its index and term (log matching). */
struct record {
    struct record *other; /* the next entry with the same index and another term */
    uint64_t index;
    uint64_t term;
    uint64_t previous_term;
    /* the membership in the entry; NULL if the entry has none */
    struct raft_membership *membership;
    struct stamp stamp;
    struct slice encoded; /* valid as long as the reference log */
    struct entry entry;   /* points into `encoded` */
};

struct committed {
    const struct record *record;
    uint64_t term; /* the term of the leader that committed the entry; leaders of later terms must
                      have the entry */
    uint64_t time_us;         /* the simulated time when it was committed */
    uint64_t digest;          /* the state digest after the entry */
    uint64_t time_ms;         /* the cluster time after the entry */
    bool is_in_series;        /* The next entry may continue the series. */
    bool has_uploads;         /* The state after it holds an unfinished upload. */
    bool has_snapshot;        /* A data member has begun a snapshot of that state. */
    struct model_reply reply; /* the correct reply */
    bool claimed;             /* a client got this entry's reply */
    bool is_void;             /* Its command is never executed. */
    bool is_forced;           /* An operator has voided it, because it crashes every server. */
};

struct reference_log {
    struct simulation *simulation;
    struct record initial;           /* the membership of the new cluster, before any log entry */
    const struct record *membership; /* the newest committed membership */
    struct record **seen;            /* all entries by index, as linked lists */
    uint64_t seen_count;             /* the size of `seen`; index 0 is not used */
    size_t seen_capacity;
    struct committed *committed; /* the committed entries by index; element 0 is the empty state */
    uint64_t committed_count;    /* the highest committed index */
    size_t committed_capacity;
    size_t *leaders; /* for each term, the leader's number plus 1; 0: no leader */
    uint64_t term_count;
    uint64_t term_max;
    struct kv *reference;
    struct model *model;
};

struct reference_log *reference_log_new(struct simulation *simulation);
void reference_log_free(struct reference_log *log);

/* Whether exactly this entry is committed. The initial membership counts as committed. */
bool reference_log_has_committed(const struct reference_log *log, const struct record *record);

/* Returns the entry with this index and term, or NULL. */
const struct record *reference_log_find(const struct reference_log *log, uint64_t index,
                                        uint64_t term);
/*
 * Adds an entry that a server has at `index`, after an entry of `previous_term`. If this violates
 * log matching, reports a failure and returns NULL.
 */
const struct record *reference_log_add(struct reference_log *log, struct slice encoded,
                                       uint64_t index, uint64_t previous_term, const char *who);
/* Marks the entry after the highest committed one as committed by this server. */
void reference_log_commit(struct reference_log *log, const struct record *record,
                          const struct server *by);

/* Applies committed entries to the reference state machine, stopping before an entry that may still
 * be voided. An entry has no digest and no reply until it is applied. */
void reference_log_catch_up(struct reference_log *log);

/* Returns the highest index that was committed at this simulated time. */
uint64_t reference_log_committed_at(const struct reference_log *log, uint64_t time_us);

/* Returns the payload of the last committed membership entry up to `index`; empty: none. */
struct slice reference_log_membership_at(const struct reference_log *log, uint64_t index);

/* Returns a pointer to the term's slot in `leaders`, which is valid until the next call. */
size_t *reference_log_leader(struct reference_log *log, uint64_t term);

/* Returns false if the entry has no valid command. */
bool record_command(const struct record *record, struct command *ret_command);

#endif
