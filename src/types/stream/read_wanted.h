/* What XREAD or XREADGROUP asks of one stream, and whether the stream has any of that. */
#ifndef TYPES_STREAM_READ_WANTED_H
#define TYPES_STREAM_READ_WANTED_H

#include "types/stream/read_request.h"
#include "types/stream/stream_groups.h"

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
