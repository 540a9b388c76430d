/*
 * Writes the responses of the key browser. Keys and values are arbitrary bytes, which JSON cannot
 * hold, so their strings are percent-encoded. A response is plain ASCII without markup characters.
 */
#ifndef CONSOLE_BROWSE_REPLY_H
#define CONSOLE_BROWSE_REPLY_H

#include "console/browse/query.h"
#include "store/values/string_value.h"

/* Replaces the response by an error. Returns ROUTE_DONE. */
enum route_step reply_fail(struct query *query, int status, const char *sentence);

/* Fails the query because the user may not run this command, and records the refusal. */
enum route_step reply_lacks(struct query *query, const char *command);

/* Checks a permission of the user. If it is missing, fails the query and records the refusal. */
bool reply_needs(struct query *query, const char *command, struct slice key);

/* Reads an optional number. Returns false, and fails the query, if the parameter is malformed. */
bool reply_needs_number(struct query *query, enum parameter parameter, uint64_t absent,
                        uint64_t *ret_number);

/* Reads the optional `order`. Returns false, and fails the query, if it is not asc or desc. */
bool reply_needs_order(struct query *query, bool is_backward_by_default, bool *ret_is_backward);

/* Whether a page with `count` items has room for another one. */
bool reply_has_room(const struct query *query, size_t count);

/* Appends the remaining time and the expiry time, unless `expires_ms` is 0. */
void reply_put_expiry(struct query *query, uint64_t expires_ms);

void reply_put_escaped(struct buf *out, const char *name, struct slice bytes);

/* The same for an element of the current array. */
void reply_put_element(struct buf *out, struct slice bytes);

/* Appends the member {"size": ..., "bytes": ...} with the first bytes of a value. */
void reply_put_preview(struct buf *out, const char *name, struct string_value value);

/* The same for a name, which is complete if it is short enough to be a parameter. */
void reply_put_name(struct buf *out, const char *name, struct slice bytes);

/* Appends "value" with the bytes from the offset in `from` on, and "next" if more follow. "before"
 * has the preceding bytes that may belong to the same UTF-8 character. */
void reply_put_range(struct query *query, struct string_value value);

/* Appends "next": the parameter `from` of the following page. */
void reply_put_next(struct buf *out, uint64_t from);

#endif
