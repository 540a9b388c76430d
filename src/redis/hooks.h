/*
 * Each separate concern, such as MONITOR or logins, is a set of hooks into the life cycle of a
 * connection. Each hook may be NULL. hooks.c has the table of all sets, and the connection calls
 * them in that order:
 *
 *     opened ─► before ─► taken ─► may_use_batch ─► before_replies ─► after_replies ─► closed
 *               └── a request ──┘  └───────────────── its batch ─────────────────┘
 */
#ifndef REDIS_HOOKS_H
#define REDIS_HOOKS_H

#include "redis/pipeline_batch.h"

struct account;
struct handler_call;
struct client_connection;
struct front;
struct redis_connection;
struct request;

/* What became of a request. */
enum redis_taken {
    REDIS_NOT_HANDLED, /* The next set looks at it, and after the last one it is executed. */
    REDIS_TAKEN,       /* Its record is filled in, or the writer has its reply. */
    REDIS_REJECTED,    /* It is not executed, and the writer has the error. */
    REDIS_NEXT_BATCH,  /* The batch cannot take it: take it again for the next one. */
};

/* The requests of a batch that are being replied to. */
struct redis_answered {
    struct client_connection *connection;
    struct redis_request *requests;
    size_t count;
    const struct reply *reply;     /* of the store; NULL: it has executed nothing */
    const struct request *request; /* to the store, which is ending; NULL: none */
    uint64_t now_us;
    uint64_t duration_us; /* of the batch, excluding the waits that the client asked for */
};

struct redis_hooks {
    /* Of a later feature's set (struct feature): the set of hooks.c before which it runs. Sets with
     * the same value run in the order of the feature list. */
    const struct redis_hooks *precedes;

    /* ---- the server ---- */
    void (*init)(struct front *front);
    void (*step)(struct front *front); /* once a turn */
    void (*done)(struct front *front);

    /* ---- a connection ---- */
    void (*opened)(struct client_connection *connection);
    void (*reset)(struct client_connection *connection); /* RESET */
    void (*closed)(struct client_connection *connection);
    /* Returns the set's CLIENT LIST flag if it pushes messages to the client, else 0. */
    char (*listens)(const struct redis_connection *redis);
    /* Whether the client may still receive those messages with the permissions of `account`. */
    bool (*may_listen)(const struct redis_connection *redis, const struct account *account);

    /* ---- a request, whose record is redis->request ---- */
    /* Whether `before` and `taken` are also called for the connection's store requests, so that a
     * plain SET normally costs no call. While a batch is being filled, only non-store requests may
     * change the result. */
    bool (*watches)(const struct redis_connection *redis);
    /* The request has passed redis_check. The function may call redis_substitute. */
    enum redis_taken (*before)(struct handler_call *call);
    /* The request was rejected, executed, queued or translated, and is about to enter the batch.
     * `request` is as it was received; the writer has the reply if that is ready. */
    void (*taken)(const struct handler_call *call);
    /* Returns true with the equivalent CONFIG SET if the request is another form of it. */
    bool (*as_config_set)(const struct handler_call *call, struct resp_request *ret_request);

    /* ---- a batch ---- */
    /* Called before the batch's commands are sent, or its reads are replied to. Returns false if it
     * has changed the batch or begun a wait; the batch is then submitted again later. */
    bool (*may_use_batch)(struct client_connection *connection);
    /* Only with shards. Returns true if it has submitted the batch's command, because that concerns
     * other shards, too. */
    bool (*submit)(struct client_connection *connection, const struct request *request,
                   const struct command *command, struct slice bytes);
    /* Keys of the batch may have moved to another shard, and only TRAIT_ALL_KEYS was executed.
     * Answers or relays the requests with such keys. Returns false if this server knows of none. */
    bool (*redirect_batch)(struct client_connection *connection);
    void (*before_replies)(const struct redis_answered *answered);
    /* A request of the batch whose row has USES_USER gets this error reply. */
    void (*failed)(struct client_connection *connection, const struct redis_request *request,
                   struct slice error);
    void (*after_replies)(const struct redis_answered *answered);
};

enum { HOOK_SETS_MAX = 24 };

/* The places for `precedes`: before requests are queued by MULTI, and after the logins. */
extern const struct redis_hooks client_limits_hooks, replicas_hooks;

/* Fills the table with the sets of the Redis front and of all features. NULL ends it. */
void hooks_list(const struct redis_hooks *ret_sets[HOOK_SETS_MAX + 1]);

/* Loops over the sets that have a hook. */
#define EACH_HOOK(front, set, hook)                                                                \
    for (const struct redis_hooks *const *set = (front)->redis->hook_sets; *set != NULL; set++)    \
        if ((*set)->hook != NULL)

#define HOOKS_CALL(front, hook, ...)                                                               \
    EACH_HOOK (front, each, hook) {                                                                \
        (*each)->hook(__VA_ARGS__);                                                                \
    }

/* Writes the `listens` flags of all sets as a string. Returns its length. */
size_t hooks_listened(const struct redis_connection *redis, char ret_letters[HOOK_SETS_MAX]);

/* These return whether all sets agree. */
bool hooks_may_listen(const struct redis_connection *redis, const struct account *account);
bool hooks_may_use_batch(struct client_connection *connection);

/* These return whether any set has done it. */
bool hooks_as_config_set(const struct handler_call *call, struct resp_request *ret_request);
bool hooks_redirect_batch(struct client_connection *connection);

#endif
