/*
 * A model of etcd's keyspace, written from etcd's description. It shares no code with
 * src/etcd/state. It keeps all keys at every revision, so that a response can be checked at any
 * moment. A moment is the state after a committed entry that contains an etcd call; moment 0 is the
 * empty keyspace.
 */
#ifndef SIM_ETCD_MODEL_H
#define SIM_ETCD_MODEL_H

#include "sim/etcd/api.h"

struct record;

struct model_pair {
    struct slice value; /* in a log entry */
    int64_t create;
    int64_t modify;
    int64_t version; /* 0: the key is absent */
    int64_t lease;
};

struct model_revision {
    struct model_pair pairs[API_KEYS];
    uint8_t changed[API_KEYS]; /* the keys that this revision has changed, in that order */
    size_t changed_count;
};

struct model_lease {
    int64_t ttl; /* 0: there is no such lease */
    uint64_t end_ms;
    const struct record *renewed; /* the entry that has set end_ms */
};

struct model_moment {
    int64_t revision;
    int64_t compacted;
    struct model_lease leases[API_LEASES + 1]; /* by id */
};

struct etcd_model {
    struct model_revision *revisions; /* by revision, from 1 on */
    size_t revision_capacity;
    struct model_moment *moments;
    size_t moment_count;
    size_t moment_capacity;
    struct buf response;
};

void etcd_model_init(struct etcd_model *model);
void etcd_model_done(struct etcd_model *model);

static inline const struct model_moment *etcd_model_now(const struct etcd_model *model)
{
    return &model->moments[model->moment_count - 1];
}

/* Applies the request of a committed entry, which creates a new moment. Appends the response to
 * `answer`, as api_describe text or as an error text. `request` must live as long as the model. */
void etcd_model_write(struct etcd_model *model, enum api_call call, struct slice request,
                      const struct record *record, struct buf *answer);
/* Appends the response that a read-only request would get at `moment`. */
void etcd_model_read(struct etcd_model *model, size_t moment, enum api_call call,
                     struct slice request, struct buf *answer);

/* Returns the id of the lease that expires first, or 0 if it has not expired at `time_ms`. */
int64_t etcd_model_overdue_lease(const struct etcd_model *model, uint64_t time_ms);
/* Ends a lease in a new moment. Returns how many keys it had. */
size_t etcd_model_end_lease(struct etcd_model *model, int64_t id);

/* Appends the event of a key that a revision has changed. */
void etcd_model_put_event(const struct etcd_model *model, int64_t revision, size_t key,
                          bool with_previous, struct buf *out);

#endif
