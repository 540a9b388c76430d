/* Divides a listing or a search into small steps. Its state is query->scan. */
#ifndef CONSOLE_BROWSE_SCAN_H
#define CONSOLE_BROWSE_SCAN_H

#include "console/browse/query.h"
#include "store/values/string_value.h"

enum { SEARCHED_SIZE_MAX = 64 * 1024 }; /* bytes of an element or a stream entry */

/* Call it in each step. The first call compiles `match`, sets the position to `prefix` followed by
 * `from`, and opens the JSON array. Returns false, and fails the query, if `match` is too long. */
bool scan_prepare(struct query *query, struct slice prefix, const char *array);

/* The same for the elements of a collection, whose `order` it also reads. */
bool scan_prepare_elements(struct query *query, enum value_type type);

/* Starts the clock of a step. Call it after seeking the position. */
void scan_begin_step(struct query *query);

/* Counts a visited key or element, and updates scan.has_time. */
void scan_count(struct query *query, bool was_costly);

/* Whether to respond now, because the page is full or a progress report is due. */
bool scan_should_respond(const struct query *query);

/* Matches the first *budget bytes of a text against the pattern, and reduces *budget. */
bool scan_matches(struct query *query, struct string_value text, size_t *budget);

/* Counts an element. `budget` is what remains of its SEARCHED_SIZE_MAX bytes. Only searches have a
 * time limit: a plain page is read in one step, so that it shows a consistent state of the
 * collection. */
void scan_count_element(struct query *query, bool is_match, size_t budget);

/* Closes the array of elements. With `has_more`, the position becomes `next`. */
enum route_step scan_finish_elements(struct query *query, bool has_more);

#endif
