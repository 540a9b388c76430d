/*
 * A run of the state machine's fuzz target: two replicas, and the steps that are applied to them.
 * README.md in this directory lists the checks. A failed check aborts.
 */
#ifndef FUZZ_STATE_H
#define FUZZ_STATE_H

#include "sim/generated/requests.h"
#include "store/commands/translation.h"
#include "store/kv/kv.h"

struct search_engine;

/* Limits and rare cases that the seeded test must reach. */
#define STATE_EVENTS(X)                                                                            \
    X(REPLY_TOO_LARGE, "a reply that does not fit")                                                \
    X(REPLY_FILLS_ROOM, "a transaction whose replies fill their room exactly")                     \
    X(TOO_MUCH_WORK, "a command that exceeds the work budget")                                     \
    X(OUT_OF_MEMORY, "a write that exceeds the memory budget")                                     \
    X(MUST_EVICT, "a write that would fit after evictions")                                        \
    X(UNDONE, "a transaction that is undone")                                                      \
    X(SCRIPT_REFUSED, "a script that exceeds a limit")                                             \
    X(VALUE_TOO_LARGE, "a value that would grow too large")                                        \
    X(ENDED_EARLY, "a pipeline that ends early")                                                   \
    X(PAGE_FULL, "a page of keys that is continued")                                               \
    X(CONTINUED, "a write whose reply is streamed")                                                \
    X(STREAMED_READ, "a read whose reply is streamed")                                             \
    X(LOAN, "a reply with a loan")                                                                 \
    X(ELEMENT_LOAN, "a reply with a loan for an element")                                          \
    X(UPLOADED, "a value that is logged in parts")                                                 \
    X(JOINED, "commands that are logged in parts")                                                 \
    X(SCRIPT_SERIES, "a script whose effects are a series")                                        \
    X(SCRIPT_JOINED, "a script whose effects are logged in parts")                                 \
    X(SCRIPT_ADOPTED, "a script whose result is adopted")                                          \
    X(CHANGES_ADOPTED, "an adopted fork has appended to the change stream")                        \
    X(RETRIED, "a write that is retried in its session")                                           \
    X(SESSION_LOST, "a session that is evicted")                                                   \
    X(ETCD_TOO_LARGE, "a response of etcd that does not fit")                                      \
    X(EFFECTS_LOST, "an entry whose effects exceed their limit")                                   \
    X(CHANGES, "an entry that appends to the change stream")

enum state_event {
#define STATE_EVENT_ENUM(name, text) EVENT_##name,
    STATE_EVENTS(STATE_EVENT_ENUM)
#undef STATE_EVENT_ENUM
        STATE_EVENT_COUNT
};

/* Is told what a run reaches. */
struct observer {
    void (*on_success)(struct observer *observer, const char *name); /* of a row or operation */
    uint64_t events[STATE_EVENT_COUNT];
};

struct run {
    struct prng random; /* seeded again for each step */
    struct generator generator;
    struct observer *observer; /* or NULL */
    bool traces;               /* Requests and entries are printed. */

    struct kv *leader;            /* also executes reads and scripts */
    struct kv *follower;          /* is sometimes restored from a snapshot, or packed */
    struct kv *mirror;            /* executes the effects of the entries */
    struct search_engine *search; /* for the reads of the leader */
    struct kv_snapshot *snapshot; /* of the leader, while it is being written; or NULL */
    uint64_t snapshot_memory;     /* kv_memory when it was frozen */
    uint64_t tree_memory;         /* bytes that the trees of all states have allocated */

    bool is_mirror_off; /* after a RESTORE that only Redis executes exactly */

    uint64_t time_ms;
    uint32_t level; /* the feature level for which requests are translated */
    uint64_t session;
    uint64_t sequence;
};

/* ---- steps.c ---- */

/* Executes one step for every 8 bytes, which seed its random choices. */
void run_steps(struct slice seeds, struct observer *observer, bool traces);

/* ---- replicas.c ---- */

void replicas_init(struct run *run);
void replicas_done(struct run *run);

void run_reached(struct run *run, enum state_event event);
void run_succeeded(struct run *run, const char *name);

/* Returns a budget for the next entry, which often leaves little memory or none. */
struct entry_budget choose_budget(struct run *run);

/* Returns the `capacity` of a budget at the run's level. */
uint64_t choose_capacity(struct run *run);

/* Checks the weight of a state after a request with this budget. `size` is that of the request and
 * its reply. */
void check_growth(const struct entry_budget *budget, uint64_t before, uint64_t after, size_t size);

/* Applies an entry to both replicas, and checks the result. The reply is the leader's. */
struct reply apply_bytes(struct run *run, struct slice entry);

/* The same for a command. Like the leader, adds a budget if the feature level allows it. */
struct reply apply(struct run *run, const struct command *command);

/* The same without a budget, as the effects of scripts are logged. */
struct reply apply_effects(struct run *run, const struct command *command);

/* Executes a read or a write as a server does. A write may be logged in parts. */
struct reply submit(struct run *run, const struct command *command);

/* Logs the bytes in parts. Returns false if they are too large for that. */
struct upload;
bool upload_bytes(struct run *run, struct slice bytes, struct upload *ret_upload);

/* Freezes the leader, or loads and checks the snapshot that was frozen before. */
void step_snapshot(struct run *run);
void step_pack(struct run *run);

/* ---- mirror.c ---- */

void mirror_before_entry(struct run *run, uint64_t index);

/* Executes and checks the entry's effects. `has_changed`: the entry has changed an item. */
void mirror_after_entry(struct run *run, bool has_changed);

/* ---- replies.c ---- */

/* Checks the form and size of a reply. Returns whether the command may have changed a key. */
bool check_reply(struct run *run, const struct command *command, const struct reply *reply,
                 size_t room);

/* Checks that both replicas have given the same reply. */
void check_same_reply(const struct command *command, const struct reply *a, const struct reply *b);

/* ---- batches.c ---- */

/* Translated requests, and what is needed to render their replies. */
struct batch {
    struct buf commands;
    struct buf notes;
    struct buf forms; /* struct reply_form */
    size_t count;     /* of commands */
    bool writes;
    bool has_uploads;
};

void trace_request(const struct slice *arguments, size_t count, uint8_t database);

/* Where a request comes from. */
enum origin { FROM_CLIENT, FROM_SCRIPT, FROM_CLIENT_WITHOUT_UPLOADS };

/* Adds a random request, unless it is invalid. `kv` is the state on which it will run. */
void batch_add_request(struct run *run, struct batch *batch, const struct kv *kv,
                       enum origin origin);

/* Adds a request of a client, with arguments of this syntax in place of the row's. */
void batch_add_row(struct run *run, struct batch *batch, const struct command_row *row,
                   const char *syntax);

/* Adds a command of the native protocol. */
void batch_add_command(struct batch *batch, const struct command *command);

struct command batch_command(const struct batch *batch, uint32_t options);

/* Returns the only command of the batch, or else the batch. */
struct command batch_unwrap(const struct batch *batch);

/* Renders the replies to all requests, as a connection does. `command` was submitted for them. */
void batch_render(struct run *run, const struct batch *batch, const struct command *command,
                  const struct reply *reply);

void batch_done(struct batch *batch);

/* Submits a command that stands for the batch, renders the replies, and frees the batch. */
void submit_and_render(struct run *run, struct batch *batch, struct command command);

/* Returns a random command of the native protocol, which may be invalid. */
struct operation_strings {
    struct buf key, value, end, target;
};
struct command generate_operation(struct run *run, struct operation_strings *strings);
void operation_strings_done(struct operation_strings *strings);

/* ---- squeeze.c, streamed.c, scripts.c, search.c, etcd.c ---- */

/* Adds reads whose replies are larger than the room for a transaction of `count` more commands. */
void batch_add_overflow(struct run *run, struct batch *batch, size_t count);

void step_squeezed(struct run *run);
void step_streamed(struct run *run);
void step_document(struct run *run);
void step_script(struct run *run);
void step_search(struct run *run);
void step_etcd(struct run *run);

#endif
