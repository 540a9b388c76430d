/*
 * The crash record: what this server is executing, and what its earlier processes were executing
 * when they crashed. It is an io_mapping of the file CRASHES in the data directory, so updating it
 * costs a store and no system call.
 *
 * The file is never synced. It is only trusted within one boot of the machine, and so it has the
 * machine's byte order and no checksum.
 */
#ifndef CLUSTER_QUARANTINE_CRASH_RECORD_H
#define CLUSTER_QUARANTINE_CRASH_RECORD_H

#include "cluster/quarantine/suspects.h"
#include "cluster/state_machine/dispute.h"
#include "cluster/state_machine/replay.h"

enum crash_cause {
    CRASH_NONE,
    CRASH_CHECK,   /* SIGABRT */
    CRASH_SIGNAL,  /* SIGSEGV and the like */
    CRASH_TIMEOUT, /* the watchdog */
    CRASH_MEMORY,  /* the OOM killer, or a wait for memory that does not end */
    CRASH_KILLED,  /* SIGKILL, with inconclusive signs of an OOM kill */
    CRASH_CAUSES,
};

/* What was executing: the command, the request or script around it, and the whole entry or read. */
enum { EVIDENCE_COMMAND, EVIDENCE_WORDS, EVIDENCE_CALL, EVIDENCE_LEVELS };

struct evidence {
    uint64_t fingerprints[EVIDENCE_LEVELS]; /* 0: none, or unknown */
    struct label label;
    uint64_t index; /* of the entry; 0: a request that is not logged */
};

/* The crashes in one entry, or in one request that is not logged. */
struct crash {
    struct evidence evidence;
    uint32_t cause;   /* of the last death: enum crash_cause */
    uint32_t deaths;  /* 0: there is no such crash */
    uint32_t faults;  /* deaths with a cause other than CRASH_KILLED */
    uint32_t is_void; /* The entry was void when they were counted. */
};

struct crash_record {
    uint64_t owner;                   /* hash of the format, the boot and the data directory */
    volatile uint64_t running_index;  /* the entry that is executing; 0: none */
    volatile uint64_t finished_index; /* the highest entry that was ever applied here */
    volatile uint32_t doubts;         /* about finished_index: bits of enum doubt */
    volatile uint32_t has_sample;
    uint32_t unused;        /* keeps `mark` where released versions have it */
    struct evidence sample; /* of a call that is exhausting the memory */
    uint64_t environment;   /* hash of the executable and the memory limits */
    uint64_t oom_kills;     /* io_oom_kills while the last process was alive */
    uint64_t crash_count;   /* deaths for which a request was blamed */
    uint32_t has_news;      /* `last` has not been logged yet */
    struct crash last;      /* the newest crash for which a request was blamed */
    struct crash entry;
    struct crash request;
    struct suspects suspects;
    /* These have checksums, and are kept after a reboot. */
    struct replay_mark mark;
    struct dispute_mark dispute;
};

/* What a process knows when it starts. */
struct crash_record_start {
    uint64_t owner; /* 0: no record can be trusted */
    uint64_t environment;
    uint64_t oom_kills;
    uint64_t wall_ms;
};

/* Takes over the record of the previous process, and counts that process's death. Clears a record
 * that cannot be trusted, and sets DOUBT_OWN in it. */
void crash_record_open(struct crash_record *record, const struct crash_record_start *start);

/* Accounts for a death. Async-signal-safe. */
void crash_record_add_death(struct crash_record *record, enum crash_cause cause,
                            const struct evidence *evidence, uint64_t wall_ms);

/* Adds the requests in the evidence to a table. */
void evidence_add_to(const struct evidence *evidence, struct suspects *suspects, uint64_t until_ms);

/* Returns the entry that this server must not try again; 0: none. */
uint64_t crash_record_held_index(const struct crash_record *record);

/* Holds the entry of the last crash, regardless of how many crashes it has caused. */
void crash_record_hold(struct crash_record *record);
/* Allows one more attempt at the held entry. */
void crash_record_allow_retry(struct crash_record *record);

/* Returns words such as "a failed check". */
const char *crash_cause_text(uint32_t cause);

#endif
