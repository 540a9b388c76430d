/*
 * A script request goes to the leader in place of a command of the store. For a single script it is
 *
 *     SCRIPT_REQUEST u8 │ version u8 │ flags u8 │ database u8 │ keys u32
 *     │ [SCRIPT_HAS_USER: name (size u32, bytes)]
 *     │ text (size u32, bytes) │ keys and arguments (each size u32, bytes)
 *
 * and for a MULTI that contains scripts (scripts/state/script.h)
 *
 *     SCRIPT_TRANSACTION u8 │ commands and script requests, encoded as in a batch
 *
 * With SCRIPT_IS_FUNCTION the text is the name of a function that FCALL runs.
 *
 * The requests of a pipeline are SCRIPT_PIPELINE u8 and then the same. A request with several
 * commands is one SCRIPT_TRANSACTION there. The leader runs only the first ones if all would take
 * too long.
 *
 * With SCRIPT_SHARES_TEXT, a script in a pipeline or transaction has offset u32 │ size u32 in place
 * of its text, which is at that offset in the enclosing request. Job queues pipeline dozens of
 * calls of one script that has tens of kilobytes.
 *
 * SCRIPT_KILL u8 │ u8, 1 for a function, else 0: kills the running script or function. The reply is
 * immediate, and nothing is logged.
 *
 * SCRIPT_UPLOADED u8 │ reference: a large request is in this upload
 * (store/large_values/uploads.h).
 */
#ifndef WIRE_PEER_FRAMES_SCRIPT_REQUEST_H
#define WIRE_PEER_FRAMES_SCRIPT_REQUEST_H

#include "base/bytes.h"
#include "base/pause.h"
#include "store/values/map.h"

enum {
    SCRIPT_UPLOADED = 251,
    SCRIPT_KILL = 252,
    SCRIPT_PIPELINE = 253,
    SCRIPT_TRANSACTION = 254, /* first byte of a request; no operation of the store has one of
                                 these numbers */
    SCRIPT_REQUEST = 255,
    SCRIPT_TEXT_MAX = 2 * 1024 * 1024, /* bytes */
};

enum script_flag {
    SCRIPT_READ_ONLY = 1 << 0,
    SCRIPT_HAS_USER = 1 << 1, /* The script may do only what this user may do. */
    SCRIPT_IS_FUNCTION = 1 << 2,
    SCRIPT_SHARES_TEXT = 1 << 3,
    SCRIPT_REPORTS_READS = 1 << 4, /* scripts/state/script_reads.h */
};

/* The user and the options with which a script runs. */
struct script_caller {
    bool read_only;
    bool calls_function; /* The text is the name of a function. */
    bool reports_reads;  /* The client caches the reply. */
    uint8_t database;    /* the one that the client has selected */
    struct slice user;   /* empty: unrestricted */
};

/* A single script. */
struct script_request {
    uint8_t version; /* version of RESP for the reply */
    struct script_caller caller;
    uint32_t key_count;
    bool shares_text; /* `text` is a reference. */
    struct slice text;
    struct slice strings; /* keys, then arguments, each with its size */
};

void script_request_encode(const struct script_request *request, struct buf *out);
/* Returns 0 or KV_ERR_MALFORMED. */
int script_request_decode(struct slice bytes, struct script_request *ret_request);

static inline bool script_is_request(struct slice bytes)
{
    return bytes.size > 0 && bytes.data[0] >= SCRIPT_UPLOADED;
}

/* Returns what identifies a single script if it crashes the server. */
static inline struct raw_request script_words(const struct slice *request)
{
    return (struct raw_request){.name = "a script", .at = request, .count = 1};
}

/* Whether the request is a pipeline or a transaction. */
static inline bool script_has_parts(struct slice request)
{
    return request.data[0] == SCRIPT_PIPELINE || request.data[0] == SCRIPT_TRANSACTION;
}

/* Reads the requests of a pipeline, or the commands and scripts of a transaction, each sized. */
static inline struct reader script_outer_parts(struct slice request)
{
    return reader_of(slice_of(request.data + 1, request.size - 1));
}

/* Returns a part with its size in front, which is the content of a batch with one command. */
static inline struct slice script_part_as_batch(struct slice part)
{
    return slice_of(part.data - sizeof(uint32_t), part.size + sizeof(uint32_t));
}

/* Iterates over the commands and scripts in a request, which may itself be a single one. */
struct script_parts {
    struct slice single;
    struct reader outer;
    struct reader inner; /* of a transaction in a pipeline */
};

struct script_parts script_parts_of(struct slice request);
/* Returns false at the end. The request has passed its check. */
bool script_parts_next(struct script_parts *parts, struct slice *ret_part);

/* Returns 0 or KV_ERR_MALFORMED. */
int script_request_check(struct slice request);

/* Appends a single script with another text. Returns the offset of that text in `out`. */
size_t script_put_with_text(struct slice script, struct slice text, struct buf *out);
/* Appends a single script that shares the text at `offset` of the enclosing request. */
void script_put_sharing(struct slice script, size_t offset, size_t text_size, struct buf *out);

/* Memory for script_expand. Set `enclosing`, zero the rest, and free `bytes` at the end. */
struct script_expansion {
    struct slice enclosing;
    struct buf bytes;
    struct slice text; /* `bytes` has a copy of this part of `enclosing`, */
    size_t text_at;    /* at this offset. */
};

/* Returns a checked script of the enclosing request with its text in place. The result is valid
 * until the next call. Consecutive calls of the same script copy its text only once. */
struct slice script_expand(struct script_expansion *expansion, struct slice script);

/* Returns the keys that the client has named for a single script, each sized, and their database.
 * There are none if the script may only read. */
struct slice script_request_keys(struct slice request, uint8_t *ret_database);

/* Returns a slot that the shard does not own, among those of the request's commands and of the
 * declared keys of its scripts; or -1. The request may also be a plain command or batch. */
int script_request_foreign_slot(struct slice request, const struct shard_state *shard);

/* Returns the feature level that a leader needs to decode the request's commands. */
uint32_t script_request_level(struct slice request);

/* Whether the request calls a function. */
bool script_is_function(struct slice request);

/* Appends a request for a script that does nothing. */
void script_encode_empty(struct buf *out);

#endif
