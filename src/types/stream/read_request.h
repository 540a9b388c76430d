/* The arguments of XREAD and XREADGROUP. */
#ifndef TYPES_STREAM_READ_REQUEST_H
#define TYPES_STREAM_READ_REQUEST_H

#include "store/commands/store.h"

struct read_request {
    bool is_group; /* XREADGROUP */
    bool has_group;
    bool needs_no_ack; /* NOACK: entries do not become pending */
    bool claims;       /* CLAIM: pending entries that have been idle for long come first */
    uint64_t min_idle_ms;
    uint64_t now_ms; /* cluster time */
    struct slice group;
    struct slice consumer;
    uint64_t count; /* entries of each stream; 0: all */
    size_t streams;
    const uint8_t *options_end; /* at the word STREAMS */
    struct reader keys;
    struct reader ids; /* one for each key */
};

/* Returns false with an error in store->page. The request points into the arguments. */
bool read_request_parse(struct store *store, struct reader *arguments, bool is_group,
                        struct read_request *ret_request);

/* Changes COUNT, and appends the arguments of the changed request to `out`. */
void read_request_set_count(struct read_request *request, uint64_t count, struct reader arguments,
                            struct buf *out);

#endif
