/*
 * A pipeline batch: requests of one connection that are executed together, as one command of the
 * store. Each request has one record, which says where its bytes are:
 *
 *     requests   MGET a b        │ PING        │ SET c 1     struct redis_request
 *     bytes      "MGET a b"      │ "PING" PONG │ "SET c 1"   as received, and ready replies
 *     commands   GET a │ GET b   │             │ PUT c 1     encoded as in a command batch
 *
 * The record of EXEC is followed by those of the requests that were queued for it.
 *
 * A long script that follows other commands has an empty text in `commands`. However often the
 * script is called, its text is stored once in `texts`, and once in the request for the leader.
 */
#ifndef REDIS_PIPELINE_BATCH_H
#define REDIS_PIPELINE_BATCH_H

#include "base/limits.h"
#include "redis/state/translate.h"

enum {
    /* A batch takes no more requests beyond these limits. A single request may be larger. */
    PIPELINE_BATCH_COMMANDS_MAX = LIMIT(8192, 24),
    /* The limit for a batch that the leader runs like a script, which blocks other writes. */
    PIPELINE_BATCH_FORK_COMMANDS_MAX = LIMIT(1024, 24),
    /* Applies to the commands, and to the requests with their replies. */
    PIPELINE_BATCH_BYTES_MAX = LIMIT(256 * 1024, 2048),
};

/* Where the reply to a request comes from. */
enum reply_kind {
    REPLY_READY,  /* It is in the batch. */
    REPLY_LOCAL,  /* The connection executes the request when the replies before it are written. */
    REPLY_STORE,  /* The store's replies, rendered as `form` says. The batch has its notes. */
    REPLY_WATCH,  /* OK, after the connection has noted the revisions that the store has read */
    REPLY_SCRIPT, /* The store's reply is already in Redis's protocol. */
    REPLY_EXEC,   /* The replies to the queued requests, if the first form.number commands hold */
};

/* What the commands of a request mean for their batch. */
enum batch_trait {
    TRAIT_WRITES = 1 << 0,
    TRAIT_ON_FORK = 1 << 1, /* The leader runs it on a fork: a script, or some transactions. */
    /* Several commands, of which one writes. The store must not stop between them, as it may in a
     * command batch. So they share a batch only if the leader runs it like a script. */
    TRAIT_ATOMIC = 1 << 2,
    TRAIT_NO_FORK = 1 << 3, /* The leader cannot run them like a script. */
    /* The reply waits until this server has applied the commands: struct request. */
    TRAIT_APPLIED_HERE = 1 << 4,
    TRAIT_MESSAGE = 1 << 5, /* A PUBLISH, which is executed when the batch's replies are written. */
    /* A script whose messages would overtake those of the batch, so it begins the next one. */
    TRAIT_OVERTAKES = 1 << 6,
    TRAIT_UPLOADS = 1 << 7, /* The commands refer to uploads, so they need their own batch. */
    /* A request is for another shard, so the whole batch is passed on as text: relaying.h. */
    TRAIT_RELAYED = 1 << 8,
    /* A flush, or a transaction with a command such as KEYS, alone in its batch. The store executes
     * it even after a split that this server has not applied yet, so it may have covered only one
     * shard. */
    TRAIT_ALL_KEYS = 1 << 9,
    TRAITS_OF_FORK = TRAIT_ON_FORK | TRAIT_ATOMIC,
};

struct redis_request {
    /* form.row is NULL if the command is unknown. form.count is the number of the request's
     * commands, which for EXEC includes the queued ones. */
    struct reply_form form;
    uint32_t at;            /* the offset of the received request in the batch's bytes */
    uint32_t text_size;     /* the size of the received request */
    uint32_t reply_size;    /* the size of the reply or the notes, which follow the request */
    uint32_t commands_size; /* bytes of its commands */
    uint32_t queued_count;  /* EXEC: the records that belong to it */
    uint16_t traits;        /* enum batch_trait */
    uint8_t kind;           /* enum reply_kind */
    uint8_t version;        /* of the protocol that the connection spoke when the request came */
    uint8_t database;
    uint8_t text_number;  /* of its script in the batch's texts, from 1; 0: none */
    bool is_silent : 1;   /* CLIENT REPLY OFF or SKIP */
    bool is_rejected : 1; /* The request is not executed, and the reply says why. */
    /* The reply is QUEUED, and another record stands for the request; or its EXEC has failed. */
    bool is_uncounted : 1;
    bool is_tracked : 1; /* The client caches what the request reads. */
    bool is_relayed : 1; /* It is not translated, and counts as one command without bytes. */
    uint16_t scope;      /* where it must run: shards/proxy/scope.h; 0: not known */
};

/* What the store gets: the commands of all requests that have no reply yet, or of the first one. */
struct batch_command {
    struct slice bytes;
    size_t end;     /* the first request that it does not cover */
    uint32_t count; /* of commands in it */
    uint16_t traits;
    bool is_list;   /* The reply has the format of a command batch, even for one command. */
    bool is_shared; /* It has several requests, and the store may execute only the first ones. */
};

struct pipeline_batch {
    struct buf requests;
    struct buf bytes;
    /* Use pipeline_batch_out. Space is reserved before the first command for the header that
     * combines all of them into one command. */
    struct buf commands;
    struct buf texts;       /* of scripts: each digest and text, both sized */
    struct buf nested;      /* the command, if it is not a part of `commands` */
    size_t answered;        /* requests that have their replies, */
    size_t answered_size;   /* and the bytes of their commands */
    uint32_t command_count; /* of the other requests */
    uint32_t store_count;   /* those of the other requests that have commands */
    uint16_t traits;        /* of the other requests */
    bool is_complete;       /* It takes no more requests, since later ones depend on its replies. */
    bool is_blocking;       /* It has only copies of one blocking request: blocking_batch.h. */
    bool has_old_rights;    /* The user has changed since the requests were checked. */
};

static inline struct redis_request *pipeline_batch_requests(const struct pipeline_batch *batch)
{
    return (struct redis_request *)batch->requests.data;
}

static inline size_t pipeline_batch_count(const struct pipeline_batch *batch)
{
    return batch->requests.size / sizeof(struct redis_request);
}

static inline bool pipeline_batch_is_empty(const struct pipeline_batch *batch)
{
    return batch->requests.size == 0;
}

/* Returns the bytes of all commands. */
static inline size_t pipeline_batch_commands_size(const struct pipeline_batch *batch)
{
    return batch->commands.size == 0 ? 0 : batch->commands.size - BATCH_HEADER_MAX;
}

/* Returns the reply to a request, or its notes. */
static inline struct slice pipeline_batch_reply(const struct pipeline_batch *batch,
                                                const struct redis_request *request)
{
    return slice_of(batch->bytes.data + request->at + request->text_size, request->reply_size);
}

/* Returns the arguments of a request that was not rejected. They are valid until the batch or the
 * decoder changes. The caller frees the decoder, which may serve several requests. */
struct resp_request pipeline_batch_arguments(const struct pipeline_batch *batch,
                                             const struct redis_request *request,
                                             struct resp_decoder *decoder);

/* Returns the buffer to which the commands of the next request are appended. */
static inline struct buf *pipeline_batch_out(struct pipeline_batch *batch)
{
    if (batch->commands.size == 0) {
        (void)buf_extend(&batch->commands, BATCH_HEADER_MAX);
    }
    return &batch->commands;
}

/* Adds a request whose commands have been appended. */
void pipeline_batch_add(struct pipeline_batch *batch, const struct redis_request *request,
                        struct slice text, struct slice reply);

/* Keeps the text of a script that the next request calls, unless the batch has it already. Returns
 * the request's text_number; 0: the script must have its own text. */
uint8_t pipeline_batch_share_text(struct pipeline_batch *batch, struct slice digest,
                                  struct slice text);

/* Moves the commands from another batch's buffer to the end of this batch, avoiding a large
 * copy. */
void pipeline_batch_take_commands(struct pipeline_batch *batch, struct buf *commands);

/* Moves the queued requests to the end of `to`. The last request in `to` must be their EXEC, whose
 * count already includes their commands. */
void pipeline_batch_move(struct pipeline_batch *to, struct pipeline_batch *queued);

/* Sets the reply to a request that has none yet. Call pipeline_batch_tidy after the last such
 * call. */
void pipeline_batch_answer(struct pipeline_batch *batch, size_t index, struct slice reply);
/* Removes the bytes of all commands, because other servers execute the requests. */
void pipeline_batch_drop_commands(struct pipeline_batch *batch);
/* Removes the commands of the requests that pipeline_batch_answer has answered. */
void pipeline_batch_tidy(struct pipeline_batch *batch);

/* Builds the command for the store. At least one request must have commands. `may_retry`: the
 * command may be sent again after evictions. */
struct batch_command pipeline_batch_command(struct pipeline_batch *batch, bool is_first_alone,
                                            bool may_retry);

/* Marks the requests before index `end` as replied to. Clears the batch if no request remains. */
void pipeline_batch_advance(struct pipeline_batch *batch, size_t end);

/* Returns the bytes that the batch has allocated. */
size_t pipeline_batch_memory(const struct pipeline_batch *batch);
/* Frees its empty buffers. */
void pipeline_batch_shrink(struct pipeline_batch *batch);

void pipeline_batch_clear(struct pipeline_batch *batch);
void pipeline_batch_done(struct pipeline_batch *batch);

/* Clears a buffer, and frees its memory if it is large. */
void redis_clear_buffer(struct buf *buf);

#endif
