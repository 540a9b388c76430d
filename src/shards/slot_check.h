/*
 * What would fail if this cluster had shards. Unless the setting check-slots is off, each server
 * counts such requests by reason, command and client. The counts are in memory only, and
 * `kvapp client shard check` collects them with KV.SLOTCHECK (shards/redis_cluster/slot_report.c).
 *
 * Each server also records what the stems of all keys need (redis/state/key_group.h). The shell
 * derives prefix rules from that.
 */
#ifndef SHARDS_SLOT_CHECK_H
#define SHARDS_SLOT_CHECK_H

#include "redis/members.h"
#include "redis/state/key_group.h"
#include "redis/state/slot_problems.h"

struct client_connection;
struct command;
struct front;

enum {
    SLOT_FINDINGS_MAX = 256, /* for each reason; the last one counts all further clients */
    SLOT_STEMS_MAX = 512,    /* Half of them are reserved for stems that have needs. */
    SLOT_TEXT_SIZE = 72,
};

enum slot_field { SLOT_COMMAND, SLOT_NAME, SLOT_LIBRARY, SLOT_USER, SLOT_HOST, SLOT_FIELDS };

struct slot_source {
    char fields[SLOT_FIELDS][SLOT_TEXT_SIZE]; /* printable, and padded with zeros */
};

struct slot_finding {
    uint64_t hash; /* of `source` */
    uint64_t count;
    uint64_t last_ms;
    struct slot_source source;
};

struct slot_stem {
    struct stem stem;
    uint8_t needs; /* bits of enum stem_need */
};

struct slot_check {
    uint64_t since_ms;
    uint64_t failure_count;             /* findings other than warnings since the process started */
    struct buf findings[SLOT_PROBLEMS]; /* struct slot_finding */
    struct buf stems;                   /* struct slot_stem, sorted */
    uint64_t reset_ms;                  /* the cluster time of the last KV.SLOTCHECK RESET */
};

/* Follows the setting. Call it once a turn. */
void slot_check_step(struct front *front);
void slot_check_reset(struct front *front);
void slot_check_done(struct slot_check *check);

void slot_source_set(struct slot_source *source, enum slot_field field, struct slice text);
/* Returns a source with the connection's user and host. */
struct slot_source slot_source_of(const struct client_connection *connection);

/* Counts each problem in the set once. */
void slot_check_count(struct front *front, uint16_t problems, const struct slot_source *source);

void slot_check_note_keys(struct front *front, const struct key_group *group);

/* Counts the problems of a checked native request. */
void slot_check_native(const struct client_connection *connection, const struct command *command);

#endif
