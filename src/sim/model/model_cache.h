/* The correct behaviour of KV.CONFIG and KV.EVICT, written from their descriptions. */
#ifndef SIM_MODEL_MODEL_CACHE_H
#define SIM_MODEL_MODEL_CACHE_H

#include "sim/model/model.h"

struct model_cache {
    struct slice policy; /* empty: none was set */
};

/* Executes a call in entry `index`, after the model has executed the entry's earlier commands. Sets
 * *ret_value to the reply, and *ret_evicted to the key that the caller must delete (empty if none).
 * Returns false unless the call is KV.EVICT or KV.CONFIG, whose arguments must be valid. */
bool model_cache_call(struct model_cache *cache, const struct model *model, uint64_t index,
                      const struct command *command, struct slice *ret_value,
                      struct slice *ret_evicted);

#endif
