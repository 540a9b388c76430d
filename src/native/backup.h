/* Backups that clients fetch: backup.c. */
#ifndef NATIVE_BACKUP_H
#define NATIVE_BACKUP_H

#include "cluster/interface/backup_readers.h"
#include "cluster/requests/request.h"
#include "io/io.h"
#include "wire/native_frames/backup.h"

struct client_connection;
struct front;
struct kvapp_node;

enum {
    BACKUPS_MAX = 2,        /* backups that run at the same time */
    BACKUP_WAITING_MAX = 8, /* unanswered requests of one backup */
};

enum backup_state {
    BACKUP_IDLE,
    BACKUP_CONFIRMING, /* waits for the read index */
    BACKUP_TAKING,     /* waits for a snapshot */
    BACKUP_OPENING,
    BACKUP_READY,
};

struct backup {
    struct front *front;
    struct client_connection *connection; /* NULL: the slot is free */
    enum backup_state state;
    struct caller caller; /* of the read that confirms it */
    uint64_t number;      /* counts the backups in this slot; also the id of the confirming read */
    struct snapshot_reader source;
    bool reading; /* The storage is reading the bytes for the oldest request. */
    struct backup_request requests[BACKUP_WAITING_MAX]; /* the oldest first */
    size_t request_count;
    /* when the oldest request began to wait, or when the last one was answered */
    uint64_t since_us;
    struct io_timer timer;
};

/* backup.c */
void backups_init(struct front *front);
void backups_done(struct front *front);
/* Handles a received backup request. Returns 0, or an error if its bytes are malformed. */
int backup_take(struct client_connection *connection, struct slice payload);
void backups_step(struct kvapp_node *node);
/* Ends the backup of a connection that is being closed, if it has one. */
void backup_lost(struct client_connection *connection);

#endif
