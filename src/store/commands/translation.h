/*
 * How a client's request becomes commands of the store (store/encoding/command.h). Most commands
 * become a call (store/commands/call.h) with their arguments as they are. Those that are older than
 * calls have a function in their row that reads the arguments and adds operations.
 *
 * One request becomes one or more commands: MGET becomes a GET for each key. They are executed
 * together, and their replies become one value (rendering.h).
 */
#ifndef STORE_COMMANDS_TRANSLATION_H
#define STORE_COMMANDS_TRANSLATION_H

#include "store/encoding/command_row.h"

struct map;

/* Values that commands need besides their arguments. The server chooses them before it logs a
 * command, so that all servers execute it alike. */
struct translation_context {
    uint64_t random;       /* ROW_USES_RANDOM: a random number; ROW_USES_TIME: the cluster time */
    uint64_t now_ms;       /* cluster time: an expiry that would overflow is refused */
    uint32_t level;        /* the feature level that the cluster uses; 0: not known */
    uint8_t database;      /* the one that the client has selected */
    const struct map *map; /* this server's keys, for commands with ROW_HAS_CURSOR */
    size_t size_max;       /* limit for the size of a decompressed value, if above 16 MiB */
    /* A value that points into these bytes is a reference to an upload: uploads.h. */
    struct slice references;
};

/* The facts about a request that are needed to render its reply. The connection keeps this until
 * the store has replied. It may be copied byte by byte, and never leaves this server. */
struct reply_form {
    const struct command_row *row;
    uint32_t count; /* number of store commands that the request was translated to */
    uint32_t flags; /* set by the row's `translate` function for its `render` function */
    int64_t number; /* a number that `translate` passes to `render` */
};

/* Flags that mean the same for all rows. */
enum {
    FORM_HALF_GUARDS = 1 << 29,   /* One guard per key, not counted toward the command limit. */
    FORM_EXCEEDS_LIMIT = 1 << 30, /* The request exceeds a limit that Redis does not have. */
};

/* A request that is being translated. */
struct translation {
    const struct command_row *row;
    const struct slice *arguments; /* the command's name first; as many as the command takes */
    size_t count;
    const struct translation_context *context;
    uint8_t protocol;       /* the version of RESP; 0: the native protocol */
    struct buf *commands;   /* to which the store's commands are appended, encoded as in a batch */
    struct buf *notes;      /* to which `translate` may append what `render` needs */
    struct reply_form form; /* the result, besides `commands` and `notes` */
    struct buf error;       /* for an invalid request: redis-server's error text */
};

/* Translates a request into commands that command_check_large accepts. Returns false if the request
 * is invalid. Then `commands` and `notes` are as before, and `error` says why; the caller frees
 * it. */
bool command_translate(struct translation *translation);

/* For a command with ROW_BLOCKING, reply_form.number is how long it may wait, in milliseconds. 0
 * means forever, and this value means not at all. */
enum { WAITS_NOT = -1 };

/* ---- for the functions in the rows ---- */

/* Adds a command of the store. It gets the selected database, unless it is for all databases. If
 * the command exceeds a limit of the store, writes an error and returns false. */
bool translation_add(struct translation *translation, const struct command *command);
/* The same for a command that has nothing but a key, and perhaps a value. */
bool translation_add_plain(struct translation *translation, enum operation operation,
                           struct slice key, struct slice value);

/* Returns OPTION_LARGE if the cluster's feature level allows it, else 0. */
uint32_t translation_large_option(const struct translation *translation);

/* Writes the error and returns false. */
bool translation_fail(struct translation *translation, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The same for "ERR syntax error". */
bool translation_fail_syntax(struct translation *translation);

/* Reads an integer, or writes an error. */
bool translation_integer(struct translation *translation, struct slice argument,
                         int64_t *ret_number);

/* Reads the number of a database, or writes an error. */
bool translation_database(struct translation *translation, struct slice argument,
                          uint8_t *ret_database);

/* Parses a database number. Returns an error text, or NULL on success. */
const char *database_parse(struct slice argument, uint8_t *ret_database);

/* Reads a time in the given form, or writes an error. If the time is past already, returns an
 * expiry that deletes the key; with `must_be_positive`, 0 and less are errors instead. */
bool translation_expiry(struct translation *translation, struct slice argument, enum time_form form,
                        bool must_be_positive, struct expiry *ret_expiry);

/* Does the same without a translation. Returns 0, KV_ERR_NOT_INTEGER or KV_ERR_INVALID. A relative
 * time plus `now_ms`, the cluster time, must not exceed INT64_MAX. */
int expiry_parse(struct slice argument, enum time_form form, uint64_t now_ms, bool must_be_positive,
                 struct expiry *ret_expiry);

/* Adds a call of the row's command, with the arguments as they are. */
bool translate_call(struct translation *translation);

/* Adds the row's operation, which has no key. */
bool translate_no_key(struct translation *translation);

/* Adds the row's operation once for each argument, with the argument as its key. */
bool translate_each_key(struct translation *translation);

#endif
