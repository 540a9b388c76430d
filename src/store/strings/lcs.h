/*
 * Finds the longest common subsequence of two byte strings: the longest string that remains of both
 * when bytes are removed from each. If there are several, it is the one that LCS of Redis returns.
 */
#ifndef STORE_STRINGS_LCS_H
#define STORE_STRINGS_LCS_H

#include "base/bytes.h"
#include "base/limits.h"

/*
 * The limit of (a.size + 1) * (b.size + 1), for example for two values of 11 KiB. Redis has the
 * same limit by default. A search within it takes 5 to 30 ms and at most 32 MiB. In a batch the
 * cells also count as work (store/executor/work_budget.h).
 */
enum { LCS_CELLS_MAX = LIMIT(128 * 1024 * 1024, 64 * 1024) };

/* The size limit for each string. Each byte needs a word of the table, however short the other
 * string is. */
enum { LCS_SIZE_MAX = LIMIT(4 * 1024 * 1024, 16 * 1024) };

/*
 * Returns the size of the subsequence. Appends its bytes to ret_bytes, unless that is NULL. Appends
 * the ranges where both strings match to ret_matches (lcs_match_encode in
 * store/encoding/command.h), unless that is NULL: the last range first, and only ranges of at least
 * match_size_min bytes. A range ends where one of the strings has a byte that is not in the
 * subsequence. The sizes must be within LCS_CELLS_MAX and LCS_SIZE_MAX.
 */
uint32_t lcs_find(struct slice a, struct slice b, uint32_t match_size_min, struct buf *ret_bytes,
                  struct buf *ret_matches);

#endif
