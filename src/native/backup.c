/*
 * Backups. A client fetches a snapshot file, one chunk per request.
 *
 *     begin ──► CONFIRMING ──a linearizable read has ended──► TAKING a snapshot
 *         ──► OPENING its file ──► READY: read, read, ... ──► end, or idle for too long
 *
 * A snapshot with at least the read index (Ongaro's thesis, 6.4) holds everything that was
 * acknowledged before the request. From then on the backup does not depend on leadership. While
 * there is no file yet, the oldest request gets an empty reply after a second, so that the client
 * knows that the server is working.
 */
#include "native/backup.h"

#include "server/connections/front.h"

#include "cluster/interface/migration.h"
#include "native/native.h"

#include <inttypes.h>

enum {
    NOT_YET_US = 1000 * 1000,
    IDLE_US = 30 * 1000 * 1000,
};

static struct backup *backup_of(struct front *front, const struct client_connection *connection)
{
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        if (front->native->backups[i].connection == connection) {
            return &front->native->backups[i];
        }
    }
    return NULL;
}

static struct request request_of(struct client_connection *connection, uint64_t request_id)
{
    return (struct request){.caller = &connection->caller, .id = request_id};
}

/* ---- requests and replies ---- */

static struct backup_request take_oldest(struct backup *backup)
{
    CHECK(backup->request_count > 0);
    struct backup_request oldest = backup->requests[0];
    backup->request_count--;
    memmove(backup->requests, backup->requests + 1,
            backup->request_count * sizeof backup->requests[0]);
    backup->since_us = io_now_us(backup->front->io);
    return oldest;
}

static void respond(struct client_connection *connection, const struct backup_response *response)
{
    struct buf *out = connection_reply_begin(connection);
    if (out != NULL) {
        backup_response_encode(response, out);
        connection_reply_end(connection);
    }
    const struct request request = request_of(connection, response->request_id);
    connection_finish(connection, &request);
}

static void answer_not_yet(struct backup *backup)
{
    const struct backup_response response = {.request_id = take_oldest(backup).request_id};
    respond(backup->connection, &response);
}

static void answer_piece(struct backup *backup, uint64_t offset, struct slice bytes)
{
    const struct storage_snapshot_offer *offer = &backup->source.file.offer;
    const struct backup_response response = {
        .request_id = take_oldest(backup).request_id,
        .index = offer->index,
        .term = offer->term,
        .file_size = offer->size,
        .offset = offset,
        .bytes = bytes,
    };
    respond(backup->connection, &response);
}

/* Frees the place of a backup that has ended. No request of it is open. */
static void leave(struct backup *backup)
{
    struct front *front = backup->front;
    CHECK(backup->request_count == 0);
    io_timer_cancel(front->io, &backup->timer);
    snapshot_reader_close(&backup->source);
    backup->reading = false;
    backup->connection = NULL;
    backup->state = BACKUP_IDLE;
}

static void end(struct backup *backup, int err, const char *sentence)
{
    if (err != KV_ERR_NOT_LEADER) {
        TRACE(backup->front->trace, TRACE_INFO, "backup ended: %s", sentence);
    }
    while (backup->request_count > 0) {
        const struct request request =
            request_of(backup->connection, take_oldest(backup).request_id);
        request_fail(&request, err, sentence);
    }
    leave(backup);
}

/* ---- the file ---- */

/* Answers the requests that need no data, and begins to read the piece for the next one. */
static void serve(struct backup *backup)
{
    uint64_t file_size = backup->source.file.offer.size;
    while (backup->state == BACKUP_READY && !backup->reading && backup->request_count > 0) {
        const struct backup_request *request = &backup->requests[0];
        if (request->action == BACKUP_BEGIN) {
            answer_piece(backup, 0, slice_of(NULL, 0));
        } else if (request->offset >= file_size) {
            answer_piece(backup, file_size, slice_of(NULL, 0));
        } else {
            backup->reading = true;
            snapshot_reader_read(&backup->source, request->offset, request->size);
        }
    }
}

static void on_file_done(struct snapshot_reader *source, int err, struct slice bytes,
                         const char *sentence)
{
    struct backup *backup = CONTAINER_OF(source, struct backup, source);
    backup->reading = false;
    if (err != 0) {
        end(backup, err, sentence);
        return;
    }
    if (backup->state == BACKUP_OPENING) {
        TRACE(backup->front->trace, TRACE_INFO,
              "backup started: snapshot at entry %" PRIu64 ", %" PRIu64 " bytes",
              source->file.offer.index, source->file.offer.size);
        backup->state = BACKUP_READY;
    } else {
        answer_piece(backup, backup->requests[0].offset, bytes);
    }
    serve(backup);
}

/* ---- stages of a turn ---- */

static void on_confirmed(struct caller *caller, const struct request *request,
                         const struct result *result)
{
    struct backup *backup = CONTAINER_OF(caller, struct backup, caller);
    if (backup->state != BACKUP_CONFIRMING || request->id != backup->number) {
        return;
    }
    if (result->reply.status != 0) {
        end(backup, KV_ERR_NOT_LEADER, NULL);
    } else {
        backup->state = BACKUP_TAKING;
        snapshot_reader_begin(&backup->source, caller->node, on_file_done);
    }
}

static void watch_time(struct backup *backup)
{
    uint64_t now_us = io_now_us(backup->front->io);
    if (backup->request_count > 0 && backup->state != BACKUP_READY &&
        now_us >= backup->since_us + NOT_YET_US) {
        answer_not_yet(backup);
    }
    bool idle = backup->request_count == 0;
    uint64_t due_us = backup->since_us + (idle ? IDLE_US : NOT_YET_US);
    if (now_us < due_us) {
        io_timer_set(backup->front->io, &backup->timer, due_us);
    } else if (idle) {
        end(backup, KV_ERR_TIMEOUT, "the client was idle for too long");
    }
}

/* Such a backup would replace complete ones. */
static bool would_be_partial(const struct backup *backup)
{
    struct migration migration;
    return backup->state == BACKUP_TAKING && view_migration(backup->front->node, &migration) &&
           migration.partial > 0;
}

void backups_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        struct backup *backup = &front->native->backups[i];
        if (would_be_partial(backup)) {
            end(backup, KV_ERR_REFUSED,
                "the data is incomplete, because a migration's full sync has not finished: try "
                "again when `kvapp migrate` has caught up");
        }
        if (backup->state == BACKUP_TAKING && snapshot_reader_open(&backup->source) &&
            backup->state == BACKUP_TAKING) {
            backup->state = BACKUP_OPENING;
        }
        if (backup->state != BACKUP_IDLE) {
            watch_time(backup);
        }
    }
}

/* ---- received requests ---- */

static void refuse(struct client_connection *connection, uint64_t request_id, int err,
                   const char *sentence)
{
    const struct request request = request_of(connection, request_id);
    request_fail(&request, err, sentence);
}

/* Adds a request to a backup. */
static void push(struct backup *backup, const struct backup_request *request)
{
    if (backup->request_count == BACKUP_WAITING_MAX) {
        refuse(backup->connection, request->request_id, KV_ERR_BUSY,
               "this backup has too many pending requests");
        return;
    }
    if (backup->request_count == 0) {
        backup->since_us = io_now_us(backup->front->io);
    }
    backup->requests[backup->request_count] = *request;
    backup->request_count++;
    serve(backup);
}

static void begin(struct client_connection *connection, const struct backup_request *request)
{
    struct front *front = connection->front;
    struct backup *backup = backup_of(front, connection);
    if (backup != NULL) {
        end(backup, KV_ERR_INVALID, "the client started another backup on the same connection");
    }
    if (!view_is_leader(front->node)) {
        refuse(connection, request->request_id, KV_ERR_NOT_LEADER, NULL);
        return;
    }
    backup = backup_of(front, NULL);
    if (backup == NULL) {
        refuse(connection, request->request_id, KV_ERR_BUSY,
               "too many backups are in progress on this server; try again later");
        return;
    }
    backup->connection = connection;
    backup->state = BACKUP_CONFIRMING;
    push(backup, request);
    submit_barrier(&backup->caller, ++backup->number, true);
}

int backup_take(struct client_connection *connection, struct slice payload)
{
    struct front *front = connection->front;
    struct backup_request request;
    int err = backup_request_decode(payload, &request);
    if (err != 0) {
        return err;
    }
    const struct request counted = request_of(connection, request.request_id);
    connection_accept(connection, &counted);
    struct backup *backup = backup_of(front, connection);
    if (request.action == BACKUP_BEGIN) {
        begin(connection, &request);
    } else if (request.action == BACKUP_END) {
        if (backup != NULL) {
            end(backup, KV_ERR_INVALID, "the transfer is complete");
        }
        const struct backup_response response = {.request_id = request.request_id};
        respond(connection, &response);
    } else if (backup == NULL) {
        refuse(connection, request.request_id, KV_ERR_INVALID,
               "no backup is in progress on this connection; start a new backup");
    } else {
        push(backup, &request);
    }
    return 0;
}

/* ---- all backups ---- */

void backup_lost(struct client_connection *connection)
{
    struct backup *backup = backup_of(connection->front, connection);
    if (backup != NULL) {
        end(backup, KV_ERR_CONNECTION, "the client disconnected");
    }
}

static void on_timer(struct io_timer *timer)
{
    (void)timer; /* The timer only wakes the server; the next turn checks the time. */
}

void backups_init(struct front *front)
{
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        front->native->backups[i] = (struct backup){.front = front};
        caller_init(&front->native->backups[i].caller, front->node, on_confirmed);
        io_timer_init(&front->native->backups[i].timer, on_timer);
    }
}

void backups_done(struct front *front)
{
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        caller_done(&front->native->backups[i].caller);
    }
}
