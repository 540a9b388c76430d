/*
 * The client's side of the Redis protocol, for the shell and `kvapp migrate`: encodes requests, and
 * decodes RESP2 and RESP3 replies. The commands of a replication stream decode as arrays. Pure.
 */
#ifndef REDIS_RESP_RESP_CLIENT_H
#define REDIS_RESP_RESP_CLIENT_H

#include "base/bytes.h"
#include "kvapp/err.h"

struct response {
    char type;         /* + - : $ *, or RESP3's _ # , ( = ~ %; 0 if there is no value */
    int64_t number;    /* an integer or boolean, or the size of a string or array; -1 for null */
    struct slice text; /* borrowed: the string, status or error, or an array's encoded elements */
};

/* Takes one value from the front of `bytes`. Returns 0, KV_ERR_INCOMPLETE or KV_ERR_MALFORMED. */
int response_decode(struct slice *bytes, struct response *ret_value);

/* The same, but takes only the header of an array, set or map. Its elements are the next tokens. */
int response_decode_token(struct slice *bytes, struct response *ret_token);

/* Returns 0 for a scalar. A map's keys and values both count. */
uint64_t response_count_elements(const struct response *value);

/* Removes an array's first element and returns it. After the last element, the type is 0. */
struct response response_next(struct response *array);

/* Returns the value for `name` in an array of names and values. */
struct response response_field(struct response map, const char *name);

/* Whether the value is an error that starts with `prefix`. */
bool response_is_error(const struct response *value, const char *prefix);

/* Returns the value of "name:value" in the text of INFO, or an empty slice. */
struct slice info_field(struct slice info, const char *name);
/* The same for a number. Returns 0 if the field is missing. */
uint64_t response_info_number(struct slice info, const char *name);

/* Returns the text before the first `separator`, or all of it, and removes both from `text`. */
struct slice text_split(struct slice *text, char separator);

/* The arguments for "%.*s". */
#define SHOWN(slice) (int)(slice).size, (slice).size == 0 ? "" : (const char *)(slice).data

/* Append a command: the number of its words, and then each word. */
void request_begin(struct buf *out, size_t count);
void request_add(struct buf *out, struct slice word);
/* Appends a whole command. The list ends with NULL; WORDS builds one. */
void request_put(struct buf *out, const char *const *words);
/* The same, followed by a key, which may contain any bytes. */
void request_put_key(struct buf *out, const char *const *words, struct slice key);
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

#endif
