/*
 * What is wrong with this server and its cluster, and what does not work because of it: health.c.
 * `client status` and `client health`, INFO and the metrics all show this list.
 */
#ifndef NODE_HEALTH_H
#define NODE_HEALTH_H

#include "base/limits.h"
#include "state/commands/admin/backups.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct core;
struct kvapp_node;
struct kvapp_node_options;
struct kvapp_unwritten;
struct node_tls;
struct shared;
struct state_machine;

enum health_problem {
    HEALTH_STARTING,      /* The server still loads its data. */
    HEALTH_STOPPING,      /* The server was told to stop, or has failed. */
    HEALTH_NO_MEMBER,     /* The server does not belong to the cluster yet, or not any more. */
    HEALTH_NO_LEADER,     /* No leader is known, or this server cannot ask it. */
    HEALTH_REPAIRING,     /* The server lost its log, and has no vote until it has it again. */
    HEALTH_DISK_FULL,     /* The log cannot get its next file. */
    HEALTH_MEMORY_FULL,   /* Puts are refused, since a member has too little memory. */
    HEALTH_MEMORY_LOW,    /* Puts will soon be refused. */
    HEALTH_MEMBER_AWAY,   /* leader: a member is not connected */
    HEALTH_MEMBER_BEHIND, /* leader: a member lacks entries that were committed seconds ago */
    HEALTH_AUDIT,         /* The record of who did what is not written. */
    HEALTH_LOG,           /* The log of the program is not written. */
    HEALTH_CERTIFICATE,   /* Others refuse a server because of its certificate, or soon will. */
    HEALTH_OPEN,          /* Other machines reach the server without TLS or a password. */
    HEALTH_OTHER_CLUSTER, /* Servers that are meant to be one cluster are not. */
    HEALTH_BACKUP,        /* leader: regular backups are overdue. Everything is still served. */
    HEALTH_HELD,          /* The server does not apply an entry that crashes servers. */
    HEALTH_QUARANTINE,    /* A request that has crashed a server is refused. */
    HEALTH_LINK_BROKEN,   /* leader: a write of a migration's source has failed here */
    HEALTH_LINK_SILENT,   /* leader: `kvapp migrate` has stopped, or cannot reach its source */
    HEALTH_PROBLEM_COUNT,
};

enum { HEALTH_FINDINGS_MAX = HEALTH_PROBLEM_COUNT + MEMBERS_MAX, HEALTH_SENTENCE_SIZE = 640 };

struct health_finding {
    enum health_problem problem;
    uint64_t member;                     /* the id of the member that has the problem */
    char sentence[HEALTH_SENTENCE_SIZE]; /* the cause and the cure */
};

struct health {
    bool serves_reads; /* This server leads, or can ask the leader, so linearizable reads are
                          answered. */
    bool serves_writes;
    bool takes_clients; /* Clients should connect, if only to read and to free space. */
    size_t count;
    struct health_finding findings[HEALTH_FINDINGS_MAX];
};

void health_check(struct kvapp_node *node, struct health *ret_health);

/* As health_check, but omits key names. For HTTP, whose clients may have no access to keys. */
void health_check_redacted(struct kvapp_node *node, struct health *ret_health);

/* Whether a linearizable read has succeeded here in the last seconds. Servers make such a read
 * regularly, even without clients. */
bool health_is_caught_up(const struct kvapp_node *node);

/* Whether this server votes and has what was committed some seconds ago. Then another one may be
 * stopped. Otherwise writes why it does not. */
bool health_counts(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE]);

/* The newest good backup, as this server knows it. */
struct last_backup {
    char by[BACKUP_BY_SIZE]; /* who took it; empty: none is known */
    uint64_t age_ms;   /* without a backup: for how long there should have been regular ones */
    uint64_t every_ms; /* the interval of regular backups; 0: there are none */
    bool is_overdue;   /* There was no good backup for two intervals. */
};

/* Knows of no backup while the server loads its data. */
void health_last_backup(struct kvapp_node *node, struct last_backup *ret_backup);

struct quarantine_counts {
    uint64_t held_index; /* the entry that this server does not apply; 0: none */
    uint64_t crashes;    /* that requests have caused since the machine booted */
    uint64_t voided;     /* writes */
    uint64_t refused;    /* requests */
};

struct quarantine_counts health_quarantine(const struct kvapp_node *node);

/* Whether both servers are connected to each other. */
bool health_takes_part(const struct shared *shared, uint64_t id);
/* Writes "node 2 at 10.0.0.2:8080, node 3 at ..." of the voters that do not take part, and returns
 * their number. */
size_t health_list_absent(const struct core *core, const struct node_tls *tls, char *text,
                          size_t size);

/* Writes what other machines can do without being known, and the cure. Returns false if they cannot
 * do anything: only this machine reaches the server, or TLS and a password are required. */
bool health_is_open(const struct node_tls *tls, const struct state_machine *machine,
                    char ret_text[HEALTH_SENTENCE_SIZE]);

/* Returns which lines of the record of who did what, or of the log, are not written yet. The result
 * is true if one of them has been waiting for seconds, so that something must be wrong. */
bool health_audit_waits(const struct kvapp_node_options *options,
                        struct kvapp_unwritten *ret_unwritten);
bool health_log_waits(const struct kvapp_node_options *options,
                      struct kvapp_unwritten *ret_unwritten);

/* Returns a name for programs, such as "disk_full". */
const char *health_problem_name(enum health_problem problem);

#endif
