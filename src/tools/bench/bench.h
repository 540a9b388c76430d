/* The plan and the result of a run of `kvapp bench`, and the keys and values that it uses. */
#ifndef TOOLS_BENCH_BENCH_H
#define TOOLS_BENCH_BENCH_H

#include "base/histogram.h"
#include "tools/shell/output.h"

/* The operations in the order of bench_operations, which is "put|get|mixed". */
enum bench_operation { BENCH_PUT, BENCH_GET, BENCH_MIXED };

extern const char bench_operations[];

struct bench_plan {
    enum bench_operation operation;
    uint64_t clients;
    uint64_t requests;
    uint64_t key_space;
    uint64_t value_size;
    uint64_t pipeline;
    uint64_t seed;
};

struct bench_result {
    uint64_t nanoseconds;
    struct histogram *latencies; /* of the successful requests, in nanoseconds */
    uint64_t failed;             /* requests without a reply, or with an error */
    uint64_t wrong;              /* requests with a wrong reply */
    int failure;                 /* the error of the first failed request */
    char complaint[160];         /* describes the first wrong reply */
    bool has_log;                /* the leader did not change, so the counters below are valid */
    uint64_t leader;
    uint32_t shards;     /* 0: none. Otherwise the counters are the sums of all leaders. */
    uint64_t log_writes; /* what the leader has written to its log during the run */
    uint64_t log_syncs;
    uint64_t log_entries;
};

/* ---- keys and values ---- */

/*
 * Fills a value so that a later read can check it. It contains the number of the key and the number
 * of the write, each as 16 hexadecimal digits with the lowest digit first, and then letters that
 * depend on the write. The value is cut at `size`: 16 bytes identify the key, and 32 the write.
 */
void bench_value_fill(uint8_t *value, size_t size, uint64_t key_number, uint64_t write_number);

/* Whether bench_value_fill could have produced this value for this key. */
bool bench_value_fits(const uint8_t *value, size_t size, uint64_t key_number);

/* A key is "key-" and 16 hexadecimal digits, without a zero byte. */
enum { BENCH_KEY_SIZE = 20 };
void bench_key_fill(char *key, uint64_t key_number);

#endif
