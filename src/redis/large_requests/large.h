/*
 * Requests that do not fit in one log entry. Their bytes go to the store as uploads, in parts
 * (store/large_values/uploads.h). There are two cases:
 *
 *     large_value.c     A string or an element is uploaded while it arrives, and is never buffered
 *                       whole. A short stand-in replaces it in the request.
 *     large_command.c   Any other request, or a transaction, is received and translated as usual.
 *                       Its command is uploaded, and a JOIN is sent in its place.
 *
 * upload.c sends the parts in both cases. A connection has one part in flight while it receives the
 * next one. Such a request has its own pipeline batch. After the reply, any remaining uploads are
 * dropped.
 */
#ifndef REDIS_LARGE_REQUESTS_LARGE_H
#define REDIS_LARGE_REQUESTS_LARGE_H

#include "redis/connection.h"
#include "store/large_values/uploads.h"

/* The maximum size of the commands of a request or transaction. It leaves room for the batch
 * header. */
enum { LARGE_COMMANDS_SIZE_MAX = STRING_SIZE_MAX - 1024 };

/* Receives the result of a part. Status 0 means that the store has the part. */
typedef void part_done(struct client_connection *connection, const struct result *result);

/* The uploads of a connection's request or transaction. */
struct redis_uploads {
    uint64_t id;
    uint32_t count;
    bool has_parts; /* The store may hold parts of these uploads. */

    struct upload newest;
    size_t sent_size; /* bytes of it that the store has, or that are in `part` */
    struct buf part;  /* the command that is in flight */
    part_done *on_done;
    struct retry retry; /* of that part; its deadline starts with the first failure */

    /* The request that is being received: */
    struct buf head;       /* its bytes up to the end of the current value, with the stand-ins */
    size_t stand_in_at;    /* the offset of the current stand-in */
    struct buf places;     /* the argument index of each uploaded value, u32 */
    struct buf references; /* an upload reference for each of these values */
    struct buf arguments;  /* struct slice: large_value_refer */
    struct buf error;      /* its reply if an upload has failed; else empty */

    struct buf join; /* what is sent in place of the batch's command; empty: nothing */
    size_t promised; /* its part of memory_account.promised */
};

/* ---- upload.c ---- */

/* Begins the connection's next upload. */
struct redis_uploads *upload_begin(struct client_connection *connection, size_t size);

/* Returns the maximum size of a part. */
size_t upload_part_size(const struct client_connection *connection);

/* Copies these bytes as the next part of the newest upload. */
void upload_take_part(struct client_connection *connection, struct slice bytes);

/* Sends that part, and resends it if the leader is lost. The connection waits until `on_done` is
 * called, which may happen before this function returns. If the connection is closed first,
 * `on_done` is not called. */
void upload_send(struct client_connection *connection, part_done *on_done);

/* Lets the store drop the connection's uploads. Later ones get another id. */
void uploads_drop(struct client_connection *connection);

/* ---- large_value.c ---- */

/*
 * Call it with an empty batch when the decoder has found a large argument after those of `request`.
 * `bytes` starts at the beginning of the request. Either tells the decoder to buffer the argument,
 * or makes the connection wait, normally for the upload. Returns the number of bytes consumed.
 */
size_t large_value_begin(struct client_connection *connection, const struct resp_request *request,
                         struct slice bytes);

/* Replaces the stand-ins of the newest request by references. Returns all references as one
 * slice. */
struct slice large_value_refer(struct redis_uploads *uploads, struct resp_request *request);

/* These functions are hooks (redis/hooks.h). */
enum redis_taken large_value_check(struct handler_call *call);
void large_value_taken(const struct handler_call *call);

/* ---- large_command.c ---- */

/* Whether the command that was made for the batch is too large to be sent as it is. */
bool large_command_needs_upload(const struct client_connection *connection);

/* The first call begins to upload that command, and returns an empty slice. If the upload fails,
 * the batch is answered with an error. Otherwise it is submitted again, and the next call returns
 * what is sent in place of the command. */
struct slice large_command_upload(struct client_connection *connection);

/* ---- large_room.c ---- */

/* Sets the decoder's limits on the size and the arguments of a request. */
void large_room_set_limits(const struct front *front, struct resp_decoder *decoder);

/* Call it before more of a request is decoded; `request` begins with its first byte. Returns true
 * if the connection now waits for memory. If the wait fails, the decoder discards the request. */
bool large_room_waits(struct client_connection *connection, struct slice request);

/* Returns the size to which RESTORE may decompress a value now. */
size_t large_room_expanded_max(struct memory_account *memory);

/* Call it after the newest request has failed to translate. If a cache can make room for its value,
 * this discards the error and returns true. The caller then returns REDIS_NEXT_BATCH. */
bool large_room_retries(struct client_connection *connection, const struct resp_writer *writer);

/* Whether a transaction's savepoint may not fit into the memory, so that it must run on a fork. */
bool large_room_needs_fork(const struct front *front, const struct pipeline_batch *transaction);

/* Returns the error code for exceeding this size limit: OOM if more memory would raise it. */
const char *large_room_error_code(size_t size_max);

/* Appends the error for a request or transaction for which there is not enough memory. */
void large_room_put_error(const struct resp_writer *writer);

#endif
