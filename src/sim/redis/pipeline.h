/*
 * A pipeline: the requests that a Redis client sends together, the log entries that a server
 * creates from them, and their replies.
 *
 *     WATCH k │ SET a │ GET b │ MULTI │ INCRBY c │ DEL d │ EXEC │ ...       as sent
 *               └──── entry ───┘        └─── entry ──────┘                  in the log
 *
 * A server logs requests that arrive together as one entry. It may split them anywhere except
 * inside a transaction after WATCH. Each write can be recognized in the log: by its value, by the
 * number that it adds, or by a second key that only this request names. So the checker finds the
 * first write of an entry, and then the entry must contain exactly the requests of the pipeline
 * from there on.
 *
 * Writes of Redis clients have no session. An acknowledged write must be applied exactly once, and
 * a rejected write must never be applied. A write that gets no reply, or an UNKNOWN error, may be
 * applied at most once.
 */
#ifndef SIM_REDIS_PIPELINE_H
#define SIM_REDIS_PIPELINE_H

#include "sim/clients/workload.h"
#include "sim/redis/replies.h"
#include "store/encoding/command.h"

/* ---- pipeline_scripts.c ---- */

struct redis_scripts {
    uint64_t asked;
    uint64_t refused; /* scripts that were not run, according to their reply */
    uint64_t logged;
    bool has_library;      /* A FUNCTION LOAD was acknowledged. */
    uint64_t series_index; /* the first entry of a script with two entries */
    int64_t series_number; /* the number that this script writes */
    struct buf answered;   /* u64 log indexes of the scripts whose reply has arrived */
};

/* Sometimes adds a script to the pipeline. */
void redis_scripts_add(struct redis_pipeline *pipeline);

/* For a FUNCTION LOAD, returns the number of a request in the same pipeline. Otherwise returns
 * 0. */
uint64_t redis_scripts_loaded(const struct command *command);

/* Whether a logged command may have the effects of a script. */
bool redis_scripts_wrote(const struct command *command);

/* Checks an applied entry. Returns false if it is not from a script. */
bool redis_scripts_applied(struct redis_scripts *scripts, struct workload *workload, uint64_t index,
                           const struct command *command);

/* Checks the number that a script returned. */
void redis_scripts_answered(struct redis_pipeline *pipeline, int64_t number);

/* ---- pipeline.c ---- */

enum {
    PIPELINE_COMMANDS_MAX = 2 * PIPELINE_NOTES_MAX + 2,
    PIPELINE_ANSWERS_MAX = PIPELINE_NOTES_MAX + 11,
};

enum answer_kind {
    ANSWER_NOTE, /* the reply to the next request outside the transaction */
    ANSWER_SELECT,
    ANSWER_INFO,
    ANSWER_WATCH, /* the reply to WATCH */
    ANSWER_MULTI,
    ANSWER_QUEUED,
    ANSWER_EXEC,    /* the replies to all requests in the transaction */
    ANSWER_LIBRARY, /* the reply to FUNCTION LOAD */
    ANSWER_SCRIPT,  /* the reply to a script, or to a transaction with a GET and a script */
};

/* A command that the log must contain. */
struct wanted {
    struct operation_note *note; /* NULL for a guard, a FUNCTION LOAD, and for the key that
                                    identifies a DEL */
    bool is_guard;
    size_t offset; /* offset of the encoded command in the pipeline's `bytes` */
    size_t size;
};

struct redis_pipeline {
    struct simulation *simulation;
    struct redis_scripts *scripts; /* of all pipelines */
    uint8_t database;              /* the database of all requests */
    bool calls_function;
    bool may_lack_function; /* No FUNCTION LOAD was acknowledged before its FCALL. */
    struct buf request;     /* the bytes to send */
    size_t first_size; /* bytes to send before the pause after WATCH; all if there is no pause */
    struct operation_note *notes[PIPELINE_NOTES_MAX];
    size_t count;
    size_t within; /* requests in the transaction */
    struct wanted commands[PIPELINE_COMMANDS_MAX];
    size_t command_count;
    struct buf bytes;
    enum answer_kind answers[PIPELINE_ANSWERS_MAX];
    size_t answer_count;
    size_t answered;    /* how many of `answers` have arrived */
    size_t notes_ended; /* how many of `notes` have an outcome */
    size_t watched;     /* the key of WATCH; KEYS_ALL: no WATCH */
    bool watch_failed;  /* the reply to WATCH was an error */
    size_t guard_place; /* the position of the guard in `commands`, or SIZE_MAX */
    size_t exec_begin;  /* the position of the transaction in `commands`, or SIZE_MAX */
    size_t exec_end;    /* the position after the transaction in `commands` */
    bool exec_missing;  /* the log contains what follows the transaction, but not the transaction */
    bool queue_failed;  /* a request in the transaction was rejected */
    bool trouble;       /* a reply was an error */
    int error;          /* the KV_ERR_* of the first error that a fault can explain, or 0 */
    uint64_t index_min; /* the highest index known to be committed when the pipeline was created */
    uint64_t newest;    /* the highest index that a reply to this pipeline proves to be committed */
    char moved[64];     /* the address in a MOVED error */
};

struct redis_pipeline *redis_pipeline_new(struct simulation *simulation,
                                          struct redis_scripts *scripts, size_t actor);
void redis_pipeline_free(struct redis_pipeline *pipeline);
/* Appends a request and the kind of its reply. */
void redis_pipeline_add(struct redis_pipeline *pipeline, const struct slice *words, size_t count,
                        enum answer_kind kind);
void redis_pipeline_add_word(struct redis_pipeline *pipeline, const char *word,
                             enum answer_kind kind);

/* Appends a request that the server executes only after it has replied to the earlier ones. This
 * gives a script or a transaction its own log entry, with all of its commands. Entries that are
 * shared with other requests are tested in script_clients.c. */
void redis_pipeline_end_batch(struct redis_pipeline *pipeline);

/* Adds a command that the log must contain, for a request that has no operation_note. */
void redis_pipeline_want(struct redis_pipeline *pipeline, const struct command *command);

/* Reads the reply to a request. Returns false if it has the wrong type. */
bool redis_pipeline_read_reply(struct operation_note *note, const struct redis_reply *value,
                               int *status);

/* Checks the replies at the start of `bytes` and sets *ret_used to their size. Returns false if
 * they do not match the requests. */
bool redis_pipeline_check_replies(struct redis_pipeline *pipeline, struct slice bytes,
                                  size_t *ret_used);
bool redis_pipeline_is_done(const struct redis_pipeline *pipeline);
/* The connection was lost after `sent` bytes of the pipeline. Decides the outcome of the remaining
 * requests. */
void redis_pipeline_lose_connection(struct redis_pipeline *pipeline, size_t sent);

/* Checks an applied entry. Returns false if it is not from a Redis client. */
bool redis_pipeline_applied(struct workload *workload, uint64_t index,
                            const struct command *command, const struct model_reply *reply);

#endif
