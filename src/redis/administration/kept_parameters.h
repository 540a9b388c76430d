/*
 * Redis parameters that have no equivalent kvapp option. Applications, test suites and tools set
 * them, so a server remembers their values until it restarts. Most have no effect, except for
 * these:
 *
 *     client-output-buffer-limit         pubsub.c, client_limits.c, redis/replicas/replica.c
 *     maxmemory-clients                  client_limits.c
 *     latency-tracking                   whether INFO latencystats and LATENCY HISTOGRAM show any
 *     latency-tracking-info-percentiles  what INFO latencystats shows
 *     acllog-max-len                     how many entries ACL LOG has
 *     proto-max-bulk-len                 the size of an argument in a request
 *     repl-timeout, repl-backlog-ttl     redis/replicas/replica.c, redis/replicas/stream.c
 */
#ifndef REDIS_ADMINISTRATION_KEPT_PARAMETERS_H
#define REDIS_ADMINISTRATION_KEPT_PARAMETERS_H

#include "base/bytes.h"

struct front;

enum {
    KEPT_MAX = 96,        /* parameters */
    KEPT_SIZE_MAX = 1024, /* bytes of a value, with a zero */
    KEPT_PROBLEM_SIZE = 512,
    PERCENTILES_MAX = 16,
};

/* How many bytes a client may leave unread; 0: any number. */
struct output_limit {
    uint64_t hard;
    uint64_t soft; /* for longer than soft_s seconds */
    uint64_t soft_s;
};

/* Whether a client's unread output exceeds the limit. `since_ms` is per-client state, initially
 * 0. */
bool output_limit_is_broken(const struct output_limit *limit, size_t unread, uint64_t now_ms,
                            uint64_t *since_ms);

struct kept_parameters {
    char *values[KEPT_MAX]; /* NULL: the initial one */
    struct output_limit normal;
    struct output_limit replica;
    struct output_limit pubsub;
    int64_t clients_memory; /* bytes; negative: percent of maxmemory; 0: no limit */
    size_t bulk_max;        /* bytes of an argument */
    bool tracks_latency;
    uint32_t percentiles[PERCENTILES_MAX]; /* in thousandths: 999 is 99.9 % */
    size_t percentile_count;
};

void kept_init(struct front *front);
void kept_done(struct kept_parameters *kept);

/* Returns the limit on the total size of all client buffers; 0: no limit. */
uint64_t kept_clients_memory(const struct kept_parameters *kept, uint64_t memory_max);

/* Returns the index of the parameter with this name, or KEPT_MAX. */
size_t kept_find(struct slice name);

/* Returns the name of the parameter at this index, or NULL after the last one. */
const char *kept_name(size_t place);
/* Returns the name that the parameter had in older versions of Redis, or NULL. */
const char *kept_old_name(size_t place);
const char *kept_value(const struct kept_parameters *kept, size_t place);
/* Returns the value of a parameter that is a number. */
uint64_t kept_number(const struct kept_parameters *kept, const char *name);

/* Checks a new value, and writes it as CONFIG GET shows it. If it is invalid, returns false with a
 * sentence in `ret_problem`. */
bool kept_check(const struct front *front, size_t place, struct slice value,
                char ret_value[KEPT_SIZE_MAX], char ret_problem[KEPT_PROBLEM_SIZE]);

/* Sets a value that kept_check has written. */
void kept_set(struct front *front, size_t place, const char *value);

#endif
