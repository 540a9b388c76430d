/* Reads a data directory that survives from a lost cluster, for kvapp recover. Changes nothing. */
#ifndef TOOLS_RECOVERY_RECOVER_CANDIDATES_H
#define TOOLS_RECOVERY_RECOVER_CANDIDATES_H

#include "kvapp/raft.h"
#include "tools/data_reader/inspection.h"

struct recover_candidate {
    const char *path;    /* borrowed */
    char unusable[1024]; /* why it cannot be recovered; empty if it can */
    struct identity identity;
    uint64_t term;        /* the server's term */
    bool outdated;        /* see storage_mark_outdated */
    uint64_t snapshot;    /* index of the newest snapshot; 0: there is none */
    uint64_t oldest_base; /* The entries after this index can be replayed, and thus skipped. */
    uint64_t last_index;  /* last index in log and snapshot; 0: there are no entries */
    uint64_t last_term;
    uint64_t opponent; /* the server from whose state this one has diverged; 0: none */
    bool has_membership;
    struct raft_membership membership; /* the newest one, committed or not */
    uint64_t membership_index;         /* index of its entry or snapshot; 0: initial members */
};

void recover_candidate_read(struct recover_candidate *candidate, const char *path);

void recover_candidate_print(const struct recover_candidate *candidate);

/* Whether two directories with the same cluster id are on different sides of a split. */
bool recover_candidates_are_split(const struct recover_candidate *a,
                                  const struct recover_candidate *b);

/* Returns the usable candidate with the most recent log, by the rule for elections (§5.4.1 of the
 * Raft paper), or NULL. */
const struct recover_candidate *recover_candidates_best(const struct recover_candidate *candidates,
                                                        size_t count);

#endif
