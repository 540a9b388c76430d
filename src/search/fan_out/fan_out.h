/* Searches across shards. queries.c coordinates those of this server's clients, and query_parts.c
 * executes this shard's part of any server's search. held_cursors.c finds the parts of a cursor
 * in other shards, and drops.c deletes the documents of an index. */
#ifndef SEARCH_FAN_OUT_FAN_OUT_H
#define SEARCH_FAN_OUT_FAN_OUT_H

#include "search/state/aggregate/cursors.h"
#include "shards/internal.h"
#include "wire/peer_frames/shards.h"

/* A link gets no further message of a search while it has this many bytes to send, so that its
 * heartbeats never wait long. */
enum { SEARCH_WINDOW_SIZE = LIMIT(256 * 1024, 2048) };

struct shard_searches {
    struct shard_server *server;

    struct list queries;
    struct caller merge_caller;
    uint64_t tag_count;    /* used so far */
    size_t merge_count;    /* in progress */
    size_t collected_size; /* bytes reserved for the parts that the queries receive */

    struct list parts;
    struct caller part_caller;
    uint64_t part_count; /* created so far */
    size_t unsent_size;  /* bytes of the parts that wait for their links */

    struct list drops;
    struct caller drop_caller;
    uint64_t drop_count; /* created so far */
};

/* Adds searches to the shards, and removes them. */
void fan_out_init(struct shards *shards);
void fan_out_done(struct shards *shards);

/* ---- queries.c ---- */

/* As submit_anywhere, for a client's command that needs all shards: command_searches_all_shards
 * or held_cursors_serve. */
void queries_submit(struct shards *shards, const struct request *request, struct slice command);

void queries_init(struct shard_server *server);
void queries_step(struct shard_server *server);
void queries_stop(struct shard_server *server);

/* ---- query_replies.c ---- */

int queries_take_result(struct link *link, struct slice payload);

/* Takes this shard's own part, in one chunk. */
void queries_take_own(struct shard_server *server, const struct shard_query_result *result);

/* Whether `collected_size` or `unsent_size`, which is `held_size`, may grow by `size`. */
bool queries_have_memory(const struct shard_server *server, size_t held_size, size_t size);

/* ---- query_parts.c ---- */

void query_parts_init(struct shard_server *server);
void query_parts_step(struct shard_server *server);
void query_parts_stop(struct shard_server *server);
int query_parts_take_query(struct link *link, struct slice payload);

/* Executes a query of this server. The result may come immediately. */
void query_parts_begin_own(struct shard_server *server, const struct shard_query *query);

/* ---- held_cursors.c ---- */

/* A query without a command cancels the part with its tag. With this bit, it closes the held cursor
 * whose id is the rest of the tag. */
#define HELD_CURSOR_TAG (UINT64_C(1) << 63)

bool command_uses_cursor(const struct command *command);

/* Returns the id in FT.CURSOR, or 0. */
uint64_t command_cursor_id(const struct command *command);

/* Returns the client's FT.AGGREGATE as FT.CURSOR READ, which borrows `arguments`. */
struct command command_read_cursor(struct command aggregate, uint64_t id, struct buf *arguments);

/* Whether a client's command is FT.CURSOR, and shards hold the values of its rows. */
bool held_cursors_serve(struct shards *shards, const struct command *command);

/* These ignore a cursor that this server does not have. */
struct remote_values *held_cursors_find(const struct shard_server *server, uint64_t id);
void held_cursors_abandon(const struct shard_server *server, uint64_t id);

/* Returns a link to the member that holds a cursor, or NULL. */
struct link *held_cursors_link(const struct shard_server *server, size_t shard, uint64_t member);

/* Tells the member to close the cursor. Otherwise that happens when it has been idle. */
void held_cursors_release(const struct shard_server *server, struct held_cursor held);

/* Releases those of the cursors that this server has closed. */
void held_cursors_step(const struct shard_server *server);

/* ---- drops.c ---- */

void drops_init(struct shard_server *server);
void drops_step(struct shard_server *server);
void drops_stop(struct shard_server *server);

/* Takes a client's change if command_drops_documents holds for it. Otherwise returns false. */
bool drops_take(struct shard_server *server, const struct request *request, struct slice bytes,
                const char *user);

#endif
