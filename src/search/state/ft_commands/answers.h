/* What FT.SEARCH, FT.AGGREGATE and FT.HYBRID do between search_begin and search_done, which
 * FT.PROFILE does too. */
#ifndef SEARCH_STATE_FT_COMMANDS_ANSWERS_H
#define SEARCH_STATE_FT_COMMANDS_ANSWERS_H

#include "search/state/merge/search_parts.h"
#include "search/state/merge/steps.h"

void answer_aggregate(struct search *search, struct reader *arguments);
void answer_hybrid(struct search *search, struct reader *arguments);

static inline void search_execute(struct store *store, struct reader *arguments,
                                  struct reply *reply, search_answer *answer)
{
    if (store->map.shard.is_set || search_step_of(store->random) != SEARCH_WHOLE) {
        search_execute_step(store, arguments, reply, answer);
    } else {
        search_execute_here(store, arguments, reply, answer);
    }
}

#endif
