/* Reads a value of a document as a datum. This is deterministic, because key filters use it. */
#ifndef SEARCH_STATE_AGGREGATE_PROPERTY_H
#define SEARCH_STATE_AGGREGATE_PROPERTY_H

#include "search/state/aggregate/formula.h"
#include "search/state/source.h"

struct property {
    enum { PROPERTY_NOTHING, PROPERTY_KEY, PROPERTY_TEXT, PROPERTY_NUMBER, PROPERTY_JSON } kind;
    struct locator locator;
};

/* The name is "__key", or what locator_init accepts. The property borrows it. */
void property_init(struct property *property, const struct schema *schema, struct slice name);
void property_done(struct property *property);

/* Reads from the open source into the arena of the evaluation. Returns false at a limit. */
bool property_read(const struct property *property, struct source *source, enum source_form form,
                   struct evaluation *evaluation, struct datum *ret_datum);

/* Replaces the bytes with a copy in the arena. Returns false at a limit. */
bool evaluation_keep(struct evaluation *evaluation, struct slice *bytes);

#endif
