/* Decodes replies and encodes requests of Redis's protocol, independently of the server's code. */
#ifndef SIM_REDIS_REPLIES_H
#define SIM_REDIS_REPLIES_H

#include "base/bytes.h"
#include "sim/clients/tcp_link.h"
#include "store/encoding/command.h"

struct redis_reply {
    char kind;         /* '+', '-', ':', '$' or '*'; in RESP3 also '_', '%' and '>' */
    bool null;         /* a null string or array */
    int64_t number;    /* the value of ':', or the number of elements that follow '*' */
    struct slice text; /* the text of '+', '-' and '$', borrowed */
};

/* Decodes the first value. Returns 0 and its size, KV_ERR_INCOMPLETE or KV_ERR_MALFORMED. */
int redis_reply_decode(struct slice bytes, struct redis_reply *ret_value, size_t *ret_size);

/* Decodes the value at *used and advances *used. Returns the same as redis_reply_decode. */
int redis_reply_next(struct slice bytes, struct redis_reply *ret_value, size_t *used);

/* Like redis_reply_next, but also advances past all elements of an array. */
int redis_reply_next_whole(struct slice bytes, struct redis_reply *ret_value, size_t *offset);

/* Like redis_reply_next, for a value that is known to be complete. */
struct redis_reply redis_reply_take(struct slice bytes, size_t *used);

/* Decodes `count` values. An array header and each of its elements count as one value each. Returns
 * their total size, or 0 if the input is incomplete. */
size_t redis_replies_decode(struct slice bytes, struct redis_reply *ret_values, size_t count);

/* Whether the text begins with this word. */
bool redis_reply_starts_with(const struct redis_reply *value, const char *word);

/* Formats a text, and appends each of its words with buf_put_sized. */
__attribute__((format(printf, 2, 3))) void redis_put_words(struct buf *words, const char *format,
                                                           ...);

/* Appends a request. `words` were written with buf_put_sized. */
void redis_request_encode(struct slice words, struct buf *out);

/* ---- uploads, and clients without a model ---- */

/* Makes the server upload this connection's requests in parts of `part_size` bytes. `id` is the
 * reply to CLIENT ID. Returns false if the server no longer has the connection. */
bool redis_use_parts(struct tcp_link *link, const struct redis_reply *id, size_t part_size);

/* Whether this run may have a client that checks its own replies, in a database that the model does
 * not know. A run has at most one, and none if it checks memory faults, uploads or the change
 * stream, because those checks need a model of all keys. */
bool unmodelled_client_may_run(const struct simulation *simulation);

/* Whether the command is from the client that uses `database`. All uploads count as that
 * client's. */
bool unmodelled_command(const struct command *command, uint8_t database);

#endif
