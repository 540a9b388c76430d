/* Executes one step of a search across shards: search/state/merge/search_parts.h. */
#ifndef SEARCH_STATE_MERGE_STEPS_H
#define SEARCH_STATE_MERGE_STEPS_H

#include "search/state/execution/search.h"

/* Takes the arguments after the index's name, and puts the reply. */
typedef void search_answer(struct search *search, struct reader *arguments);

/* Executes the step that the call names. `answer` finds `search->part` or `search->merge` set.
 * Fails a client's own command, unless this shard has all slots. */
void search_execute_step(struct store *store, struct reader *arguments, struct reply *reply,
                         search_answer *answer);

/* Executes the command on the documents of this store alone. */
static inline void search_execute_here(struct store *store, struct reader *arguments,
                                       struct reply *reply, search_answer *answer)
{
    struct search search;
    if (search_begin(&search, store, reader_sized(arguments), reply)) {
        answer(&search, arguments);
    }
    search_done(&search);
}

#endif
