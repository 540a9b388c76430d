/* FT.PROFILE's account of a search. Commands cannot read a clock, so all times are estimates from
 * the work that also counts against TIMEOUT. */
#ifndef SEARCH_STATE_EXECUTION_PROFILE_H
#define SEARCH_STATE_EXECUTION_PROFILE_H

#include "search/state/execution/search.h"

/* Call it after search_begin. With `is_limited`, the terms of a pattern are only counted. */
void profile_begin(struct search *search, bool is_limited);

void profile_put(struct search *search);

/* ---- for this directory: they do nothing without a profile ---- */

struct plan;

enum profile_stage { STAGE_MATCH, STAGE_SCORE, STAGE_SORT, PROFILE_STAGES };

/* Adds the work since `work_before`, which is a value of store->work.spent. */
void profile_note_stage(struct search *search, enum profile_stage stage, uint64_t work_before,
                        uint64_t count);

/* Describes a plan after its matches were found, since it cannot be read after a thaw. */
void profile_note_plan(struct search *search, const struct plan *plan, uint64_t work_before);

#endif
