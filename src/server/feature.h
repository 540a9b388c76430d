/*
 * What a feature adds to a server. Each feature defines `struct feature` in its feature.h, and
 * src/feature_list.h lists them. The core calls the hooks through the features_* functions at the
 * end of this file, which src/features_server.c defines.
 *
 * Protocols, observers and the console's pages are not hooks: a feature registers them in `init`.
 */
#ifndef SERVER_FEATURE_H
#define SERVER_FEATURE_H

#include "cluster/feature.h"
#include "server/metrics/statistics.h"
#include "server/route.h"

struct client_connection;
struct command_rows;
struct kvapp_node;
struct map;
struct redis_hooks;
struct redis_index;

/* The places in a turn where features run. parts.c shows what comes before and after each. */
enum turn_slot {
    BEFORE_PROPOSAL = 1,
    AFTER_APPLY,
    BEFORE_SNAPSHOT,
    AFTER_SNAPSHOT,
    AFTER_ACTIVITY,
    BEFORE_READS,
    AFTER_READS,
    RESUME_SERVERS,
    RESUME_CLIENTS,
    /* A witness has a turn of its own, which runs only these. */
    WITNESS_AFTER_STORE,
    WITNESS_RESUME,
};

/* A part of the turn. Each function may be NULL. */
struct part {
    enum turn_slot slot;
    void (*step)(struct kvapp_node *node);
    /* Returns when the part needs a turn; UINT64_MAX: never. */
    uint64_t (*wake_us)(struct kvapp_node *node);
    /* Whether it has no open request. A stopping server waits briefly for that. */
    bool (*is_drained)(const struct kvapp_node *node);
    /* Ends its open requests: they were not executed, or their outcome is unknown. */
    void (*stop)(struct kvapp_node *node);
};

enum { FEATURE_PARTS_MAX = 4 };

/* Each hook may be NULL. */
struct feature {
    struct cluster_feature cluster;

    /* ---- the server's life ---- */
    /* Called before the ports open. `done` runs in the reverse order of the list. */
    void (*init)(struct kvapp_node *node);
    void (*done)(struct kvapp_node *node);
    /* When the server closes, `cancel` ends background work, and `close` then starts to close
     * connections. The server exits once every `is_closed` returns true. */
    void (*cancel)(struct kvapp_node *node);
    void (*close)(struct kvapp_node *node);
    bool (*is_closed)(const struct kvapp_node *node);

    /* ---- the turn ---- */
    struct part parts[FEATURE_PARTS_MAX];
    void (*on_replies_sent)(struct front *front); /* after the clients' replies are flushed */

    /* ---- requests ---- */
    /* The row tables of the commands that connections execute themselves, terminated by NULL. */
    const struct command_rows *const *commands;
    /* Its hooks into Redis connections. Only the Redis front looks inside. */
    const struct redis_hooks *redis_hooks;
    struct route_hooks route;
    /* A feature may have users besides the ACL users, as etcd does. These return whether it
     * requires its clients to log in as one of them, and whether it has a user of this name. */
    bool (*checks_own_users)(const struct map *map);
    bool (*has_own_user)(const struct map *map, struct slice name);

    /* ---- monitoring ---- */
    /* For each section of the statistics, the feature's rows. They follow those of the core. */
    statistics_rows_fn *const (*statistics)[SECTION_COUNT];
    /* Appends members to the JSON object that describes this server to the others. */
    void (*put_report)(struct front *front, struct buf *out);
    /* Appends details that only this client may see to the sentence of a health finding. */
    void (*put_finding_details)(const struct client_connection *connection, struct slice problem,
                                struct buf *out);
    /* Returns the bytes that the feature holds for clients, beyond their connections. */
    size_t (*client_memory)(const struct front *front);
};

void features_init(struct kvapp_node *node);
void features_done(struct kvapp_node *node);
void features_cancel(struct kvapp_node *node);
void features_close(struct kvapp_node *node);
bool features_are_closed(const struct kvapp_node *node);

void features_step(struct kvapp_node *node, enum turn_slot slot);
void features_stop(struct kvapp_node *node, enum turn_slot slot);
uint64_t features_wake_us(struct kvapp_node *node);
bool features_are_drained(const struct kvapp_node *node);
void features_on_replies_sent(struct front *front);

enum { FEATURES_MAX = 16 };

/* Fills the index with the commands of the store and of all connections. It needs no server. */
void features_index_commands(struct redis_index *index);

/* Lists the features' `redis_hooks` that are not NULL, and returns their number. */
size_t features_list_redis_hooks(const struct redis_hooks *ret_sets[FEATURES_MAX]);

bool features_check_own_users(const struct map *map);
bool features_have_own_user(const struct map *map, struct slice name);

void features_render(enum section section, struct renderer *renderer);
void features_put_report(struct front *front, struct buf *out);
void features_put_finding_details(const struct client_connection *connection, struct slice problem,
                                  struct buf *out);
size_t features_client_memory(const struct front *front);

#endif
