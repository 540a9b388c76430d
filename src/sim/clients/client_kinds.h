/*
 * The kinds of simulated clients, other than the actors (workload.h). Each kind has one file that
 * defines a `struct client_kind`, and one row in the table in client_kinds.c that selects the runs
 * in which it takes part. Within a run, the clients of one kind form a group, which holds their
 * shared state and their links.
 */
#ifndef SIM_CLIENTS_CLIENT_KINDS_H
#define SIM_CLIENTS_CLIENT_KINDS_H

#include "sim/clients/tcp_link.h"
#include "sim/clients/workload.h"

struct kv;
struct kvapp_node;

/* A committed entry that the reference state machine has just applied. */
struct client_entry {
    const struct record *record;
    struct slice bytes;              /* the encoded command */
    const struct command *command;   /* NULL if the entry has none */
    const struct model_reply *reply; /* NULL until the model has applied the entry */
};

struct client_group {
    struct simulation *simulation;
    const struct kind_row *row; /* NULL after the last group */
    const struct client_kind *kind;
    void *state;             /* NULL if the run has no such clients */
    struct tcp_link **links; /* a part of the workload's links */
    size_t link_count;
    bool has_begun;
};

enum client_trait {
    /* The actors and the kinds of STAGE_WORKLOAD do not start, and the hook `recover` replaces
     * liveness_check. */
    CLIENTS_EXCLUSIVE = 1 << 0,
    CLIENTS_UNMODELLED = 1 << 1,  /* They use keys and uploads that the model does not know. */
    CLIENTS_NEED_MODEL = 1 << 2,  /* Their checks need a model of all keys. */
    CLIENTS_KILL_LEADER = 1 << 3, /* While they have `open` requests, even after the faults. */
};

/* Only `size` and `init` are required. Hooks are called only in runs that have the kind, except
 * for `wrote` and `find_defect`. */
struct client_kind {
    size_t size; /* of the state, which starts zeroed */
    unsigned traits;
    /* Whether the run may have this kind; checked in addition to the conditions in the table. */
    bool (*may_run)(const struct simulation *simulation);
    /* Initializes the state, and adds the links with tcp_link_init. */
    void (*init)(struct client_group *group);
    /* Replaces the default, which is tcp_link_start for each link. */
    void (*begin)(void *state);
    /* With CLIENTS_EXCLUSIVE: runs the time with faults, which it may end before `until_us`. */
    void (*run)(void *state, uint64_t until_us);
    /* Releases what the state owns. The links are already gone. */
    void (*done)(void *state);

    /* Called before the model applies an entry. Returns true if the model must ignore the entry,
     * because these clients check it themselves. */
    bool (*intercept)(void *state, const struct client_entry *entry);
    /* Executes a call that the model does not know. */
    model_call_fn *model_call;
    /* Whether keys that the model does not know may have expired with the entry that is checked. */
    bool (*has_expired_keys)(const void *state);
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
    /* With CLIENTS_EXCLUSIVE: checks that the cluster serves after the faults. */
    void (*recover)(void *state);
    /* Makes each client of workload->history_link_count send a request, unless it has one open. */
    void (*probe)(void *state);
    /* Returns how many requests still wait for a reply. */
    size_t (*open)(const void *state);
    /* Returns what the clients still wait for after the workload has become quiet, or NULL. */
    const char *(*missing)(const void *state);
    /* In runs with memory faults: called after recovery, once the actors' keys are deleted. */
    void (*check_memory)(void *state);
    /* Returns what a data member still lacks of the feature after the faults, or NULL. */
    const char *(*find_defect)(const struct kvapp_node *node, bool may_be_full);
    /* Called with the last state of each range that was replayed from the archive. */
    void (*rewound)(void *state, const struct kv *kv);
};

/* The stage of setup at which a kind is created. Kinds in the later stages depend on which faults
 * the run has drawn, and start as soon as they are created. */
enum client_stage { STAGE_WORKLOAD, STAGE_MEMORY_FAULTS, STAGE_CRASH_FAULTS };

struct kind_row {
    const struct client_kind *kind;
    unsigned network; /* The hosts are 10.0.`network`.1 and so on. */
    enum client_stage stage;
    /* Which runs have the kind. 0 means all, for both `percent` and `period`. */
    uint32_t percent;
    uint32_t period; /* seed % period must equal `remainder` */
    uint32_t remainder;
    bool skips_calm;
    bool is_pressure;  /* Pressure runs have this kind, and no other. */
    bool is_mortal;    /* workload_crash may kill the clients. These rows come first. */
    bool begins_early; /* It starts before the row above, as the recorded seeds need. */
};

/* The table in client_kinds.c. Without features, it is all zeros. */
extern const struct simulated_features {
    const struct kind_row *rows;
    size_t row_count;
    /* Adjusts the options for a pressure run, if the options or the seed select one. */
    void (*choose_pressure)(struct simulation_options *options);
    void (*simulate_shards)(const struct simulation_options *options,
                            struct simulation_result *ret_result);
} simulated_features;

struct client_group *clients_new(struct simulation *simulation);
void clients_free(struct simulation *simulation);
/* Decides which kinds of this stage take part in the run, and creates them. */
void clients_create(struct simulation *simulation, enum client_stage stage);
/* Starts the groups of STAGE_WORKLOAD. */
void clients_begin(struct simulation *simulation);

/* Returns the run's first group that has one of these traits, or NULL. */
const struct client_group *clients_with(const struct simulation *simulation, unsigned traits);

/* These call the hooks of the same names. An entry belongs to the first kind that claims it. */
bool clients_intercept(struct simulation *simulation, const struct client_entry *entry);
/* The context is the simulation. */
bool clients_model_call(void *context, uint64_t time_ms, const struct command *command,
                        struct slice *ret_value);
bool clients_have_expired_keys(const struct simulation *simulation);
void clients_check_state(struct simulation *simulation, uint64_t index);
bool clients_applied(struct simulation *simulation, const struct client_entry *entry);
bool clients_scripted(const struct simulation *simulation, const struct command *command);
void clients_heal(struct simulation *simulation);
void clients_probe(struct simulation *simulation);
size_t clients_open(const struct simulation *simulation);
const char *clients_missing(const struct simulation *simulation);
void clients_check_memory(struct simulation *simulation);
const char *clients_find_defect(const struct kvapp_node *node, bool may_be_full);
void clients_rewound(struct simulation *simulation, const struct kv *kv);

#endif
