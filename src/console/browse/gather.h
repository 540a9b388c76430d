/*
 * Runs a route in the shards that have its keys, and merges their responses:
 *
 *     choose the shards ─► an inquiry to each ─► merge ─► the response
 *            ▲                     │ a split has added a shard
 *            └─────────────────────┘
 *
 * A shard sends its directory before its response, so no split goes unnoticed. Each shard applies
 * the user's rules itself, so a hidden key never leaves it.
 */
#ifndef CONSOLE_BROWSE_GATHER_H
#define CONSOLE_BROWSE_GATHER_H

#include "console/browse/query.h"
#include "store/encoding/shard_directory.h"

struct io_timer;

/* The JSON objects of the shards, in their order. Missing shards are left out. */
struct responses {
    struct slice at[SHARDS_MAX];
    size_t count;
    bool is_partial;
};

/* How a route covers the shards. */
struct spread {
    bool takes_key;        /* With `key`, only the key's shard is asked. */
    bool ignores_keyspace; /* Asks all shards, whichever database is selected. */
    bool may_be_partial;   /* The parameter `partial` lets it do without shards that are down. */
    /* Replaces parameters for one of several shards, or fails the query. May be NULL. `room` must
     * hold any new text. */
    void (*adjust)(struct query *query, unsigned shard, struct slice parameters[PARAMETERS],
                   struct buf *room);
    /* Appends the members of the response. NULL: the first shard that has the key responds. */
    void (*merge)(struct query *query, const struct responses *responses);
};

extern const struct spread spread_of_key;       /* gather.c */
extern const struct spread spread_of_keyspaces; /* key_merge.c */
extern const struct spread spread_of_keys;
extern const struct spread spread_of_memory;  /* memory.c */
extern const struct spread spread_of_indexes; /* indexes.c */
extern const struct spread spread_of_index;

/* Whether the query needs any shard but this server's. */
bool gather_is_needed(const struct query *query, const struct spread *spread);

/* Replaces the step of the route with this name. ROUTE_AGAIN: call it again after setting `timer`
 * to query->gathering.deadline_us. The timer fires earlier when the responses have arrived. */
enum route_step gather_step(struct query *query, const char *route, const struct spread *spread,
                            struct io_timer *timer);

/* Sets the parameters from what gather_step has sent to this shard. Returns the route's name. */
struct slice gather_take_question(struct query *query, struct slice question);

/* Appends the reply to that question. */
void gather_put_reply(const struct query *query, struct buf *out);

/* ---- responses.c: reads the JSON of the routes. Malformed text yields empty values. ---- */

/* Returns the text of a member's value, which is empty if the object lacks it. */
struct slice response_member(struct slice object, const char *name);

/* Returns 0 unless the member is a number. */
uint64_t response_number(struct slice object, const char *name);

/* Appends the bytes of a percent-encoded string. Returns false if the object lacks it. */
bool response_bytes(struct slice object, const char *name, struct buf *out);

/* Returns the elements of an array member, from which response_take_element takes the next one.
 * That is empty at the end. */
struct slice response_elements(struct slice object, const char *name);
struct slice response_take_element(struct slice *elements);

/* Appends an object's members to the current object, except those among the words `omitted`. */
void response_copy(struct slice object, const char *omitted, struct buf *out);

/* Appends the sum of a member, provided that no shard is missing and each has that member. */
void responses_put_sum(const struct responses *responses, const char *name, struct buf *out);

#endif
