/* Compares JSON texts for `migrate --verify`. The order of members is ignored, because Redis
 * changes it when it deletes one. */
#ifndef STATE_TYPES_JSON_COMPARISON_H
#define STATE_TYPES_JSON_COMPARISON_H

#include "base/bytes.h"

/* Hashes the content, with every bit of its numbers. */
uint64_t document_fingerprint(struct slice text);

/* Whether the texts differ at most in the last bits of doubles, which Redis's parser may change. */
bool documents_are_close(struct slice first, struct slice second);

#endif
