/* What the commands of streams share. stream_rows.c has their table. */
#ifndef TYPES_STREAM_STREAM_COMMANDS_H
#define TYPES_STREAM_STREAM_COMMANDS_H

#include "store/commands/arguments.h"
#include "store/commands/waits.h"
#include "types/stream/stream_groups.h"
#include "types/stream/stream_producers.h"

/* Whether a call with its newer number counts a group's lag and consumers as Redis 8 does. */
static inline bool counts_as_redis_8(const struct store *store)
{
    return store->is_newer && map_is_redis_8(&store->map);
}

/* ---- arguments ---- */

/* Parses "5-1" or "5", for which the sequence is 0. */
bool parse_id_text(struct slice text, struct stream_id *ret_id);

/* The same for an argument, which must be an id. */
bool parse_id(struct store *store, struct slice argument, struct stream_id *ret_id);

/* Parses "-" and "+", too: the first and the last possible id. */
bool parse_any_id(struct store *store, struct slice argument, struct stream_id *ret_id);

/* Checks that all of the arguments are ids, or puts an error. next_checked_id then reads them. */
bool check_ids(struct store *store, struct reader arguments);
struct stream_id next_checked_id(struct reader *ids);

/* Parses "5-*", too: then it sets `*ret_has_sequence` to false. */
bool parse_new_id(struct store *store, struct slice argument, struct stream_id *ret_id,
                  bool *ret_has_sequence);

/* Parses the ends of a range, which may be "-", "+" or exclusive: "(5-1". */
bool parse_range_start(struct store *store, struct slice argument, struct stream_id *ret_id);
bool parse_range_end(struct store *store, struct slice argument, struct stream_id *ret_id);

/* What happens when an entry is to be removed while groups still refer to it. */
enum references {
    REFERENCES_UNSAID,  /* no option given: acts like REFERENCES_KEEP */
    REFERENCES_KEEP,    /* KEEPREF: it is removed, and stays pending */
    REFERENCES_DELETE,  /* DELREF: it is removed, and is no longer pending */
    REFERENCES_PROTECT, /* ACKED: it stays */
};

enum references references_of(struct slice word);

/* Options of XADD and XTRIM: how to trim. */
struct trim_options {
    struct stream_trim trim;
    enum references references;
    bool has_limit;
};

/* If `word` is a trimming option, reads its value. Returns false after an error. */
bool parse_trim_option(struct store *store, struct slice word, struct reader *arguments,
                       struct trim_options *options, bool *ret_is_option);
bool check_trim_options(struct store *store, struct trim_options *options);

/* trim_work returns the work of trimming. trim_entries trims, and returns how many entries it
 * removed. */
uint64_t trim_work(const struct stream *stream, const struct trim_options *options);
uint64_t trim_entries(struct store *store, struct stream *stream,
                      const struct trim_options *options);

/* Whether XADD has IDMP or IDMPAUTO, which need its third call number. */
bool xadd_has_producer(struct reader arguments);

/* As stream_read and stream_open. If the key has another type, the reply gets an error. */
bool read_stream(struct store *store, struct slice key, struct stream *ret_stream);
bool open_stream(struct store *store, struct slice key, struct stream *ret_stream);

/* Begins the reply of a write that returns entries: store/executor/drain.h. */
void outline_entries(struct store *store);

/* Finds the group, or puts NOGROUP and returns false. */
bool require_group(struct store *store, const struct stream *stream, struct slice key,
                   struct slice name, struct stream_group *ret_group);

/* Acknowledges an entry in a group. Returns whether it was pending. */
bool acknowledge_entry(struct stream *stream, const struct stream_group *group,
                       struct stream_id id);

/* ---- replies ---- */

void put_id(struct store *store, struct stream_id id);

/* Puts the id and the fields. */
void put_entry_reply(struct store *store, const struct stream *stream,
                     const struct stream_entry *entry);

/* The same, but the array has room for `more` further values, which the caller puts. */
void put_entry_with(struct store *store, const struct stream *stream,
                    const struct stream_entry *entry, size_t more);

/* Puts an array of the entries from one id to another; at most `count`, or all if that is 0. */
uint64_t put_entries(struct store *store, const struct stream *stream, struct stream_id from,
                     struct stream_id to, uint64_t count, bool is_backward);

/* Returns the time of a read with ROW_USES_TIME. Writes use store->map.time_ms. */
static inline uint64_t read_time_ms(const struct store *store)
{
    return store->random > store->map.time_ms ? store->random : store->map.time_ms;
}

/* ---- stream_idempotent.c: XADD with IDMP or IDMPAUTO ---- */

struct idempotence {
    struct slice producer; /* empty: XADD has neither option */
    struct slice message;  /* empty: IDMPAUTO, for which the fields identify the message */
};

/* As parse_trim_option. */
bool parse_idempotence(struct store *store, struct slice word, struct reader *arguments,
                       struct idempotence *idempotence, bool *ret_is_option);

/* The message of an XADD. Its ids may point into the struct. */
struct added_message {
    struct stream_message message;
    uint8_t content_id[MESSAGE_DIGEST_SIZE]; /* the id that Redis derives for IDMPAUTO */
};

/* Identifies the message of an XADD. Returns true, and its entry's id, if the stream knows it. */
bool message_identify(struct store *store, const struct stream *stream,
                      const struct idempotence *idempotence, struct reader fields,
                      struct added_message *ret_added, struct stream_id *ret_id);

/* Returns the message with these ids, which may be digest ids. */
struct stream_message message_of_copy(struct store *store, const struct idempotence *idempotence);

bool xidmprecord_has_digest(struct reader arguments);

/* ---- stream_claim.c: the memory cost of deliveries ---- */

/* Returns the incremented delivery count. From level 8 on (level 9 in scripts), it saturates at
 * INT64_MAX, the value with which XNACK FATAL marks an entry. */
uint64_t one_more_delivery(const struct store *store, uint64_t deliveries);

/* As stream_append, for fields that are arguments. */
void append_entry(struct store *store, struct stream *stream, struct stream_id id,
                  struct reader fields);

enum { XAUTOCLAIM_NUMBER = 1003, XCLAIM_NUMBER = 1004 }; /* of their rows */

enum {
    PENDING_WEIGHT = 100, /* about the weight of the two records of a pending entry */
    INDEXED_WEIGHT = 45,  /* and of its record in the index */
};

/* Returns the weight of `count` new pending entries, and of their consumer if that is new. */
uint64_t delivery_weight(const struct stream *stream, const struct stream_group *group,
                         struct slice consumer_name, uint64_t count);

/* ---- stream_claim.c: commands that find nothing ---- */

/* Whether such a command must create the consumer, or mark it as seen, as in Redis 7.2 and later.
 * The seen time may lag by up to a second, so that most polls change nothing. */
bool consumer_is_unseen(const struct map *map, const struct stream *stream,
                        const struct stream_group *group, struct slice name, uint64_t now_ms);

/* ---- the functions of the rows ---- */

/* The variants of XREVRANGE and XACKDEL, which share the functions of XRANGE and XDELEX. */
enum { RANGE_BACKWARD = 1, DELETE_IN_GROUP };

void execute_xack(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xadd(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xautoclaim(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xcfgset(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xclaim(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xdel(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xdelex(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xgroup_create(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xgroup_createconsumer(struct store *store, struct reader *arguments,
                                   struct reply *reply);
void execute_xgroup_delconsumer(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xgroup_destroy(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xgroup_setid(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xidmprecord(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xinfo_consumers(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xinfo_groups(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xinfo_stream(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xlen(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xnack(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xpending(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xrange(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xread(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xreadgroup(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xsetid(struct store *store, struct reader *arguments, struct reply *reply);
void execute_xtrim(struct store *store, struct reader *arguments, struct reply *reply);

/* ---- read_waits.c: members of struct wait_queries ---- */

void wait_fix_stream_ids(struct store *store, struct slice command, struct buf *ret_command);
bool wait_can_read_group(struct store *store, struct slice command, uint64_t now_ms);
size_t wait_find_stream(struct store *store, struct slice command, uint64_t now_ms,
                        enum group_state *ret_state);
struct group_reader wait_group_reader(struct slice command);
enum group_state wait_group_state(struct store *store, const struct group_reader *reader,
                                  struct slice key, uint64_t now_ms, uint64_t *ret_pause_ms);

#endif
