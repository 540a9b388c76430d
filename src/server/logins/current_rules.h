/*
 * Whether this server has every acknowledged change of the users and their rules. It has them while
 * it holds a lease (base/rules_lease.h), unless another shard has newer ones.
 *
 *     current ──the lease expires──► lapsed: commands wait ──3 s──► overdue: commands fail
 *
 * Commands that diagnose the server always run. Linearizable reads and forwarded writes need no
 * lease, because the leader takes part in them. A server without users and without etcd's
 * authentication has nothing that could be withdrawn, and is always current.
 */
#ifndef SERVER_LOGINS_CURRENT_RULES_H
#define SERVER_LOGINS_CURRENT_RULES_H

#include "server/connections/connections.h"

struct current_rules {
    uint64_t until_ms;  /* the end of the lease; UINT64_MAX: none is needed */
    uint64_t lapsed_ms; /* since when commands wait; 0: they do not */
    /* A follower that lags asks the leader whether it has the same users. */
    struct caller caller;
    bool is_asking;
    uint64_t asked_ms;
    uint64_t same_ms;     /* The leader had the same users at this time, */
    uint64_t same_digest; /* which have this users_digest. */
};

void current_rules_init(struct front *front);
void current_rules_done(struct front *front);

/* Call it after the connections have got the rules of the state, or while that is suspended. */
void current_rules_update(struct front *front);

bool rules_are_current(const struct front *front);
bool rules_are_overdue(const struct front *front);

/* Whether this server's whole shard may lack a change, so that its leader cannot vouch for it. */
bool rules_are_of_older_shard(const struct front *front);

/* Why a command fails while the rules are not current. */
extern const char old_rules_sentence[];

/* ---- comparing a lagging follower's users with those of its leader ---- */

/* Reads the leader's users. The result goes to the caller. Returns false if the leader cannot be
 * asked now. */
bool leader_users_ask(struct front *front, struct caller *caller);

/* Whether this server has the users of a successful result. */
bool leader_users_match(struct front *front, const struct result *result);

#endif
