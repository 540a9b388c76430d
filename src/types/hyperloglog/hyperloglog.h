/*
 * HyperLogLog: counts distinct elements with an error of about 0.8 %, in at most 12 KiB. An
 * element's hash chooses one of 16,384 registers, which keeps the highest rank that it has seen:
 * one more than the number of trailing zeros in the rest of the hash. The estimate is Ertl's ("New
 * cardinality estimation algorithms for HyperLogLog sketches", 2017).
 *
 * The counter is a string with the bytes that Redis stores:
 *
 *     "HYLL" │ encoding u8 │ 3 zeros │ cached count: 7 bytes │ 0x80 if it is outdated │ registers
 *
 *     0, dense: 6 bits for each register, the lowest bits of a byte first
 *     1, sparse: runs of equal registers
 *         00nnnnnn           n + 1 registers are 0
 *         01nnnnnn nnnnnnnn  the same
 *         1rrrrrnn           n + 1 registers are r + 1
 */
#ifndef TYPES_HYPERLOGLOG_HYPERLOGLOG_H
#define TYPES_HYPERLOGLOG_HYPERLOGLOG_H

#include "base/bytes.h"
#include "base/limits.h"

enum {
    HYPERLOGLOG_INDEX_BITS = LIMIT(14, 12), /* A dense counter must fit VALUE_SIZE_MAX. */
    HYPERLOGLOG_REGISTERS = 1 << HYPERLOGLOG_INDEX_BITS,
    HYPERLOGLOG_SPARSE_SIZE_MAX = LIMIT(3000, 100), /* a larger one becomes dense */
};

enum hyperloglog_change {
    HYPERLOGLOG_SAME,
    HYPERLOGLOG_CHANGED,
    HYPERLOGLOG_DAMAGED, /* the runs do not cover the registers; nothing has changed */
};

/* Whether a string has a counter's header, and the right size if it is dense. */
bool hyperloglog_is_valid(struct slice value);
bool hyperloglog_is_dense(struct slice value);

/* Appends a counter without elements to an empty buffer. */
void hyperloglog_init(struct buf *value);

/* Adds an element. Returns whether the estimate may have changed. */
enum hyperloglog_change hyperloglog_add(struct buf *value, struct slice element);

/* Whether adding the element would leave a dense counter as it is. */
bool hyperloglog_dense_covers(struct slice value, struct slice element);

/* Makes a counter of either encoding a dense one with these registers. */
void hyperloglog_set_dense(struct buf *value, const uint8_t *registers);

/* Returns false if the runs do not cover the registers. */
bool hyperloglog_make_dense(struct buf *value);

/* Raises each register of the counter to at least its value in `registers`. */
enum hyperloglog_change hyperloglog_raise(struct buf *value, const uint8_t *registers);

/* Raises the given registers to those of a counter. Returns false if its runs do not cover them. */
bool hyperloglog_merge(struct slice value, uint8_t *registers);

/* Returns the count that the counter has cached. Returns false if that is outdated. */
bool hyperloglog_cached(struct slice value, uint64_t *ret_count);
void hyperloglog_forget_cached(struct buf *value);

uint64_t hyperloglog_estimate(const uint8_t *registers);

/* Returns the estimate of one counter. Ignores the cached count.
 * Returns false if the runs do not cover the registers. */
bool hyperloglog_count(struct slice value, uint64_t *ret_count);

#endif
