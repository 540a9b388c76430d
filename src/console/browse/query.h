/* A request of the key browser as its route sees it, and the routes. */
#ifndef CONSOLE_BROWSE_QUERY_H
#define CONSOLE_BROWSE_QUERY_H

#include "console/browse/viewer.h"
#include "store/values/map.h"
#include "store/values/string_value.h"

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
    PARAMETER_PARTIAL,
    PARAMETERS,
};

extern const char *const parameter_names[PARAMETERS];

/* What a listing of keys or elements keeps between its steps: scan.c. */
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

/* The other shards' work on the query: gather.h. */
struct gathering {
    struct inquiry *inquiry; /* NULL: none was asked */
    unsigned shards;         /* those that were asked, as bits */
    unsigned shard_count;    /* of the directory at that time */
    uint64_t deadline_us;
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
    struct gathering gathering;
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
/* Sets the size of the page. Returns false, and fails the query, if `count` is malformed. */
bool key_list_take_count(struct query *query);
/* Returns the prefix of all keys that the query lists. */
struct slice key_list_prefix(const struct query *query);
/* Returns the folder that stands for a key in the listing, or else that key. */
struct slice key_list_group(const struct query *query, struct slice key);
/* Returns the deepest folder that has both keys, which share a folder. */
struct slice key_list_common_folder(struct slice first, struct slice last);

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
enum route_step route_permissions(struct query *query);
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

/* ---- read_log.c ---- */

/* Records that a route has returned names or values of keys. */
void read_log_success(const struct query *query, const char *route);

/* Records that the user may not use a "command" or a "key". */
void read_log_refusal(const struct query *query, const char *kind, struct slice name);

/* ---- scan.c ---- */

enum { SEARCHED_SIZE_MAX = 64 * 1024 }; /* bytes of an element or a stream entry */

/* Call it in each step. The first call compiles `match`, sets the position to `prefix` followed by
 * `from`, and opens the JSON array. Returns false, and fails the query, if `match` is too long. */
bool scan_prepare(struct query *query, struct slice prefix, const char *array);

/* The same for the elements of a collection, whose `order` it also reads. */
bool scan_prepare_elements(struct query *query, enum value_type type);

/* Starts the clock of a step. Call it after seeking the position. */
void scan_begin_step(struct query *query);

/* Counts a visited key or element, and updates scan.has_time. */
void scan_count(struct query *query, bool was_costly);

/* Whether to respond now, because the page is full or a progress report is due. */
bool scan_should_respond(const struct query *query);

/* Matches the first *budget bytes of a text against the pattern, and reduces *budget. */
bool scan_matches(struct query *query, struct string_value text, size_t *budget);

/* Counts an element. `budget` is what remains of its SEARCHED_SIZE_MAX bytes. Only searches have a
 * time limit: a plain page is read in one step, so that it shows a consistent state of the
 * collection. */
void scan_count_element(struct query *query, bool is_match, size_t budget);

/* Closes the array of elements. With `has_more`, the position becomes `next`. */
enum route_step scan_finish_elements(struct query *query, bool has_more);

/* ---- reply.c ---- */

/* Replaces the response by an error. Returns ROUTE_DONE. */
enum route_step reply_fail(struct query *query, int status, const char *sentence);

/* Fails the query because the user may not run this command, and records the refusal. */
enum route_step reply_lacks(struct query *query, const char *command);

/* Checks a permission of the user. If it is missing, fails the query and records the refusal. */
bool reply_needs(struct query *query, const char *command, struct slice key);

/* Reads an optional number. Returns false, and fails the query, if the parameter is malformed. */
bool reply_needs_number(struct query *query, enum parameter parameter, uint64_t absent,
                        uint64_t *ret_number);

/* Reads the optional `order`. Returns false, and fails the query, if it is not asc or desc. */
bool reply_needs_order(struct query *query, bool is_backward_by_default, bool *ret_is_backward);

/* Whether a page with `count` items has room for another one. */
bool reply_has_room(const struct query *query, size_t count);

/* Appends the remaining time and the expiry time, unless `expires_ms` is 0. */
void reply_put_expiry(struct query *query, uint64_t expires_ms);

void reply_put_escaped(struct buf *out, const char *name, struct slice bytes);

/* The same for an element of the current array. */
void reply_put_element(struct buf *out, struct slice bytes);

/* Appends the member {"size": ..., "bytes": ...} with the first bytes of a value. */
void reply_put_preview(struct buf *out, const char *name, struct string_value value);

/* The same for a name, which is complete if it is short enough to be a parameter. */
void reply_put_name(struct buf *out, const char *name, struct slice bytes);

/* Appends "value" with the bytes from the offset in `from` on, and "next" if more follow. "before"
 * has the preceding bytes that may belong to the same UTF-8 character. */
void reply_put_range(struct query *query, struct string_value value);

/* Appends "next": the parameter `from` of the following page. */
void reply_put_next(struct buf *out, uint64_t from);

#endif
