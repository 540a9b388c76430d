/* The open cursors of a server: the rows that FT.AGGREGATE has computed but not yet returned. */
#ifndef STATE_SEARCH_AGGREGATE_CURSORS_H
#define STATE_SEARCH_AGGREGATE_CURSORS_H

#include "base/bytes.h"

struct cursors;

/* `seed` keeps the ids apart from those of other servers and earlier processes. */
struct cursors *cursors_new(uint64_t seed);
void cursors_free(struct cursors *cursors);

/* Sets the time and the memory limit of all cursors, and closes the idle ones. It is not called
 * between search_begin and search_end. */
void cursors_step(struct cursors *cursors, uint64_t now_ms, uint64_t memory_max);

uint64_t cursors_memory(const struct cursors *cursors);

/* Counts the cursors of one index, or of all if the name is empty. */
size_t cursors_count(const struct cursors *cursors, struct slice index_name);

#endif
