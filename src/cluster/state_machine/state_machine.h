/*
 * Calls into the state machine. Each runs as a task, so that it can pause midway:
 *
 *     this turn    state_machine_apply, state_machine_query ──► ended: true
 *                       │ paused: the turn has done enough, or no memory is left
 *     next turns        └──► state_machine_go_on ... state_machine_go_on ──► ended: true
 *
 * While a call is paused, the server replies to peers and health checks. Until the call has ended,
 * nothing else may use the state, except for the statistics that kv_keep_figures has saved.
 *
 * Explicit resume points would be needed in hundreds of places, and a thread would need locks.
 * Frozen copies could serve reads meanwhile, but every write would then have to copy tree nodes.
 */
#ifndef CLUSTER_STATE_MACHINE_STATE_MACHINE_H
#define CLUSTER_STATE_MACHINE_STATE_MACHINE_H

#include "base/memory.h"
#include "cluster/interface/view.h"
#include "io/task.h"
#include "store/encoding/command.h"
#include "store/large_values/loans.h"

struct crash_record;
struct search_engine;
struct shared;

enum state_call {
    STATE_CALL_NONE,
    STATE_CALL_APPLY,
    STATE_CALL_QUERY,
    STATE_CALL_INDEX, /* search/indexer/indexer.h */
};

struct state_machine {
    struct shared *shared;
    struct kv *kv;                /* NULL until recovered */
    struct search_engine *search; /* only passed on to queries; NULL without that feature */
    struct task task;
    struct crash_record *record; /* says which entry is executing, and which one has finished */
    /* Runs in the task before each entry, so that the simulator can inject a crash; or NULL. */
    void (*trap)(struct state_machine *machine, void *context);
    void *trap_context;
    int64_t turn_budget; /* the work of one turn, in units of pause_point */
    struct memory_reserve reserve;
    struct loans loans;
    uint64_t lent_index;     /* the last entry of a script whose reply has loans here */
    bool has_figures;        /* kv_keep_figures was called in this turn. */
    enum state_call present; /* the call that has paused */
    bool has_returned;       /* The call has returned, and waits only for watchdog_end_alarm. */
    bool is_query;           /* The newest call is a query. */
    uint64_t turn_ms;        /* when the clock of requests was last updated */
    uint64_t busy_ms;        /* total time in multi-turn calls, or with the process frozen */

    size_t missing; /* bytes that could not be allocated, 0: there is enough memory */
    uint64_t missing_since_ms;
    uint64_t reclaim_until_ms; /* when a wait at the ceiling becomes a shortage; 0: not yet set */
    size_t overdraft;          /* bytes that the entry has taken beyond the ceiling */

    struct key_counts keys;

    /* arguments and result of the present call */
    void (*function)(struct state_machine *machine);
    uint64_t index;
    uint64_t time_ms;
    struct slice entry_command;
    struct command command;
    size_t reply_size_max;
    bool may_lend;
    struct reply reply;
};

void state_machine_init(struct state_machine *machine, struct shared *shared);
/* Finishes the paused call at shutdown, if that is quick. Otherwise the call is abandoned, and the
 * state machine's memory is leaked. */
void state_machine_end(struct state_machine *machine);
void state_machine_done(struct state_machine *machine);

static inline void state_machine_use_state(struct state_machine *machine, struct kv *kv)
{
    machine->kv = kv;
}

static inline void state_machine_use_record(struct state_machine *machine,
                                            struct crash_record *record)
{
    machine->record = record;
}

static inline void state_machine_use_search(struct state_machine *machine,
                                            struct search_engine *search)
{
    machine->search = search;
}

/* Resets the work budget at the start of a turn. */
void state_machine_begin_turn(struct state_machine *machine);

/* Whether this turn's work budget is used up. */
static inline bool state_machine_has_worked_enough(const struct state_machine *machine)
{
    return machine->task.pauser.budget <= 0;
}

static inline int64_t state_machine_turn_budget(const struct state_machine *machine)
{
    return machine->turn_budget;
}

/* Returns the work that a task may do in one turn: that budget, unless turns are paced. */
int64_t state_machine_slice(const struct state_machine *machine);

/*
 * These run kv_apply and kv_query. They return true with the reply when the call has ended. If they
 * return false, call state_machine_go_on in later turns until the call has ended; what the
 * arguments point to must stay valid until then.
 */
bool state_machine_apply(struct state_machine *machine, uint64_t index, uint64_t time_ms,
                         struct slice command, struct reply *ret_reply);
bool state_machine_query(struct state_machine *machine, const struct command *command,
                         size_t reply_size_max, bool may_lend, struct reply *ret_reply);
bool state_machine_go_on(struct state_machine *machine, struct reply *ret_reply);
/* The same for a function that updates the search indexes. */
bool state_machine_index(struct state_machine *machine,
                         void (*update)(struct state_machine *machine));

/* As after state_machine_apply, for entries whose result was adopted: clients may see them. */
void state_machine_note_adopted(struct state_machine *machine, uint64_t last_index);

/* ---- loans ---- */

static inline struct loans *state_machine_loans(struct state_machine *machine)
{
    return &machine->loans;
}

/* Call it before a command runs outside these functions. */
static inline void state_machine_begin_loans(struct state_machine *machine)
{
    machine->loans.first_number = machine->loans.next_number;
}

/* The loans of scripts do not age until this entry is applied. */
static inline void state_machine_keep_loans(struct state_machine *machine, uint64_t index)
{
    machine->lent_index = index;
}

/* Ends the loans of the last call, whose reply no client will get. */
void state_machine_end_loans(struct state_machine *machine);

/* ---- the newest call ---- */

/* Returns the clock for request deadlines. It stops while a command runs for more than a turn,
 * because the queued requests are waiting for that command and not for another server. It also
 * stops while the process is frozen, because its requests may have been executed meanwhile. */
uint64_t state_machine_request_ms(const struct state_machine *machine);

/* Whether the present call waits for memory (cluster/memory/ceiling.h). */
bool state_machine_awaits_memory(const struct state_machine *machine);

/* Whether the call waits for memory that nothing is about to release. Such a server cannot lead. */
bool state_machine_lacks_memory(const struct state_machine *machine);

static inline uint64_t state_machine_missing_since_ms(const struct state_machine *machine)
{
    return machine->missing_since_ms;
}

/* Returns the time for which state_machine_request_ms has stood still. */
static inline uint64_t state_machine_busy_ms(const struct state_machine *machine)
{
    return machine->busy_ms;
}

static inline enum state_call state_machine_paused_call(const struct state_machine *machine)
{
    return machine->present;
}

static inline bool state_machine_is_query(const struct state_machine *machine)
{
    return machine->is_query;
}

/* Returns 0 if the call is not an entry. */
static inline uint64_t state_machine_entry_index(const struct state_machine *machine)
{
    return machine->is_query ? 0 : machine->index;
}

static inline const struct command *state_machine_command(const struct state_machine *machine)
{
    return &machine->command;
}

static inline size_t state_machine_reply_size_max(const struct state_machine *machine)
{
    return machine->reply_size_max;
}

static inline const struct pauser *state_machine_pauser(const struct state_machine *machine)
{
    return &machine->task.pauser;
}

/* Decodes the entry or read. Returns false if the call has no command. */
bool state_machine_decode_call(const struct state_machine *machine, struct command *ret_call);

/* ---- statistics ---- */

/* Counts the keys that the last command has read or that have expired. `is_client` is whether a
 * client of this server sent the command. */
void state_machine_count_keys(struct state_machine *machine, bool is_client);

/* Counts the hits and misses of a fork. */
void state_machine_count_reads(struct state_machine *machine, const struct map_counts *counts);

static inline struct key_counts state_machine_key_counts(const struct state_machine *machine)
{
    return machine->keys;
}

#endif
