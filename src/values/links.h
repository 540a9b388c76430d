/*
 * Links: the sources that the cluster follows during a migration (commands/admin/follow.h). Each is
 * an item of MIGRATION_DATABASE, so digests, snapshots and backups have it. Numbers are u64:
 *
 *     key      "link:" name
 *     value    keyspace u8 │ epoch │ lag │ noted_ms │ source, position, phase and error, each sized
 */
#ifndef VALUES_LINKS_H
#define VALUES_LINKS_H

#include "values/map.h"

enum { LINKS_COUNT_MAX = 1024, LINK_TEXT_SIZE = 256 /* with the zero byte */ };

/* Its texts are printable ASCII, because pages and terminals show them. */
struct source_link {
    char name[LINK_TEXT_SIZE];
    enum followed_keyspace keyspace;
    uint64_t epoch;    /* of the program that owns the link */
    uint64_t lag;      /* in bytes or revisions, as that program last reported it, */
    uint64_t noted_ms; /* and the cluster time of that report */
    char source[LINK_TEXT_SIZE];
    char position[LINK_TEXT_SIZE]; /* in the source's history; only the program interprets it */
    char phase[LINK_TEXT_SIZE];
    char error[LINK_TEXT_SIZE]; /* why the link is broken; empty: it is not */
};

bool link_find(const struct map *map, const char *name, struct source_link *ret_link);

/* Replaces `link` with the next one by name, or returns false. Begin with an empty name. */
bool link_next(const struct map *map, struct source_link *link);

/* Counts the links of these keyspaces (bits of enum followed_keyspace). `ret_last` may be NULL. */
size_t links_count(const struct map *map, unsigned keyspaces, struct source_link *ret_last);

/* Both select MIGRATION_DATABASE, and update map->followed. */
void link_store(struct map *map, const struct source_link *link);
void link_remove(struct map *map, const char *name);

/* Sets map->followed from the items of a snapshot. Returns false if a link is malformed. */
bool links_load(struct map *map);

/* Copies a text. Shortens it to fit, and replaces unprintable bytes with question marks. */
void link_set_text(char text[LINK_TEXT_SIZE], struct slice bytes);

#endif
