/* Turns commands into the log entries of the next batch, which are staged in the storage's memory
 * until the batch is proposed. */
#ifndef CLUSTER_STAGING_STAGE_H
#define CLUSTER_STAGING_STAGE_H

#include "cluster/requests/request.h"
#include "log/entry.h"

struct staging {
    struct buf scratch;
    uint64_t submitted_us; /* see staging_submitted_us */
};

void staging_done(struct staging *staging);

static inline void staging_begin_batch(struct staging *staging)
{
    staging->submitted_us = UINT64_MAX;
}

/* Returns when the oldest request of the batch was submitted; UINT64_MAX: the batch has none. */
static inline uint64_t staging_submitted_us(const struct staging *staging)
{
    return staging->submitted_us;
}

/* Stages an entry whose payload is a command. `request` ends when the entry is applied, and may be
 * NULL. `messages` are what a script has published, only with a request. */
void stage_request(struct kvapp_node *node, struct entry entry, struct slice messages,
                   const struct request *request, const struct entry_budget *budget);

/* The same without a budget. */
void stage_command(struct kvapp_node *node, uint64_t index, uint64_t time_ms, struct slice command,
                   struct slice messages, const struct request *request);

/* Stages an entry with the effects of scripts. Only the last entry of a series has a request.
 * `user` is as in a request, and `runs` as in store/encoding/origin.h. */
void stage_effects(struct kvapp_node *node, struct entry entry, struct slice messages,
                   const struct request *request, uint64_t user, struct slice runs);

/* Stages an entry that only advances the time, and removes expired keys. */
void stage_purge(struct kvapp_node *node, uint64_t index, uint64_t time_ms);

/* Whether a write needs a higher feature level than the log has. An older server would stop at it.
 */
bool stage_lacks_level(const struct kvapp_node *node, struct slice command);
/* Fails such a write, and returns true. */
bool stage_rejects_level(const struct kvapp_node *node, const struct request *request,
                         struct slice command);

#endif
