/* Reviews a server's options, for a start, a reload and `kvapp config check`. config/review.h says
 * which findings stop which of them. */
#ifndef SERVER_PROCESS_SERVER_REVIEW_H
#define SERVER_PROCESS_SERVER_REVIEW_H

#include "config/review.h"

/* Adds the findings about the options, the password and this process's environment. */
void server_review(const struct options *options, struct findings *findings);

/* Reviews the options that a running server is asked to use. The doubts that it has `tolerated` so
 * far must not block other changes. Returns 0, or KV_ERR_INVALID with a message. Always sets
 * *ret_findings, which the caller releases. */
int server_review_change(const struct options *wanted, const struct findings *tolerated,
                         char *error, size_t error_size, struct findings *ret_findings);

/* Whether a server has run in the data directory of the options. */
bool server_has_data(const struct options *options);

#endif
