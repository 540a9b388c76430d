/* The correct behaviour of KV.CONFIG and KV.EVICT, written from their descriptions. */
#ifndef SIM_CACHE_MODEL_CACHE_H
#define SIM_CACHE_MODEL_CACHE_H

#include "sim/model/model.h"

struct model_cache {
    struct slice policy; /* empty: none was set */
};

/* Executes a call, which follows the model's other commands of the entry `index`. Returns its
 * value, and the key that the caller must delete, or an empty one. Returns false for other calls.
 */
bool model_cache_call(struct model_cache *cache, const struct model *model, uint64_t index,
                      const struct command *command, struct slice *ret_value,
                      struct slice *ret_evicted);

#endif
