/* A search that this server coordinates, for queries.c and query_replies.c. */
#ifndef SEARCH_FAN_OUT_QUERY_H
#define SEARCH_FAN_OUT_QUERY_H

#include "search/fan_out/fan_out.h"
#include "search/state/merge/search_parts.h"

enum {
    HELD_SIZE_MAX = 4 * LOCAL_REPLY_SIZE_MAX,
    /* This much is always available, so that small searches work on a full server. */
    HELD_SIZE_FREE = LIMIT(256 * 1024, 16 * 1024),
};

/* One shard's reply to the current step of a query. */
struct shard_reply {
    enum { REPLY_UNASKED, REPLY_AWAITED, REPLY_COMPLETE } state;
    uint64_t tag;
    uint64_t link; /* 0: the shard is this one */
    size_t size;   /* of the whole reply; 0 before its first chunk */
    struct buf bytes;
    struct held_cursor held; /* for the stubs in the reply */
};

struct query {
    struct list at; /* in shard_searches.queries */
    enum { QUERY_COLLECTING, QUERY_MERGING, QUERY_ENDED } phase;
    struct request request;
    struct buf original;   /* the client's command */
    struct buf command;    /* that of the current step */
    struct buf statistics; /* of all shards; or empty */
    struct buf follow_up_bytes;
    struct follow_up follow_up; /* the last one of this attempt */
    uint64_t cursor;            /* that the query reads; 0: it is a search */
    bool opens_cursor;          /* The client does not know its id yet. */
    bool is_deletion;
    bool takes_choice;
    bool has_lacked_memory;
    struct shard_reply replies[SHARDS_MAX];
    struct search_parts parts; /* `count` is the number of shards in this attempt. */
    unsigned setbacks;
    uint64_t due_ms;      /* No shard is asked earlier. */
    uint64_t deadline_ms; /* 0: there was no setback */
};

void query_finish(struct shard_server *server, struct query *query, const struct result *result);

/* Ends the query with an error of the command, which the fronts do not retry. */
__attribute__((format(printf, 3, 4))) void query_fail(struct shard_server *server,
                                                      struct query *query, const char *format, ...);

/* These ask one shard again, or all from the beginning. They fail a query that is out of time. */
void query_retry_shard(struct shard_server *server, struct query *query, size_t shard,
                       struct slice reason);
void query_retry_all(struct shard_server *server, struct query *query, const char *reason);

#endif
