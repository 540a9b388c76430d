/* Compares JSON texts for `migrate --verify`. The order of members is ignored, because Redis
 * changes it when it deletes one. */
#ifndef TYPES_JSON_COMPARISON_H
#define TYPES_JSON_COMPARISON_H

#include "base/bytes.h"

/* Hashes the content, with every bit of its numbers. A number with more digits than a double needs
 * differs from the nearest double, because Valkey keeps those digits. */
uint64_t document_fingerprint(struct slice text);

/* Whether the text has such a number, other than a 64-bit integer, so that kvapp rounds it. */
bool document_loses_digits(struct slice text);

#endif
