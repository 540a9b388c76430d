/* The most recent slow requests, for SLOWLOG. */
#ifndef REDIS_SLOWLOG_H
#define REDIS_SLOWLOG_H

#include "redis/state/handlers.h"
#include "redis/state/secrets.h"

struct slow_entry;

/* Zero-initialised, it is empty. */
struct slowlog {
    struct slow_entry *newest;
    struct slow_entry *oldest;
    size_t count;
    uint64_t next_id;
};

/* A slow request. All strings are borrowed. */
struct slow_request {
    struct resp_request request;
    const char *command; /* the name in the command table, which outlives the entry */
    struct request_secrets secrets;
    uint64_t time_s; /* Unix time */
    uint64_t duration_us;
    const char *address; /* of the client */
    struct slice name;   /* that the client has set */
    /* What the server did: for each step a text (size u32, bytes), and the microseconds u64 since
     * the request was received. */
    struct slice steps;
};

/* Removes all entries. Entry ids are not reset. */
void slowlog_clear(struct slowlog *slowlog);

/* Adds an entry without passwords, and removes the oldest ones beyond `entries_max`. */
void slowlog_add(struct slowlog *slowlog, const struct slow_request *request, size_t entries_max);

/* Moves all entries to the end of another log, as slowlog_add would add them. */
void slowlog_move(struct slowlog *to, struct slowlog *from, size_t entries_max);

/* Appends SLOWLOG GET's reply: at most `count` entries. With `has_steps`, each entry has a seventh
 * element, which not all clients would understand: the steps, each followed by its time in
 * microseconds. */
void slowlog_put(const struct slowlog *slowlog, size_t count, bool has_steps,
                 const struct resp_writer *writer);

/* Appends a JSON array of the newest `count` entries with their command, duration and age. It omits
 * all client-supplied data. */
void slowlog_put_json(const struct slowlog *slowlog, size_t count, uint64_t now_s, struct buf *out);

#endif
