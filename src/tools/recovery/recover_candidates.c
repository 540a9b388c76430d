#include "tools/recovery/recover_candidates.h"

#include "base/amounts.h"
#include "tools/history/history_place.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- looking ---- */

static void take_membership(struct recover_candidate *candidate, struct slice encoded,
                            uint64_t index)
{
    if (membership_decode(encoded, &candidate->membership) == 0) {
        candidate->has_membership = true;
        candidate->membership_index = index;
    }
}

static bool take_entry(void *context, const struct entry *entry)
{
    if (entry->kind == ENTRY_MEMBERSHIP) {
        take_membership(context, entry->payload, entry->index);
    }
    return true;
}

static void judge(struct recover_candidate *candidate, const struct inspection *inspection)
{
    char *why = candidate->unusable;
    size_t size = sizeof candidate->unusable;
    const struct finding *refusal = inspection_refusal(inspection);
    if (inspection->server_running) {
        (void)snprintf(why, size, "a server is using this directory; stop it first");
    } else if (refusal != NULL) {
        (void)snprintf(why, size, "a server would refuse to start: %s: %s", refusal->file.text,
                       refusal->what);
    } else if (!inspection->dir.has_identity) {
        (void)snprintf(why, size, "the IDENTITY file is missing");
    } else if (candidate->last_index == 0) {
        (void)snprintf(why, size, "the log is empty");
    }
}

static void take_what_is_there(struct recover_candidate *candidate, struct inspection *inspection)
{
    candidate->identity = inspection->dir.identity;
    candidate->term = inspection->dir.vote.term;
    candidate->outdated = inspection->dir.vote.outdated;
    candidate->opponent = inspection_read_dispute(inspection).opponent;
    const struct data_snapshot *newest = data_dir_snapshot(&inspection->dir);
    if (newest != NULL) {
        candidate->snapshot = newest->index;
        candidate->last_index = newest->index;
        candidate->last_term = newest->walk.header.term;
        take_membership(candidate, buf_slice(&newest->walk.membership), newest->index);
    } else if (inspection->dir.initial_members.size > 0) {
        take_membership(candidate, buf_slice(&inspection->dir.initial_members), 0);
    }
    if (inspection->last_index > candidate->last_index) {
        candidate->last_index = inspection->last_index;
        candidate->last_term = inspection->last_term;
        inspection_entries(inspection, candidate->snapshot + 1, inspection->last_index, UINT64_MAX,
                           take_entry, candidate);
    }
    struct history *history = directory_history_new(inspection, DIRECTORY_WHOLE_LOG);
    if (history->range_count > 0) {
        candidate->oldest_base = history->ranges[history->range_count - 1].first.index;
    }
    history_free(history);
    candidate->term = larger(candidate->term, candidate->last_term);
}

void recover_candidate_read(struct recover_candidate *candidate, const char *path)
{
    *candidate = (struct recover_candidate){.path = path};
    struct inspection inspection;
    if (inspection_open(&inspection, path, candidate->unusable, sizeof candidate->unusable) != 0) {
        return;
    }
    inspection_read(&inspection);
    take_what_is_there(candidate, &inspection);
    judge(candidate, &inspection);
    inspection_done(&inspection);
}

/* ---- telling ---- */

static void print_members(const struct recover_candidate *candidate)
{
    if (!candidate->has_membership) {
        printf("  members    not recorded\n");
        return;
    }
    struct buf encoded = {0};
    struct buf line = {0};
    membership_encode(&candidate->membership, &encoded);
    membership_describe(buf_slice(&encoded), &line);
    printf("  members    %.*s, as of ", SLICE_ARGS(line));
    if (candidate->membership_index == 0) {
        printf("the cluster's creation\n");
    } else {
        printf("entry %" PRIu64 "\n", candidate->membership_index);
    }
    buf_done(&encoded);
    buf_done(&line);
    if (raft_find_member(&candidate->membership, candidate->identity.node_id) == NULL) {
        printf("  no member  server %" PRIu64
               " was removed or never added, so its log may be far out of date\n",
               candidate->identity.node_id);
    }
}

/* Prints what may be lost. A log does not say which of its entries are committed; only those in a
 * snapshot surely are. */
static void print_loss(const struct recover_candidate *candidate)
{
    if (candidate->snapshot > 0) {
        printf("  committed  at least up to entry %" PRIu64 ", which is in the snapshot\n",
               candidate->snapshot);
    }
    if (candidate->last_index > candidate->snapshot) {
        printf("  in doubt   entries %" PRIu64 " to %" PRIu64
               " may include unacknowledged writes; recovery keeps them all\n",
               candidate->snapshot + 1, candidate->last_index);
    }
    printf(
        "  lost       any writes acknowledged after entry %" PRIu64 "%s\n", candidate->last_index,
        candidate->outdated ? "; such writes exist, because this directory is an older copy" : "");
    if (candidate->opponent != 0) {
        printf("  diverged   from node %" PRIu64
               ", which may have acknowledged such writes. To list them, run\n"
               "             `kvapp inspect DIR --from %" PRIu64
               "` on its directory. If possible, remove the\n"
               "             wrong server instead, which loses no writes (see RECOVERY.md)\n",
               candidate->opponent, candidate->last_index + 1);
    }
}

void recover_candidate_print(const struct recover_candidate *candidate)
{
    printf("%s\n", candidate->path);
    if (candidate->last_index > 0) {
        printf("  identity   node %" PRIu64 " of cluster %016" PRIx64 ", incarnation %016" PRIx64
               "\n",
               candidate->identity.node_id, candidate->identity.cluster_id,
               candidate->identity.incarnation);
        printf("  term       %" PRIu64 "\n", candidate->term);
        printf("  last       entry %" PRIu64 " of term %" PRIu64 "\n", candidate->last_index,
               candidate->last_term);
        print_members(candidate);
        print_loss(candidate);
    }
    if (candidate->unusable[0] != '\0') {
        printf("  unusable   %s\n", candidate->unusable);
    }
}

/* A new server belongs to the child even before it has one of the child's entries. */
static uint64_t generation_of(const struct recover_candidate *candidate)
{
    const struct raft_member *self =
        raft_find_member(&candidate->membership, candidate->identity.node_id);
    return (candidate->last_term >> RAFT_GENERATION_SHIFT) + (self != NULL && self->child != 0);
}

static bool lists(const struct recover_candidate *candidate, const struct recover_candidate *other)
{
    const struct raft_member *member =
        raft_find_member(&candidate->membership, other->identity.node_id);
    return member != NULL &&
           (member->incarnation == 0 || member->incarnation == other->identity.incarnation);
}

bool recover_candidates_are_split(const struct recover_candidate *a,
                                  const struct recover_candidate *b)
{
    /* Two children may have the same generation, but they never list each other's servers. */
    return generation_of(a) != generation_of(b) ||
           (generation_of(a) > 0 && !lists(a, b) && !lists(b, a));
}

const struct recover_candidate *recover_candidates_best(const struct recover_candidate *candidates,
                                                        size_t count)
{
    const struct recover_candidate *best = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct recover_candidate *one = &candidates[i];
        if (one->unusable[0] != '\0') {
            continue;
        }
        if (best == NULL || one->last_term > best->last_term ||
            (one->last_term == best->last_term && one->last_index > best->last_index)) {
            best = one;
        }
    }
    return best;
}
