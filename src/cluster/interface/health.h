/*
 * The health problems of this server and its cluster, and their consequences:
 * cluster/health/health.c. `client status` and `client health`, INFO and the metrics all show this
 * list.
 */
#ifndef CLUSTER_INTERFACE_HEALTH_H
#define CLUSTER_INTERFACE_HEALTH_H

#include "base/limits.h"
#include "store/records/backups.h"
#include "wire/native_frames/health_problem.h"

struct kvapp_node;

/* Each problem is found at most once, and a leader adds at most one finding per member. Only
 * HEALTH_PROTECTIONS repeats, in the room that is left. */
enum { HEALTH_FINDINGS_MAX = HEALTH_PROBLEM_COUNT + MEMBERS_MAX, HEALTH_SENTENCE_SIZE = 640 };

struct health_finding {
    enum health_problem problem;
    uint64_t member;                     /* the id of the member that has the problem */
    char sentence[HEALTH_SENTENCE_SIZE]; /* the cause and the remedy */
};

/* The newest good backup, as this server knows it. */
struct last_backup {
    char by[BACKUP_BY_SIZE]; /* who took it; empty: none is known */
    uint64_t age_ms;         /* if there is no backup: time since regular backups were expected */
    uint64_t every_ms;       /* the interval of regular backups; 0: there are none */
    bool is_overdue;         /* There was no good backup for two intervals. */
};

/* The most recent log archive, as this server knows it. */
struct archive_view {
    struct archive_note note; /* chain 0: there is none */
    uint64_t lag_ms;          /* Writes younger than this may not be archived yet. */
    bool is_overdue;          /* The lag is longer than two intervals and three minutes. */
    bool is_retained;         /* This server has all entries after the note's position, */
    uint64_t pending_bytes;   /* and this is their size on the disk. */
    uint64_t dropped_count;   /* how often this server gave up entries that any archive needed */
};

void view_archive(struct kvapp_node *node, struct archive_view *ret_archive);

struct health {
    bool serves_reads; /* This server leads, or can ask the leader, so linearizable reads are
                          answered. */
    bool serves_writes;
    bool takes_clients; /* Clients should connect, even if only to read or to free space. */
    bool has[HEALTH_PROBLEM_COUNT]; /* whether there is a finding with this problem */
    /* Why another voter must not be stopped now; empty: this server votes and has caught up. */
    char not_voting[HEALTH_SENTENCE_SIZE];
    struct last_backup backup; /* none while the server loads its data */
    uint64_t certificate_s;    /* how long it remains valid; UINT64_MAX: there is none */
    uint64_t audit_missing;    /* lines of the audit log that could not be written */
    uint64_t log_missing;      /* the same for the server's log */
    size_t count;
    struct health_finding findings[HEALTH_FINDINGS_MAX];
};

/* Adds a finding about a member. HEALTH_FINDINGS_MAX limits how often a problem may be added. */
__attribute__((format(printf, 4, 5))) void health_add(struct health *health,
                                                      enum health_problem problem, uint64_t member,
                                                      const char *format, ...);

enum health_detail {
    HEALTH_WITH_KEYS,
    HEALTH_REDACTED, /* Sentences omit key names. For HTTP, whose clients may not read keys. */
    HEALTH_PUBLIC,   /* Also omits how the members' protections differ. For anonymous clients. */
};

void view_health(struct kvapp_node *node, enum health_detail detail, struct health *ret_health);

#endif
