/*
 * The core of Raft: events go in, effects come out. It does no I/O, reads no clock, never sees
 * entry payloads and has no globals. Every event carries the current time, and random numbers come
 * from a seeded generator, so the core is deterministic.
 *
 *     driver:   I/O completes ──► event ──► raft_step ──► effects ──► disk, peers, state machine
 *
 * An installed library provides only the types, which kvapp/node.h uses. Only kvapp itself calls
 * the functions.
 *
 * "§" refers to a section of the Raft paper (Ongaro and Ousterhout, extended version), "thesis" to
 * Ongaro's dissertation.
 *
 * After each step, and before the next one, the driver handles the effects in this order:
 *   1. It queues `store` for the disk: first the reset or truncation, then the new entries, and the
 *      term and vote. It reports RAFT_STORED with the ticket once all of this, and everything of
 *      earlier tickets, is durable. It reports tickets in increasing order, and may skip all but
 *      the newest one.
 *   2. It sends `messages`. It may delay or drop them. It reads the entries of an append from its
 *      log. The core holds back messages that must wait for the disk.
 *   3. It applies the entries up to `commit_index`, and serves the reads that `read_tag` releases.
 *
 * The driver creates and transfers snapshots. The core decides which follower needs one, and keeps
 * the log consistent with it:
 *
 *     own        state machine ─► file ─► durable ─► RAFT_COMPACTED ─► the log is compacted
 *     leader     RAFT_SNAPSHOT_REQUEST ─► the driver sends the file ─► RAFT_SNAPSHOT_ENDED
 *     follower   the same message ─► snapshot_wanted ─► file ─► durable ─► RAFT_INSTALLED
 *
 *   - The driver renames a local snapshot to its final name only when all tickets issued before the
 *     snapshot started are durable. The term in which its last entry was committed is then durable
 *     too, so after a restart this server never follows a leader that lacks an entry of the
 *     snapshot.
 *   - For every RAFT_SNAPSHOT_REQUEST that a step sends, the driver reports one
 *     RAFT_SNAPSHOT_ENDED, if the server is still leader.
 *   - The server may crash after renaming a received snapshot but before resetting the log. The
 *     recovered log then lacks the snapshot's last entry (index and term), and the driver discards
 *     the log before raft_new, as RAFT_STORE_RESET would have done.
 */
#ifndef KVAPP_RAFT_H
#define KVAPP_RAFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct raft;
struct trace;

enum {
    RAFT_MEMBERS_MAX = 9,    /* voters of both sets and learners together */
    RAFT_RUNS_MAX = 16,      /* runs of equal terms in one append */
    RAFT_MESSAGES_MAX = 64,  /* messages that one step may send */
    RAFT_ADDRESS_SIZE = 264, /* "host:port" with its NUL */
    RAFT_LEASE_PERCENT = 60, /* of the promised time; below two thirds, see config.lease */
    RAFT_HEDGE_MS = 2,       /* see config.hedges_reads */
};

enum raft_role {
    RAFT_FOLLOWER,
    RAFT_PRE_CANDIDATE, /* asks whether it would win an election, without disturbing the cluster;
                           thesis 9.6 */
    RAFT_CANDIDATE,
    RAFT_LEADER,
};

const char *raft_role_name(enum raft_role role); /* "follower", "pre-candidate", ... */

/* `count` consecutive entries of one term. A run begins where the previous one ends. */
struct raft_run {
    uint64_t term;
    uint64_t count;
};

/* ---- membership ---- */

/*
 * A voter counts toward the quorum. A learner receives the log and does not count. When it has
 * caught up, the leader makes it a voter, unless it is a permanent learner. While the voters change
 * (joint consensus, §6) there are two sets of voters, and every decision needs a majority of each.
 *
 * Add a new server as a learner: as a voter it would count before it has the log. The core itself
 * appends the entries that enter and leave joint consensus, and those that promote learners. After
 * a restart the driver passes in the memberships of all membership entries, whichever server
 * created them.
 */
struct raft_member {
    uint64_t id;       /* not 0 */
    bool voter;        /* is a voter; in a joint membership, of the new set */
    bool voter_old;    /* in the old set; only while the membership is joint */
    bool keep_learner; /* a permanent learner, which is never promoted; not together with `voter` */

    /* These fields belong to the driver. The core stores them and treats a difference as a
     * membership change. */
    bool witness; /* it stores the log, but not the state */
    /* If not 0, this permanent learner is a new server of a split, and will vote in the shard with
     * this number. */
    uint8_t child;
    uint64_t incarnation; /* the random id of its data directory; 0: not known yet */
    char address[RAFT_ADDRESS_SIZE];
};

struct raft_membership {
    size_t count;
    struct raft_member members[RAFT_MEMBERS_MAX]; /* sorted by id */
    bool joint;                                   /* there are two sets of voters */

    /* The cluster's feature level, which also belongs to the driver. It never decreases; 0 means
     * the first release. */
    uint32_t level;
};

/* A membership is an entry in the log. It takes effect as soon as it is appended, committed or not
 * (§6). */
struct raft_logged_membership {
    uint64_t index;
    struct raft_membership membership;
};

/* ---- messages ---- */

/* The peer protocol uses these numbers. */
enum raft_message_type {
    RAFT_VOTE_REQUEST = 0, /* §5.2, §5.4.1; with `pre` set: thesis 9.6 */
    RAFT_VOTE_RESPONSE = 1,
    RAFT_APPEND_REQUEST = 2, /* AppendEntries, §5.3; without entries it is a heartbeat */
    RAFT_APPEND_RESPONSE = 3,
    RAFT_SNAPSHOT_REQUEST = 11, /* the leader offers its newest snapshot, §7 */
    RAFT_TIMEOUT_NOW = 14,      /* start an election now, thesis 3.10; carries only a term */
};

struct raft_vote_request {
    bool pre;
    bool transfer;       /* the leader requested this election: leader stickiness does not apply */
    uint64_t last_index; /* the last entry in the candidate's log */
    uint64_t last_term;
};

struct raft_vote_response {
    bool pre;
    bool granted;
};

struct raft_append_request {
    uint64_t prev_index;
    uint64_t prev_term;
    uint64_t commit_index;
    uint64_t read_round;  /* the newest heartbeat round, which the response echoes; thesis 6.4 */
    uint64_t entry_count; /* entries prev_index + 1 ... prev_index + entry_count */
    bool removal; /* the append has one committed entry, a membership that removed the receiver */
    size_t run_count;
    struct raft_run runs[RAFT_RUNS_MAX]; /* the entries' terms; counts add up to entry_count */
};

/* If the request had a stale term, all fields are zero, and only the message's term matters. */
struct raft_append_response {
    bool success;
    bool lost;            /* the sender lost its log and is not repaired yet */
    uint64_t prev_index;  /* from the request, to recognize stale responses */
    uint64_t match_index; /* success: the log is durable and equal to the leader's up to here */
    uint64_t hint_index;  /* failure: the logs can match at most up to here */
    uint64_t hint_term;   /* failure: the term of the entry at hint_index */
    uint64_t read_round;
    uint32_t promise_ms; /* how long after this round the sender votes for no other server; 0: no
                            promise */
};

struct raft_snapshot_request {
    uint64_t index; /* of the last entry in the snapshot */
    uint64_t term;  /* of that entry */
};

struct raft_message {
    enum raft_message_type type;
    uint64_t from;
    uint64_t to;
    uint64_t term; /* the sender's term; for a pre-vote request and its grant: the term of the
                      intended election */
    union {
        struct raft_vote_request vote_request;
        struct raft_vote_response vote_response;
        struct raft_append_request append_request;
        struct raft_append_response append_response;
        struct raft_snapshot_request snapshot_request;
    };
};

/* ---- events ---- */

enum raft_event_type {
    RAFT_TICKED,   /* time passed */
    RAFT_RECEIVED, /* a message arrived, and its entries have valid checksums */
    RAFT_PROPOSED, /* the driver has new entries; only for a leader */
    RAFT_READ_ASKED,
    RAFT_STORED,         /* everything up to the ticket is durable */
    RAFT_COMPACTED,      /* a snapshot is durable, and entries that it covers are discarded */
    RAFT_SNAPSHOT_ENDED, /* leader: the transfer of a snapshot to a follower ended */
    RAFT_INSTALLED,      /* a received snapshot is durable under its final name */
    RAFT_MEMBERSHIP_PROPOSED,
    RAFT_TRANSFER_ASKED,  /* transfer leadership to another voter */
    RAFT_STEP_DOWN_ASKED, /* step down, even if no other server can take over */
    RAFT_ABSTAINED,       /* like RAFT_TICKED, but a follower must not start an election */
    /* Optional, before the first message: the driver knows from before a restart that the log is
     * committed up to an entry. The term in which it learned that must be durable. */
    RAFT_COMMIT_RECALLED,
    RAFT_HEARTBEAT_ASKED, /* send heartbeats now, so that the followers learn the commit index */
    RAFT_CUT,             /* the new servers of a split continue the log as their own cluster */
};

/* A split gives the child terms above all of its parent's: those of the next generation. */
enum { RAFT_GENERATION_SHIFT = 32 };

/* A new server's log ends at `index`, and the parent has committed that the child begins there. The
 * core appends the child's first membership, which is the same entry on every new server. */
struct raft_cut {
    uint64_t index;
    uint64_t time_ms; /* for the driver, which creates the entry */
    bool campaigns;   /* start an election immediately */
};

struct raft_compacted {
    uint64_t snapshot_index;  /* of the newest durable snapshot; committed and durable in the log */
    uint64_t compacted_index; /* the last entry to discard; at most snapshot_index */
};

struct raft_snapshot_ended {
    uint64_t id;    /* of the follower */
    uint64_t index; /* of the snapshot, as in the RAFT_SNAPSHOT_REQUEST */
    bool ok;        /* the follower reported that it installed the snapshot */
};

/*
 * A snapshot holds only committed entries, so it is valid in any role and term. The core ignores it
 * if it contains nothing new, or if this server is the leader. The core has installed it when the
 * step's commit_index has reached its last entry. Then the driver loads the state machine from the
 * snapshot before it applies further entries. The log keeps its entries unless the step sets
 * RAFT_STORE_RESET.
 */
struct raft_installed {
    uint64_t index; /* of the last entry in the snapshot */
    uint64_t term;  /* of that entry */
    /* The membership in effect at that index, from the server that created the snapshot; borrowed
     * for the step. */
    const struct raft_membership *membership;
};

struct raft_event {
    enum raft_event_type type;
    uint64_t now_ms; /* monotonic; never less than in the previous event */
    union {
        const struct raft_message *message; /* RAFT_RECEIVED; borrowed for the step */
        uint64_t propose_count;             /* RAFT_PROPOSED: entries last_index + 1 ... */
        uint64_t read_tag;     /* RAFT_READ_ASKED: the read's tag, greater than all earlier tags */
        uint64_t ticket;       /* RAFT_STORED */
        uint64_t commit_index; /* RAFT_COMMIT_RECALLED */
        struct raft_compacted compacted;
        struct raft_snapshot_ended snapshot_ended;
        struct raft_installed installed;
        struct raft_cut cut;
        /* RAFT_TRANSFER_ASKED: the new leader; 0: the most up-to-date voter. */
        uint64_t transfer_to;
        /* RAFT_MEMBERSHIP_PROPOSED: the desired members, in any order, not joint. A voter can
         * become a learner only as a permanent learner. Borrowed for the step. */
        const struct raft_membership *membership;
    };
    /* RAFT_RECEIVED: the memberships among the entries of an append, in index order. Borrowed for
     * the step. */
    const struct raft_logged_membership *memberships;
    size_t membership_count;
};

/* ---- effects ---- */

enum raft_store_flags {
    RAFT_STORE_VOTE = 1 << 0,     /* term or voted_for changed */
    RAFT_STORE_TRUNCATE = 1 << 1, /* remove the entries from truncate_from on, before appending */
    /* Append the entries append_first ... append_first + append_count - 1. */
    RAFT_STORE_ENTRIES = 1 << 2,
    /* The one entry to append is the leader's no-op, which the driver creates. */
    RAFT_STORE_NOOP = 1 << 3,
    RAFT_STORE_RESET = 1 << 4, /* remove all entries; the next one follows reset_index */
    /* The one entry to append holds `membership`; the driver creates it. */
    RAFT_STORE_MEMBERSHIP = 1 << 5,
};

struct raft_store {
    unsigned flags; /* 0: nothing to store */
    uint64_t ticket;
    uint64_t term;
    uint64_t voted_for; /* 0: no vote */
    uint64_t truncate_from;
    uint64_t reset_index;  /* the last entry in the snapshot; the log continues after it */
    uint64_t reset_term;   /* the term of that entry */
    uint64_t append_first; /* if the step received an append: its entries from this index on */
    uint64_t append_count;
    struct raft_membership membership;
};

/* raft_step fills this in when it returns 0. It is large, so the driver keeps one and reuses it. */
struct raft_effects {
    struct raft_store store;
    size_t message_count;
    struct raft_message messages[RAFT_MESSAGES_MAX];

    /* The driver may serve all reads with tags up to read_tag once it has applied the entry
     * read_index. read_tag is 0 if the step released no reads. */
    uint64_t read_tag;
    uint64_t read_index;

    /* The driver should receive the snapshot that a RAFT_SNAPSHOT_REQUEST offered. False if it
     * holds nothing new, or if it may be installed only after this step's term is durable. */
    bool snapshot_wanted;
    uint64_t snapshot_index;
    uint64_t snapshot_term;

    /* The state after the step. */
    uint64_t commit_index;
    uint64_t term;
    uint64_t leader; /* 0: unknown */
    enum raft_role role;
    bool role_changed; /* role, term or leader changed in this step. When a leader steps down, the
                          driver must fail the reads that were not released. */
    /* A different membership is in effect, or the current one is now committed. The driver connects
     * to new members immediately. It closes the connections to removed members only after the
     * commit, and after it has sent this step's messages, which notify them of their removal. */
    bool membership_changed;
    /* The newest membership is committed and no longer includes this server, which may now stop. */
    bool removed;
    bool repaired;    /* the repair of a lost log is complete: the driver may forget
                         raft_restored.lost_until */
    uint64_t wake_ms; /* the latest time for the next RAFT_TICKED. The driver first passes on all
                         messages that arrived by then, so that the core does not time out on a live
                         leader. If a tick is a heartbeat or more late, a leader assumes that this
                         server was paused. It then checks for a quorum before it steps down. */
};

/* ---- creating and stepping ---- */

struct raft_config {
    uint64_t id; /* the id of this server; not 0 */

    /* The initial membership, in effect until the log contains one. It is the same on every server
     * of a new cluster, and empty on a server that joins later. In any order, not joint. */
    struct raft_membership membership;

    uint64_t seed; /* for random election timeouts */
    uint64_t heartbeat_ms;
    uint64_t election_min_ms; /* heartbeat < min < max */
    uint64_t election_max_ms;
    uint64_t disk_stall_ms; /* a leader steps down when a ticket has been pending for this long */

    /*
     * While its log is empty, this server becomes leader only if all voters vote for it. So once a
     * cluster has had a leader, every member durably has a term above 0. A server that starts
     * without data can thus detect that it has lost its data.
     */
    bool first_leader_needs_all;

    /*
     * Enables leases (thesis 6.4.1). As a voter, this server promises its leader to vote for no
     * other server for election_min_ms, even after a restart. As a leader, it relies on the voters
     * that made this promise, for RAFT_LEASE_PERCENT of the promised time from when it sent the
     * request that they replied to.
     *
     * This is safe as long as the rates of any two clocks in the cluster differ by at most 50%, for
     * example one 20% slow and one 20% fast. A clock that stops while others keep running violates
     * this assumption. It is also unsafe to restart with a shorter election_min_ms before the
     * longer one has elapsed.
     */
    bool lease;

    /* The maximum number of non-empty appends in flight to one follower, 1...256. */
    uint64_t window_appends;
    uint64_t append_entries_max; /* maximum number of entries in one append */
    uint64_t uncommitted_max;    /* maximum number of uncommitted entries on a leader */

    /* Returns the highest index up to `last` such that the entries from `first` to that index fit
     * in one append; at least `first`. It must have no side effects. Entries that the driver does
     * not have yet count as small. NULL: all entries fit. */
    uint64_t (*fit)(void *context, uint64_t first, uint64_t last);
    void *fit_context;

    const struct trace *trace; /* receives trace events, at TRACE_DEBUG and above; may be NULL */

    /* Returns the last entry that the new servers of this child may be sent. It gets fit_context.
     * NULL: there is no limit. */
    uint64_t (*send_limit)(void *context, uint8_t child);

    /* While read rounds follow each other closely, a leader sends them only to its fastest quorum,
     * and to the other followers after RAFT_HEDGE_MS. */
    bool hedges_reads;
};

/* What the driver recovered from the disk. For a new server all fields are zero, except that
 * first_index is 1. */
struct raft_restored {
    uint64_t term; /* may be lower than the term of the last entry, after a crash between the two
                      writes; the core then uses the entry's term */
    uint64_t voted_for;
    uint64_t snapshot_index; /* the last entry in the newest snapshot, and the commit index at the
                                start; 0: no snapshot */
    uint64_t snapshot_term;  /* of that entry */
    uint64_t first_index;    /* the first entry in the log: 1 ... snapshot_index + 1 */
    uint64_t previous_term;  /* the term of entry first_index - 1; 0 when first_index is 1 */
    /* The terms of the entries first_index ... last, borrowed for the call. The log holds the
     * snapshot's last entry or begins right after it. */
    const struct raft_run *runs;
    size_t run_count;
    const struct raft_membership *snapshot_membership; /* NULL: no snapshot */
    /* The memberships in the log, in index order; borrowed for the call. */
    const struct raft_logged_membership *memberships;
    size_t membership_count;

    /* This server lost entries that it had acknowledged. It does not vote or start elections until
     * a step reports `repaired`. Until then, the driver passes the same numbers at every start. */
    uint64_t lost_until; /* the loss bound: no entry that it acknowledged had a higher index;
                            UINT64_MAX: unknown; 0: nothing is lost */
    uint64_t lost_term;  /* its durable term when it lost them; UINT64_MAX: unknown */
};

/* Creates a core, as a follower in the recovered term. It allocates all memory now, except that the
 * table of log terms may grow when a new term starts. Returns 0, KV_ERR_INVALID or
 * KV_ERR_NO_MEMORY. */
int raft_new(const struct raft_config *config, const struct raft_restored *restored,
             uint64_t now_ms, struct raft **ret_raft);
void raft_free(struct raft *raft);

/*
 * Handles an event. Returns 0 and fills in *ret_effects, or changes nothing and returns
 *   KV_ERR_NOT_LEADER  Only a leader accepts proposals, reads, membership changes, transfers and
 *                      requests for heartbeats or to step down.
 *   KV_ERR_BUSY        Too many entries are uncommitted (uncommitted_max), or a transfer is in
 *                      progress. For a membership change also: this term's no-op or the current
 *                      membership is not committed yet.
 *   KV_ERR_INVALID     The message is for another server, or contradicts itself or committed
 *                      entries. Or the compacted entries are not committed, not durable or in no
 *                      snapshot. Or the membership is impossible, changes nothing, or needs a joint
 *                      one with too many members. Or the transfer's target is not another voter.
 *                      Or a recalled commit index is not new, not in the log, or comes too late.
 *                      Or this is no new server whose log ends where it should be cut.
 *   KV_ERR_NO_MEMORY
 */
int raft_step(struct raft *raft, const struct raft_event *event, struct raft_effects *ret_effects);

/* ---- accessors ---- */

enum raft_role raft_role(const struct raft *raft);
uint64_t raft_id(const struct raft *raft);
uint64_t raft_term(const struct raft *raft);
uint64_t raft_voted_for(const struct raft *raft);
uint64_t raft_leader(const struct raft *raft); /* 0: unknown */
uint64_t raft_commit_index(const struct raft *raft);
uint64_t raft_last_index(const struct raft *raft);
uint64_t raft_durable_index(const struct raft *raft); /* the last durable entry */
uint64_t raft_base_index(const struct raft *raft);    /* the last compacted entry; 0: none */
/* The term of an entry at or after raft_base_index; 0 if the log does not have it. */
uint64_t raft_term_at(const struct raft *raft, uint64_t index);
/* The match index of a member; 0 if it is unknown or this server is not leader. */
uint64_t raft_match_index(const struct raft *raft, uint64_t id);
/* How many proposed entries the core would accept now; 0 if this server is not the leader or is
 * transferring leadership. */
uint64_t raft_room(const struct raft *raft);
/* The membership in effect, with the index of its entry, or 0 for the initial one. Borrowed until
 * the next step, as is the result of raft_membership_at. */
const struct raft_logged_membership *raft_membership(const struct raft *raft);
/* Returns NULL if the server is not a member. */
const struct raft_member *raft_find_member(const struct raft_membership *membership, uint64_t id);
/* The membership that was in effect when the log ended at `index`, which must not be before the
 * base. */
const struct raft_membership *raft_membership_at(const struct raft *raft, uint64_t index);
/* How many elections this server has started since raft_new. */
uint64_t raft_election_count(const struct raft *raft);
/* Whether this server lost its log and is not repaired yet. */
bool raft_is_repairing(const struct raft *raft);
/* Whether the leader lease holds at now_ms, so that the leader may serve a read at the current
 * commit index without a heartbeat round. The driver must read the clock for now_ms after the read
 * arrived. now_ms must not be lower than in the last event. */
bool raft_lease_holds(const struct raft *raft, uint64_t now_ms);
/* Follower: the term to send with a request for the read index. The driver must get it after the
 * reads arrived. 0: this server is being repaired, so its term must not count. */
uint64_t raft_read_term(const struct raft *raft);
/*
 * Leader: returns the read index for a request of server `from`, in which `term` counts as that
 * server's reply to a heartbeat round. Returns 0 if no quorum has confirmed the leadership yet. The
 * driver then submits RAFT_READ_ASKED, and may call this again until that read is released. `tag`
 * is the tag of that read, or a lower one that is higher than all tags from before the request
 * arrived; 0: there is none yet.
 */
uint64_t raft_follower_read_index(const struct raft *raft, uint64_t from, uint64_t term,
                                  uint64_t tag);
/* The target of the leadership transfer; 0 if there is none. */
uint64_t raft_transfer_target(const struct raft *raft);

/* Asserts all invariants: those of the state, and those between the state now and at the last call
 * (the term and the commit index never decrease, the vote of a term never changes, ...). In builds
 * with assertions (NDEBUG is not defined) every step ends with this check. */
void raft_check(struct raft *raft);

#endif
