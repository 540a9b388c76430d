/* The arguments of XREAD and XREADGROUP, and what they ask of each stream. */
#ifndef TYPES_STREAM_READ_REQUEST_H
#define TYPES_STREAM_READ_REQUEST_H

#include "store/commands/store.h"
#include "types/stream/stream_groups.h"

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

/* ---- one stream ---- */

/* What XREAD or XREADGROUP asks of one stream, and whether the stream has any of that. */

struct wanted {
    struct slice key;
    struct stream stream;
    struct stream_group group;
    bool is_new; /* ">": what the group has not delivered yet */
    struct stream_id after;
};

/* Reads the id after which the opened stream is read. Returns false after an error. */
bool wanted_parse_after(struct store *store, struct slice id, bool is_group, struct wanted *wanted);

/* Reads the next key and id, and opens the stream. Returns false after an error. */
bool wanted_next(struct store *store, struct read_request *request, struct wanted *ret_wanted);

/* Whether XREADGROUP asks for the consumer's pending entries. */
bool wanted_is_history(const struct read_request *request, const struct wanted *wanted);

/* As idle_ms_until. */
uint64_t wanted_ms_until_claim(const struct read_request *request, const struct wanted *wanted);

/* Whether there is something to return. A consumer's history is returned even if it is empty. */
bool wanted_has_entries(const struct read_request *request, const struct wanted *wanted);

/* Whether XREADGROUP writes the consumer even if it finds nothing. */
bool wanted_sees_consumer(const struct store *store, const struct read_request *request,
                          const struct wanted *wanted);

/* Whether it first needs idle_index_update. */
bool wanted_updates_index(const struct store *store, const struct read_request *request,
                          const struct wanted *wanted);

#endif
