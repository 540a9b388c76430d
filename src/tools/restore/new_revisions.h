/*
 * The revisions of a restored or recovered cluster. Clients of earlier clusters still have their
 * revisions, fencing tokens and, below LEVEL_SESSION_IDS, the session ids that were revisions. None
 * of these numbers may be used again.
 *
 * A backup does not record how far its cluster advanced later, or which other clusters were
 * restored since. The new cluster therefore continues at the current time, in microseconds since
 * 1970. No cluster sustains a million revisions per second, so revisions never catch up with the
 * clock.
 */
#ifndef TOOLS_RESTORE_NEW_REVISIONS_H
#define TOOLS_RESTORE_NEW_REVISIONS_H

#include <stdint.h>

struct kv;

/* Returns the revision at which a state with this last index continues. If the clock is obviously
 * wrong, prints a warning prefixed with `subcommand`, and returns a revision far above the
 * index. */
uint64_t new_revisions_choose(uint64_t index, const char *subcommand);

/* Moves the state and its etcd keyspace up to the revision, which is above the state's last index.
 * `level` is the feature level of the new cluster. Warns if this ends a migration from etcd. */
void new_revisions_apply(struct kv *kv, uint64_t revision, uint32_t level);

#endif
