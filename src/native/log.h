/*
 * Serves marks and log entries to archivers (wire/native_frames/log.h). Each open request has a
 * slot:
 *
 *     mark   CONFIRMING ──a linearizable read has ended──► MARKING ──a mark can lie here──► reply
 *     read   READING ──the storage has the entries──► reply
 *
 * Entries are sent as they are stored. No write waits for a request, and a request retains nothing.
 */
#ifndef NATIVE_LOG_H
#define NATIVE_LOG_H

#include "cluster/interface/backup_readers.h"
#include "cluster/requests/request.h"
#include "store/records/archives.h"

struct client_connection;
struct front;

enum { LOG_SLOTS = 2 * ARCHIVES_MAX };

enum log_slot_state { LOG_SLOT_FREE, LOG_SLOT_CONFIRMING, LOG_SLOT_MARKING, LOG_SLOT_READING };

struct log_slot {
    enum log_slot_state state;
    struct client_connection *connection; /* NULL: no client waits, but a read may still run */
    struct log_request request;
    struct buf place; /* what the request borrows */
    uint64_t asked_ms;
    struct caller caller; /* of the linearizable read */
    uint64_t number;      /* the id of that read */
    struct storage_read read;
};

void log_slots_init(struct front *front);
void log_slots_done(struct front *front);
/* Handles a received LogRequest. Returns 0, or an error if its bytes are malformed. */
int log_slots_take(struct client_connection *connection, struct slice payload);
/* Call it once a turn, after entries were applied. */
void log_slots_step(struct kvapp_node *node);
/* Ends the requests of a connection that is being closed. */
void log_slots_lost(struct client_connection *connection);

#endif
