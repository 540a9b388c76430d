/*
 * Links: the sources that the cluster follows during a migration (store/records/follow.h).
 * Each is an item of MIGRATION_DATABASE, so digests, snapshots and backups include it. Numbers are
 * u64:
 *
 *     key      "link:" name
 *     value    keyspace u8 │ epoch │ lag │ noted_ms │ source, position, phase and error, each sized
 *
 * From feature level 9, a link also has records: what `kvapp migrate` must remember between its
 * runs, such as the users that it has created. They are removed with the link.
 *
 *     key      "record:" link │ 0 │ name
 */
#ifndef STORE_VALUES_LINKS_H
#define STORE_VALUES_LINKS_H

#include "store/values/map.h"

enum { LINKS_COUNT_MAX = 1024, LINK_TEXT_SIZE = 256 /* with the zero byte */ };

/* Phases that servers or other runs of `kvapp migrate` interpret. */
#define LINK_PHASE_CONNECTING "connecting" /* The source is unreachable since noted_ms. */
#define LINK_PHASE_COPYING "copying"
#define LINK_PHASE_FOLLOWING "following"
#define LINK_PHASE_FENCED "fenced"     /* Never noted: it is shown for LINK_RECORD_FENCED. */
#define LINK_PHASE_DIVERGED "diverged" /* The cluster may have writes that the source lacks. */
#define LINK_PHASE_FAILED "failed"     /* The copy differs from the source. */

/* Records that servers interpret. Both are decimal numbers. */
#define LINK_RECORD_SITE "site" /* The source is kvapp: its last revision; 0: unknown */
/* When a cut-over began to fence the source, in Unix ms; 0: it was abandoned. */
#define LINK_RECORD_FENCED "fenced"
/* 1: the link's program can follow a split of this shard. It is written only from feature level 12,
 * because older servers would refuse that split. */
#define LINK_RECORD_SPLITS "splits"

/* The records of losses: store/records/link_losses.h. */
#define LINK_RECORD_LOSS "loss:"
#define LINK_RECORD_SKIP "skip:"
#define LINK_RECORD_GUARDED "guarded"

/* Records that servers only pass on: see link_passes_record. */
#define LINK_RECORD_ORIGIN "origin" /* which server or history the source was */
#define LINK_RECORD_SLOTS "slots"   /* a digest of a Redis Cluster's slots */

/* The position of a Redis link whose full sync has not stored a key yet. */
#define POSITION_NOTHING_COPIED "copy 0"

/* Records that belong to no link, and that servers write from feature level 12 on. */
/* With a link's name: the source of that link, a site that a takeover has not fenced yet. */
#define RECORD_TAKEOVER "takeover:"
/* Since when etcd's leases are held (etcd/state/import.h), in cluster time. */
#define RECORD_HELD_LEASES "held-leases"

/* A random number by which standby sites recognize this history. A restore or recovery removes it.
 */
#define RECORD_HISTORY_ID "history-id"

/* A further bit of map->followed: a Redis link is partial, so the keys must not be read. */
enum { FOLLOWED_PARTIAL = 4 };

/* All strings are printable ASCII, because they are shown in web pages and terminals. */
struct source_link {
    char name[LINK_TEXT_SIZE];
    enum followed_keyspace keyspace;
    uint64_t epoch;    /* of the program that owns the link */
    uint64_t lag;      /* in bytes or revisions, as that program last reported it, */
    uint64_t noted_ms; /* and the cluster time of that report */
    char source[LINK_TEXT_SIZE];
    char position[LINK_TEXT_SIZE]; /* in the source's history */
    char phase[LINK_TEXT_SIZE];
    char error[LINK_TEXT_SIZE]; /* why the link is broken; empty: it is not */
};

static inline bool link_is_broken(const struct source_link *link)
{
    return link->error[0] != '\0' || strcmp(link->phase, LINK_PHASE_FAILED) == 0;
}

bool link_find(const struct map *map, const char *name, struct source_link *ret_link);

/* Replaces `link` with the next one by name, or returns false. Begin with an empty name. */
bool link_next(const struct map *map, struct source_link *link);

/* Counts the links of these keyspaces (bits of enum followed_keyspace). `ret_last` may be NULL. */
size_t links_count(const struct map *map, unsigned keyspaces, struct source_link *ret_last);

/* Whether a link with this position has copied only a part of its source. Such positions are "copy
 * ..." for Redis, and have three numbers for etcd. */
bool link_position_is_partial(enum followed_keyspace keyspace, const char *position);

/* Whether the state lacks keys, because a link is in the middle of a full sync. */
bool links_are_partial(const struct map *map);

/* Both select MIGRATION_DATABASE, and update map->followed. */
void link_store(struct map *map, const struct source_link *link);
void link_remove(struct map *map, const char *name);

/* Stores a record, or removes it if the value is empty. Selects MIGRATION_DATABASE. */
void link_record(struct map *map, const char *link, struct slice name, struct slice value);

/* Replaces `name` and `value` with the link's next record, or returns false. Begin with an empty
 * name. */
bool link_next_record(const struct map *map, const char *link, struct buf *name, struct buf *value);

/* Reads a numeric record. Returns false if the record is missing or is not a number. */
bool link_find_number(const struct map *map, const char *link, const char *name,
                      uint64_t *ret_number);

/* ---- splits ---- */

#define LINK_SPLIT_NAME "kvapp-split" /* in a source's stream: store/records/source.h */

/* Whether the links allow this shard to be split. One that only blocks writes does not. */
bool links_allow_split(const struct map *map);

/* Whether a cut-over has recorded its intent. It must find the shards that it has counted. */
bool links_are_being_cut_over(const struct map *map);

/* Whether a link passes this record on when it branches, or when its shard is split. The others,
 * such as losses, are kept up to date in one place only. */
bool link_passes_record(struct slice name);

/* Whether a standby site has followed this history, at feature level 12 or later. */
bool links_have_history_id(const struct map *map);

/* Gives all Redis links a new epoch, so that their program notices a split. */
void links_revoke(struct map *map);

/* Around the entry that clears a child's MIGRATION_DATABASE: saves and restores the Redis links and
 * RECORD_HISTORY_ID. */
void links_save_for_child(const struct map *map, struct buf *out);
void links_inherit(struct map *map, struct slice saved);

/* Sets map->followed from the items of a snapshot. Returns false if a link is malformed. */
bool links_load(struct map *map);

/* Copies a text. Shortens it to fit, and replaces unprintable bytes with question marks. */
void link_set_text(char text[LINK_TEXT_SIZE], struct slice bytes);

#endif
