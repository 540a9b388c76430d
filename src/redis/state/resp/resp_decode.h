/*
 * Decodes requests in Redis's protocol, RESP, versions 2 and 3, and requests that are typed as a
 * line ("inline"). It knows no commands: see store/commands/command_table.h.
 *
 * A request is an array of bulk strings, or a line of words:
 *
 *     *2 CR LF │ $3 CR LF GET CR LF │ $3 CR LF key CR LF          GET key CR LF
 *
 * Lengths are strict decimal numbers, and every limit is checked before memory is taken. The same
 * bytes give the same result and the same error, however the network split them. A line is
 * therefore rejected by its length, whether or not its end has already arrived.
 */
#ifndef REDIS_RESP_RESP_DECODE_H
#define REDIS_RESP_RESP_DECODE_H

#include "base/bytes.h"
#include "kvapp/err.h"
#include "store/commands/command_table.h"

enum {
    RESP_INLINE_MAX = 64 * 1024,             /* bytes of an inline request, or of a length's line */
    RESP_REQUEST_SIZE_MAX = 2 * 1024 * 1024, /* bytes of a usual request, with its lengths */
    RESP_ARGUMENTS_MAX = INT32_MAX,          /* as in Redis */
    /* as in Redis */
    RESP_ARGUMENT_SIZE_MAX = 512 * 1024 * 1024,
    /* the limits for unauthenticated clients, so that they cannot exhaust memory */
    RESP_STRANGER_ARGUMENTS_MAX = 10,
    RESP_STRANGER_ARGUMENT_SIZE_MAX = 16 * 1024,
};

enum { RESP_LARGE_ARGUMENT = 1 }; /* a result of resp_decode */

/* The state between two calls. A zero-initialised decoder is at the start of a request. */
struct resp_decoder {
    /* The caller sets it: the client has to log in first, so its requests must be short. */
    bool is_stranger;
    /* The caller may set these, too: */
    size_t size_max;  /* of a request; 0: RESP_REQUEST_SIZE_MAX */
    size_t count_max; /* of arguments; a request with more is discarded, too. 0: no limit */
    size_t bulk_max;  /* of an argument; a larger one is malformed. 0: RESP_ARGUMENT_SIZE_MAX */
    size_t usual_max; /* of an argument; a larger one is reported. 0: none is */
    bool keeps_large; /* The reported argument is decoded like others. */

    size_t at;        /* bytes of the request that have been examined */
    size_t from;      /* start of the unfinished line or argument */
    size_t expected;  /* arguments of the array that has begun; 0: none has begun */
    bool in_argument; /* the length of an argument is known, but some of its bytes are missing */
    size_t argument_size; /* while discarding: the bytes that are still missing */
    bool discards;        /* the request is too large, and its bytes are discarded on arrival */
    size_t *offsets;      /* offset and size of each argument found so far */
    size_t count;
    size_t capacity; /* arguments for which `offsets` and `arguments` have room */
    struct slice *arguments;
    struct buf text; /* inline arguments without their quotes; or the name of a discarded command */
    char error[128]; /* the reason in Redis's words: "Protocol error: ..." */
};

void resp_decoder_done(struct resp_decoder *decoder);

/* Returns the bytes that the decoder has allocated. */
size_t resp_decoder_memory(const struct resp_decoder *decoder);
/* Frees that memory if no request has begun. The last request's arguments become invalid. */
void resp_decoder_shrink(struct resp_decoder *decoder);

/*
 * Decodes the request at the front of `bytes`. Its arguments are borrowed from these bytes and from
 * the decoder, and stay valid until one of these changes. Returns
 *
 * - 0 with the request and its size. An empty line or an empty array is a request with no
 *   arguments.
 * - KV_ERR_INCOMPLETE: call again with the same bytes and more after them. They may have moved in
 *   memory. Nothing is examined twice.
 * - KV_ERR_MALFORMED: `error` gives the reason, without CR and LF. The decoder cannot continue.
 * - KV_ERR_VALUE_TOO_LARGE: an array was larger than `size_max`, and ends after *ret_size bytes.
 *   The request has only the command's name, or nothing if the name is long or empty. Before that,
 *   KV_ERR_INCOMPLETE comes with the number of bytes in *ret_size that need not be passed again, so
 *   hardly anything of such a request is kept. Otherwise that number is 0.
 * - RESP_LARGE_ARGUMENT: the next argument has `argument_size` bytes, which is above `usual_max`.
 *   The request has those before it, which take `from` bytes. This result comes again until the
 *   caller sets `keeps_large` or calls resp_decoder_leave.
 *
 * Redis ignores the two bytes after a length or an argument. Here they must be CR and LF. A zero
 * byte in a line has no special meaning.
 */
int resp_decode(struct resp_decoder *decoder, struct slice bytes, struct resp_request *ret_request,
                size_t *ret_size);

/* Returns the first argument of the array that has begun, or an empty slice if it has not arrived.
 * `bytes` are those of the last call. */
struct slice resp_decoder_name(const struct resp_decoder *decoder, struct slice bytes);

/* Treats the array that has begun, if any, as too large. `bytes` are those of the last call. */
void resp_decoder_discard(struct resp_decoder *decoder, struct slice bytes);

/* Abandons the request whose large argument was reported, and resets the decoder for a new one.
 * Returns the offset at which that argument's bytes begin. */
size_t resp_decoder_leave(struct resp_decoder *decoder);

#endif
