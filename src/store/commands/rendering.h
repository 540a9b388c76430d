/*
 * Turns the store's replies to a request into the value that the client gets. A call returns this
 * value directly. Each older command has a function in its row that builds the value from the
 * replies to its operations.
 */
#ifndef STORE_COMMANDS_RENDERING_H
#define STORE_COMMANDS_RENDERING_H

#include "base/limits.h"
#include "store/commands/translation.h"
#include "store/encoding/reply_value.h"

struct continuation;
struct loan;
struct loans;
struct value_sink;

/* The replies to the commands of a batch, in order. */
struct store_replies {
    struct reader reader;      /* reads the replies in the data of a batch's reply */
    const struct reply *alone; /* the reply to a command that was sent without a batch; else NULL */
    struct continuation *continuation; /* has all replies, if it is not NULL */
    /* continuation_next, as a pointer, because the client library cannot execute commands */
    struct reply (*next)(struct continuation *continuation, const struct value_sink *sink);
};

/* Takes the next reply. After the last one it returns replies with the status KV_ERR_MALFORMED. */
struct reply store_replies_next(struct store_replies *replies);

/* Receives the values of a reply in order. Each protocol has its own sink, which encodes them. */
struct value_sink {
    void (*put)(const struct value_sink *sink, const struct reply_value *value);
    /* Puts the string of a loan. Returns false if it is too large. If NULL, every loan is too
     * large. */
    bool (*put_loan)(const struct value_sink *sink, const struct loan *loan);
    /* Puts encoded values, which may be one chunk of a large reply. Only continuations need it. */
    void (*put_values)(const struct value_sink *sink, struct slice values);
};

enum { OUTLET_CHUNK_SIZE = LIMIT(64 * 1024, 1024) };

/* Sends a reply while it is being rendered. */
struct reply_outlet {
    /* Sends and clears the writer's buffer. Returns false if the client is gone. */
    bool (*flush)(struct reply_outlet *outlet);
    int status; /* not 0: a reply has failed after a part of it was sent */
};

/* What a few commands need besides the store's replies. */
struct rendering_context {
    uint64_t now_ms;       /* cluster time, for TTL */
    const struct map *map; /* this server's keys, to end the page of a SCAN; NULL: not available */
    struct slice notes;    /* what `translate` has noted */
    /* In a store's reply, a large string is only a reference: a loan (store/large_values/loans.h).
     * If `gaps` is set, the output omits the string's bytes, and `gaps` gets a struct reply_gap, so
     * that the connection can stream them later. Otherwise they are copied from `loans`. */
    struct buf *gaps;
    struct loans *loans;
    struct reply_outlet *outlet; /* NULL: the whole reply stays in the writer's buffer */
};

/* A reply that is being written. */
struct rendering {
    const struct reply_form *form;
    struct store_replies *replies;
    const struct rendering_context *context;
    const struct value_sink *sink;
    bool is_redis_8; /* as in struct resp_writer */

    uint32_t taken;    /* number of store replies that were read so far */
    int status;        /* the first status that the command does not accept, or 0. If set, the whole
                          reply becomes an error, and earlier values are dropped. */
    const char *error; /* the error's text, if the usual one for `status` does not fit */
};

/* ---- for the functions in the rows ---- */

/* Statuses other than 0 for which a command still returns a value, not an error. */
enum accepted {
    ACCEPT_NOT_FOUND = 1 << 0,
    ACCEPT_CONDITION = 1 << 1,
    ACCEPT_WRONG_TYPE = 1 << 2,
};

/* Returns the next store reply. If its status is neither 0 nor in `accepted`, the rendering has
 * failed. */
struct reply rendering_next(struct rendering *rendering, unsigned accepted);

/* Reads the store's reply to a STAT. Returns false if the key does not exist or the rendering has
 * failed. */
bool rendering_next_stat(struct rendering *rendering, struct reply *ret_reply,
                         struct key_stat *ret_stat);

/* Each of these puts one value. rendering_many only begins one: `count` values must follow, or as
 * many pairs of a key and a value for a VALUE_MAP. */
void rendering_null(const struct rendering *rendering);
void rendering_ok(const struct rendering *rendering);
void rendering_status(const struct rendering *rendering, const char *word);
void rendering_integer(const struct rendering *rendering, int64_t integer);
void rendering_bytes(const struct rendering *rendering, struct slice bytes);
void rendering_many(const struct rendering *rendering, enum reply_value_kind kind, uint64_t count);

/* Puts the string that the reply has as its data, or as a loan. */
void rendering_string(struct rendering *rendering, const struct reply *reply);

/* Puts the string of an encoded loan. */
void rendering_loan(struct rendering *rendering, struct slice encoded);

/* As rendering_string, or null for a status other than 0. */
void rendering_data(struct rendering *rendering, const struct reply *reply);

/* Render functions that several commands share. */
void render_ok(struct rendering *rendering);
void render_count(struct rendering *rendering); /* the count; 0 if there is no such key */
void render_done(struct rendering *rendering);  /* 1 if the command changed something, else 0 */
void render_value(struct rendering *rendering); /* the data, or null */
void render_bytes(struct rendering *rendering); /* the data, or an empty string */
void render_call(struct rendering *rendering);  /* what a call has returned: a single value */

#endif
