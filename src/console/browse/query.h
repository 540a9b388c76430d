/* A request of the key browser as its route sees it, and the routes. */
#ifndef CONSOLE_BROWSE_QUERY_H
#define CONSOLE_BROWSE_QUERY_H

#include "console/browse/viewer.h"
#include "store/values/map.h"

struct index_view;

enum {
    PAGE_ITEMS_MAX = 100,
    PAGE_SIZE_MAX = 64 * 1024, /* A page ends after the item with which it exceeds this size. */
    PREVIEW_SIZE_MAX = 1024,   /* bytes of a value that is one of many on a page */
    RANGE_SIZE_MAX = 64 * 1024 /* bytes of a single value */
};

enum parameter {
    PARAMETER_DB,
    PARAMETER_KEY,
    PARAMETER_PREFIX,
    PARAMETER_MATCH,
    PARAMETER_INDEX,
    PARAMETER_QUERY,
    PARAMETER_GROUP,
    PARAMETER_ITEM,
    PARAMETER_FIELD,
    PARAMETER_FROM,
    PARAMETER_ORDER,
    PARAMETER_TYPE,
    PARAMETER_PATH,
    PARAMETER_COUNT,
    PARAMETERS,
};

extern const char *const parameter_names[PARAMETERS];

/* What a listing of keys or elements keeps between its steps: scan.h. */
struct key_scan {
    struct buf position; /* The next key, which may be hidden, or the cursor of an element. */
    struct glob *glob;   /* NULL: no pattern */
    uint64_t report_us;  /* when to respond with the progress so far; 0: before the first step */
    uint64_t step_us;    /* when the current step began */
    uint64_t visits;     /* Includes hidden keys, so a list of keys must not report it. */
    unsigned entries;
    bool has_time; /* The current step may continue. */

    /* Only for elements: */
    enum value_type type;
    bool is_backward;
    bool is_truncated; /* An element was too long to be searched completely. */
};

/* A read command that a route submits with ROUTE_CALL. */
struct route_call {
    struct buf command; /* encoded */
    int status;         /* of the reply, which the next step gets */
    struct buf reply;
};

/* Which FT.SEARCH the route submitted last: see index_search.c. */
enum search_stage { SEARCH_NEW, SEARCH_VECTOR, SEARCH_FIELDS, SEARCH_KEYS };

struct index_search {
    enum search_stage stage;
    uint64_t from;
    struct buf vector; /* whose neighbors are wanted, or empty */
};

struct query {
    struct buf parameters[PARAMETERS];
    struct viewer viewer;
    const struct map *map; /* only during a step */
    uint64_t now_ms;       /* cluster time */
    struct key_scan scan;
    struct memory_scan *memory_scan; /* NULL before the first step of route_memory */
    struct route_call call;
    struct index_search search;
    size_t page_factor; /* The page may be this many times as large as usual. */
    int status;
    struct buf out; /* a JSON object that is still open; with an error status, a sentence */
};

static inline struct slice query_text(const struct query *query, enum parameter parameter)
{
    return buf_slice(&query->parameters[parameter]);
}

/* A route appends members to query->out, or calls reply_fail. It returns ROUTE_AGAIN if it
 * needs another step, or ROUTE_CALL if that step needs the reply to query->call. */
enum route_step { ROUTE_DONE, ROUTE_AGAIN, ROUTE_CALL };
typedef enum route_step route_function(struct query *query);

/* key_list.c */
enum route_step route_keyspaces(struct query *query);
enum route_step route_keys(struct query *query);

/* permissions.c */
enum route_step route_permissions(struct query *query);

/* memory.c */
enum route_step route_memory(struct query *query);

/* values.c */
enum route_step route_value(struct query *query);
/* Finds the key of the query in a Redis database, if the user may read its value. Otherwise fails
 * the query, and returns NULL. */
const struct item *values_find(struct query *query, struct item *room);
/* Appends the metadata of a key that the user may see: type, size, TTL and revision. */
void values_put_facts(struct query *query, const struct item *item);

/* streams.c */
enum route_step route_groups(struct query *query);
enum route_step route_pending(struct query *query);
enum route_step streams_put_value(struct query *query, const struct item *item);

/* commands.c */
enum route_step route_commands(struct query *query);

/* documents.c */
enum route_step route_document(struct query *query);

/* indexes.c */
enum route_step route_indexes(struct query *query);
enum route_step route_index(struct query *query);
/* Finds the query's index. Fails the query unless the user may run the command on that index. */
bool indexes_find(struct query *query, const char *command, struct index_view *ret_index);

/* index_search.c */
enum route_step route_search(struct query *query);

/* etcd_keys.c */
enum route_step route_etcd_value(struct query *query);
/* Appends a list entry with the newest version of the key, if it has any, even a deleted one. */
void etcd_keys_put_entry(struct query *query, struct slice key);
void etcd_keys_put_facts(struct query *query, const struct item *item);

#endif
