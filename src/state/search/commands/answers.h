/* What FT.SEARCH, FT.AGGREGATE and FT.HYBRID do between search_begin and search_done, which
 * FT.PROFILE does too. */
#ifndef STATE_SEARCH_COMMANDS_ANSWERS_H
#define STATE_SEARCH_COMMANDS_ANSWERS_H

#include "state/search/execution/search.h"

/* Takes the arguments after the index's name, and puts the reply. */
typedef void search_answer(struct search *search, struct reader *arguments);

void answer_search(struct search *search, struct reader *arguments);
void answer_aggregate(struct search *search, struct reader *arguments);
void answer_hybrid(struct search *search, struct reader *arguments);

static inline void search_execute(struct store *store, struct reader *arguments,
                                  struct reply *reply, search_answer *answer)
{
    struct search search;
    if (search_begin(&search, store, reader_sized(arguments), reply)) {
        answer(&search, arguments);
    }
    search_done(&search);
}

#endif
