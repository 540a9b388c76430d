/*
 * Groups of consumers. A group remembers the last entry that it has delivered, and which entries
 * its consumers have not acknowledged yet: these are pending. Everything is a record among the
 * stream's `members`, under a key of these parts, whose numbers are big-endian:
 *
 *     FACTS                                   ─► what struct stream has
 *     GROUP     name                          ─► number, last delivered id, entries read, consumers
 *     CONSUMER  group u32 │ name              ─► number, seen time, [active time]
 *     NAME      group u32 │ consumer u32      ─► the name of the consumer
 *     PENDING   group u32 │ id                ─► consumer, time and number of its deliveries
 *     OWNED     group u32 │ consumer u32 │ id ─► nothing: the pending entries of each consumer
 *     OWNED     group u32 │ 0 u32 │ time u64 │ id ─► nothing: the index
 *
 * The *index* orders the pending entries by their delivery time. Only some groups have one, which
 * a further byte in their record says: stream_idle.c.
 *
 * A consumer's active time is left out if it equals the seen time. It is stored only while
 * redis-compatibility is 8.4, so released servers and log entries never meet the longer record.
 *
 * So groups and consumers come in the order of their names, and counting is a difference of ranks.
 */
#ifndef TYPES_STREAM_STREAM_GROUPS_H
#define TYPES_STREAM_STREAM_GROUPS_H

#include "types/stream/stream.h"

enum record_kind {
    RECORD_FACTS = 0,
    RECORD_GROUP = 1,
    RECORD_CONSUMER = 2,
    RECORD_NAME = 3,
    RECORD_PENDING = 4,
    RECORD_OWNED = 5,
    RECORD_LARGE_VALUE = 6, /* stream.h */
};

/* ---- groups ---- */

/* The number of entries that a group has read was never counted, or can no longer be derived. */
static const int64_t ENTRIES_READ_UNKNOWN = -1;

struct stream_group {
    uint32_t number;
    uint32_t consumer_count; /* consumers that were ever created: the last one's number */
    struct stream_id last;   /* the last delivered entry */
    int64_t entries_read;    /* how many entries were added up to that one */
    bool has_index;
};

enum { GROUP_VALUE_SIZE = 32, /* without that byte */ GROUP_PROGRESS_OFFSET = 8 /* of `last` */ };

bool group_find(const struct stream *stream, struct slice name, struct stream_group *ret_group);

/* Stores a new or changed group. */
void group_put(struct stream *stream, struct slice name, const struct stream_group *group);

/* Removes the group with all of its records. */
void group_remove(struct stream *stream, struct slice name, const struct stream_group *group);

/* Notes that the group has delivered the entry, which is the next one after `last`. */
void group_advance(const struct stream *stream, struct stream_group *group, struct stream_id id);

/* Counts the entries that were removed before the group got to them as read, or makes the count
 * unknown. Without this, a trim or an XDEL would leave a lag that never returns to 0. */
void group_skip_removed(const struct stream *stream, struct stream_group *group);

/* Returns how many entries the group has not read yet. Returns false if that is unknown. */
bool group_lag(const struct stream *stream, const struct stream_group *group, int64_t *ret_lag);

/* ---- consumers ---- */

static const int64_t NEVER_ACTIVE = -1;

struct stream_consumer {
    uint32_t number;
    uint64_t seen_ms;
    int64_t active_ms; /* when it last got new or claimed entries, or NEVER_ACTIVE */
};

bool consumer_find(const struct stream *stream, const struct stream_group *group, struct slice name,
                   struct stream_consumer *ret_consumer);

/* Marks the consumer as seen at the map's time, and returns it. `is_active`: it gets new or claimed
 * entries. Creates it if necessary, which also changes `group`. */
struct stream_consumer consumer_see(const struct map *map, struct stream *stream,
                                    struct stream_group *group, struct slice name, bool is_active);

/* The same with the times of a loaded stream. */
struct stream_consumer consumer_load(const struct map *map, struct stream *stream,
                                     struct stream_group *group, struct slice name,
                                     uint64_t seen_ms, int64_t active_ms);

/* Removes the consumer with its pending entries. */
void consumer_remove(struct stream *stream, const struct stream_group *group, struct slice name,
                     const struct stream_consumer *consumer);

/* Finds the name of a consumer, which is valid until the next write. */
bool consumer_find_name(const struct stream *stream, const struct stream_group *group,
                        uint32_t number, struct slice *ret_name);

/* The same for a consumer that exists. */
struct slice consumer_name(const struct stream *stream, const struct stream_group *group,
                           uint32_t number);

/* ---- pending entries ---- */

struct stream_pending {
    struct stream_id id;
    uint32_t consumer; /* 0: new */
    uint64_t delivered_ms;
    uint64_t deliveries;
};

bool pending_find(const struct stream *stream, const struct stream_group *group,
                  struct stream_id id, struct stream_pending *ret_pending);

/* Stores a new or changed pending entry for this consumer. */
void pending_put(struct stream *stream, const struct stream_group *group,
                 const struct stream_pending *pending, uint32_t consumer);

void pending_remove(struct stream *stream, const struct stream_group *group,
                    const struct stream_pending *pending);

/* Add an entry to the index, or remove it. pending_put and pending_remove do that themselves. */
void pending_index(struct stream *stream, const struct stream_group *group,
                   const struct stream_pending *pending);
void pending_unindex(struct stream *stream, const struct stream_group *group,
                     const struct stream_pending *pending);

enum { INDEX_KEY_SIZE = 1 + 2 * sizeof(uint32_t) + sizeof(uint64_t) + STREAM_ID_SIZE };

static inline bool record_is_of_index(struct slice key)
{
    return key.size == INDEX_KEY_SIZE && key.data[0] == RECORD_OWNED;
}

/* ---- walking ---- */

/* A range of records whose keys share a prefix. */
struct record_range {
    const struct elements *records;
    struct elements_place place;
    size_t prefix_size; /* bytes of a key before the part that differs */
    uint64_t count;     /* records that are left */
};

struct record_range groups_of(const struct stream *stream);
struct record_range consumers_of(const struct stream *stream, const struct stream_group *group);

/* Returns the pending entries of a consumer, or of the whole group if that is 0, from an id on. */
struct record_range pending_of(const struct stream *stream, const struct stream_group *group,
                               uint32_t consumer, struct stream_id from);

/* Returns the entries of the group's index, from a delivery time on. */
struct record_range pending_by_time(const struct stream *stream, const struct stream_group *group,
                                    uint64_t from_ms);

/* Return the next record, or false at the end. Names are valid until the next write. */
bool next_group(struct record_range *range, struct slice *ret_name, struct stream_group *ret_group);
bool next_consumer(struct record_range *range, struct slice *ret_name,
                   struct stream_consumer *ret_consumer);
bool next_pending(const struct stream *stream, const struct stream_group *group,
                  struct record_range *range, struct stream_pending *ret_pending);

/* The same for a record of any kind: returns the part of its key after the prefix. */
bool next_key(struct record_range *range, struct slice *ret_rest);

/* Returns the number at an offset of a key. */
uint32_t record_number(struct slice key, size_t offset);

#endif
