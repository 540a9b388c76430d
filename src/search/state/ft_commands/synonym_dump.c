/* The entries of a term are adjacent in a list, so the reply needs no sorting. */
#include "search/state/ft_commands/synonym_dump.h"

#include "search/state/definitions/synonyms.h"
#include "store/commands/arguments.h"
#include "store/commands/call.h"

/* Takes the entries of the next term, and returns how many there are. */
static size_t take_term(struct reader *list)
{
    struct synonym first;
    struct synonym other;
    size_t count = synonyms_next(list, &first);
    for (struct reader rest = *list;
         count > 0 && synonyms_next(&rest, &other) && slice_equal(other.term, first.term);
         *list = rest) {
        count++;
    }
    return count;
}

void synonym_dump_put(struct store *store, struct slice list)
{
    size_t term_count = 0;
    for (struct reader rest = reader_of(list); take_term(&rest) > 0;) {
        term_count++;
    }
    (void)reply_put_many(&store->page, VALUE_MAP, term_count);
    for (struct reader rest = reader_of(list); term_count > 0 && !reply_is_too_large(store);
         term_count--) {
        struct reader groups = rest;
        struct synonym synonym;
        const size_t group_count = take_term(&rest);
        for (size_t i = 0; i < group_count && synonyms_next(&groups, &synonym); i++) {
            if (i == 0) {
                reply_put_bytes(&store->page, synonym.term);
                (void)reply_put_many(&store->page, VALUE_ARRAY, group_count);
            }
            reply_put_bytes(&store->page, synonym.group);
        }
    }
}
