/* Backups that clients fetch: backup.c. */
#ifndef FRONT_NATIVE_BACKUP_H
#define FRONT_NATIVE_BACKUP_H

#include "io/io.h"
#include "node/reads.h"
#include "storage/snapshot.h"
#include "wire/backup.h"

struct client_connection;
struct front;
struct kvapp_node;

enum {
    BACKUPS_MAX = 2,        /* backups that run at the same time */
    BACKUP_WAITING_MAX = 8, /* unanswered requests of one backup */
};

enum backup_state {
    BACKUP_IDLE,
    BACKUP_ASKED,
    BACKUP_CONFIRMING, /* waits for the read index */
    BACKUP_TAKING,     /* waits for a snapshot */
    BACKUP_OPENING,
    BACKUP_READY,
};

struct backup {
    struct kvapp_node *node;
    struct client_connection *connection; /* NULL: the place is free */
    enum backup_state state;
    uint64_t term; /* the term in which the heartbeat round was requested */
    struct read_round round;
    uint64_t index;     /* in BACKUP_TAKING: the snapshot should contain this entry */
    uint64_t index_min; /* If no snapshot can be written, one with this entry will do. */
    struct storage_snapshot_file source;
    bool reading; /* The storage is reading the bytes for the oldest request. */
    struct backup_request requests[BACKUP_WAITING_MAX]; /* the oldest first */
    size_t request_count;
    /* when the oldest request began to wait, or when the last one was answered */
    uint64_t since_us;
    struct io_timer timer;
};

/* backup.c */
void backups_init(struct front *front);
/* Handles a received backup request. Returns 0, or an error if its bytes are malformed. */
int backup_take(struct client_connection *connection, struct slice payload);
/* Requests the read index for backups that began in this turn. */
void backups_ask(struct kvapp_node *node);
void backups_step(struct kvapp_node *node);
/* Ends the backup of a connection that is being closed, if it has one. */
void backup_lost(struct client_connection *connection);

#endif
