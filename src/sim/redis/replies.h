/* Decodes replies and encodes requests of Redis's protocol, independently of the server's code. */
#ifndef SIM_REDIS_REPLIES_H
#define SIM_REDIS_REPLIES_H

#include "base/bytes.h"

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

#endif
