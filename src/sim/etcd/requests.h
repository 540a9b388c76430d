/* Random requests of etcd's API. All are well-formed, but many name a revision, a key or a lease
 * that is not there. */
#ifndef SIM_ETCD_REQUESTS_H
#define SIM_ETCD_REQUESTS_H

#include "sim/etcd/model.h"
#include "sim/run.h"

struct etcd_request {
    enum api_call call;
    struct buf bytes;
    bool has_writes; /* If false, the request is served without a log entry. */
    bool is_serializable;
};

/* Fills an empty request. The model is used only to choose plausible numbers. */
void etcd_request_draw(struct simulation *simulation, const struct etcd_model *model,
                       struct etcd_request *request);

/* Appends the fields API_KEY and API_RANGE_END. */
void etcd_request_draw_keys(struct simulation *simulation, struct buf *out);
/* Returns a revision: often a recent one or the compacted one, sometimes one in the future. */
int64_t etcd_request_draw_revision(struct simulation *simulation, const struct etcd_model *model);

#endif
