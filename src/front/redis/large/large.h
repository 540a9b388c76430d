/*
 * Requests that do not fit one log entry. Their bytes go to the store as uploads, in parts
 * (state/commands/large/uploads.h). There are two cases:
 *
 *     large_value.c     A string or an element is uploaded while it arrives, and is never here as a
 *                       whole. The request then has a short stand-in in its place.
 *     large_command.c   Any other request, or a transaction, is received and translated as usual.
 *                       Its command is uploaded, and a JOIN is sent in its place.
 *
 * upload.c sends the parts for both. A connection has one part on its way at a time, and receives
 * the next one meanwhile. Such a request has a pipeline batch of its own. When that is answered,
 * whatever is left of its uploads is dropped.
 */
#ifndef FRONT_REDIS_LARGE_LARGE_H
#define FRONT_REDIS_LARGE_LARGE_H

#include "front/redis/connection.h"
#include "state/commands/large/uploads.h"

/* Bytes of the commands of a request or transaction. That leaves room for their batch's header. */
enum { LARGE_COMMANDS_SIZE_MAX = STRING_SIZE_MAX - 1024 };

/* Takes the result of a part. With the status 0 the store has its bytes. */
typedef void part_done(struct client_connection *connection, const struct result *result);

/* The uploads of a connection's request or transaction. */
struct redis_uploads {
    uint64_t id;
    uint32_t count;
    bool has_parts; /* The store may have some. */

    struct upload newest;
    size_t sent_size; /* bytes of it that the store has, or that are in `part` */
    struct buf part;  /* the command that is on its way */
    part_done *on_done;
    struct retry retry; /* of that part; its deadline starts with the first failure */

    /* The request that is being received: */
    struct buf head;       /* its bytes up to the present value's end, with the stand-ins */
    size_t stand_in_at;    /* where the present one begins */
    struct buf places;     /* of its values that are uploads, each u32 */
    struct buf references; /* to these */
    struct buf arguments;  /* struct slice: large_value_refer */
    struct buf error;      /* its reply if an upload has failed; else empty */

    struct buf join; /* what is sent in place of the batch's command; empty: nothing */
    size_t promised; /* its part of memory_account.promised */
};

/* ---- upload.c ---- */

/* Begins the connection's next upload. */
struct redis_uploads *upload_begin(struct client_connection *connection, size_t size);

/* Returns the bytes that a part may have. */
size_t upload_part_size(const struct client_connection *connection);

/* Sends the next bytes of the newest upload, again if a leader is lost. The connection waits until
 * `on_done` is called. It is not called if the connection is closed meanwhile. */
void upload_send(struct client_connection *connection, struct slice bytes, part_done *on_done);

/* Lets the store drop the connection's uploads. Later ones get another id. */
void uploads_drop(struct client_connection *connection);

/* ---- large_value.c ---- */

/*
 * The decoder has found a large argument behind those of `request`, whose bytes begin `bytes`. The
 * batch is empty. Tells the decoder to keep the argument, or lets the connection wait. Returns how
 * many bytes it has used.
 */
size_t large_value_begin(struct client_connection *connection, const struct resp_request *request,
                         struct slice bytes);

/* Replaces the stand-ins of the newest request by references. Returns the bytes of all of them. */
struct slice large_value_refer(struct redis_uploads *uploads, struct resp_request *request);

/* These are the functions of the feature. */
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
 * if the connection now waits for memory. If that was in vain, the decoder discards the request. */
bool large_room_waits(struct client_connection *connection, struct slice request);

/* Returns the error code for exceeding this size limit: OOM if more memory would raise it. */
const char *large_room_error_code(size_t size_max);

/* Appends the error for a request or transaction that has found no memory. */
void large_room_put_error(const struct resp_writer *writer);

#endif
