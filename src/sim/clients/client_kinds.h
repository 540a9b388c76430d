/*
 * The kinds of simulated clients, other than the actors (workload.h). Each kind has one file that
 * defines a `struct client_kind`, and one row in the table in client_kinds.c that selects the runs
 * in which it takes part. Within a run, the clients of one kind form a group, which holds their
 * shared state and their links.
 */
#ifndef SIM_CLIENTS_CLIENT_KINDS_H
#define SIM_CLIENTS_CLIENT_KINDS_H

#include "sim/clients/redis_link.h"
#include "sim/clients/workload.h"

struct record;

/* A committed entry that the reference state machine has just applied. */
struct client_entry {
    const struct record *record;
    struct slice bytes;              /* the encoded command */
    const struct command *command;   /* NULL if the entry has none */
    const struct model_reply *reply; /* NULL until the model has applied the entry */
};

struct client_group {
    struct simulation *simulation;
    void *state; /* NULL if the run has no such clients */
    unsigned network;
    struct redis_link **links; /* a part of the workload's links */
    size_t link_count;
    bool has_begun;
};

/* Only `size` and `init` are required. Hooks are called only in runs that have the kind, except
 * for `wrote`. */
struct client_kind {
    size_t size; /* of the state, which starts zeroed */
    /* Whether the run may have this kind; checked in addition to the conditions in the table. */
    bool (*may_run)(const struct simulation *simulation);
    /* Initializes the state, and adds the links with redis_link_init. */
    void (*init)(struct client_group *group);
    /* Replaces the default, which is redis_link_start for each link. */
    void (*begin)(void *state);
    /* Releases what the state owns. The links are already gone. */
    void (*done)(void *state);

    /* Called before the model applies an entry. Returns true if the model must ignore the entry,
     * because these clients check it themselves. */
    bool (*intercept)(void *state, const struct client_entry *entry);
    /* Called after the model has applied any entry. */
    void (*check_state)(void *state, uint64_t index);
    /* Called after the model has applied a command. Both hooks return true if these clients sent
     * the command; `applied` may also check it. */
    bool (*applied)(void *state, const struct client_entry *entry);
    bool (*wrote)(const struct command *command);
    /* Whether the command may contain the effects of a script that these clients sent. */
    bool (*scripted)(const struct command *command);

    /* Called when the faults have ended, possibly more than once. */
    void (*heal)(void *state);
    /* Returns how many requests still wait for a reply. */
    size_t (*open)(const void *state);
    /* Returns what the clients still wait for after the workload has become quiet, or NULL. */
    const char *(*missing)(const void *state);
};

extern const struct client_kind cache_kind, change_kind, collection_kind, document_kind, etcd_kind,
    generated_kind, job_kind, large_message_kind, lease_kind, lock_kind, login_kind, migration_kind,
    pressure_kind, redis_kind, replica_kind, rights_kind, script_kind, search_kind,
    subscription_kind, upload_kind;

/* The stage of setup at which a kind is created. Kinds in the later stages depend on which faults
 * the run has drawn, and start as soon as they are created. */
enum client_stage { STAGE_WORKLOAD, STAGE_MEMORY_FAULTS, STAGE_CRASH_FAULTS };

struct client_group *clients_new(struct simulation *simulation);
void clients_free(struct simulation *simulation);
/* Decides which kinds of this stage take part in the run, and creates them. */
void clients_create(struct simulation *simulation, enum client_stage stage);
/* Starts the groups of STAGE_WORKLOAD. */
void clients_begin(struct simulation *simulation);

/* Returns the state of a kind, or NULL if the run has no such clients. */
void *clients_find(const struct simulation *simulation, const struct client_kind *kind);

/* These call the hooks of the same names. An entry belongs to the first kind that claims it. */
bool clients_intercept(struct simulation *simulation, const struct client_entry *entry);
void clients_check_state(struct simulation *simulation, uint64_t index);
bool clients_applied(struct simulation *simulation, const struct client_entry *entry);
bool clients_scripted(const struct simulation *simulation, const struct command *command);
void clients_heal(struct simulation *simulation);
/* `kind`: NULL for all kinds. */
size_t clients_open(const struct simulation *simulation, const struct client_kind *kind);
const char *clients_missing(const struct simulation *simulation);

#endif
