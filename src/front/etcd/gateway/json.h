/*
 * Turns JSON into Protocol Buffers and back, by the schema and by the usual mapping: bytes are
 * base64, numbers of 64 bits are strings, enums are names. There are no sockets here, so tests and
 * the fuzzer give it bytes directly.
 */
#ifndef FRONT_ETCD_GATEWAY_JSON_H
#define FRONT_ETCD_GATEWAY_JSON_H

#include "front/etcd/gateway/schema.h"

enum {
    /* Objects and arrays within each other. Each of 128 nested transactions takes three. */
    JSON_DEPTH_MAX = 400,
    JSON_ERROR_SIZE = 160,
};

/* ---- from_json.c ---- */

/* Finds where an object ends while its text arrives. Zeroed: at its start. */
struct json_scan {
    size_t at; /* bytes that were looked at */
    size_t depth;
    bool is_in_string;
};

/* `text` begins with the bytes of the previous call. Returns true when scan->at is behind the
 * object, or behind the first byte of something that is no object. */
bool json_scan_object(struct json_scan *scan, struct slice text);

/* Appends the message that an object stands for, and ignores unknown fields. If the text is no such
 * object, returns false with a sentence in `error`, and `out` may have any bytes. */
bool json_to_message(struct slice text, const struct schema_field *fields, struct buf *out,
                     char error[JSON_ERROR_SIZE]);

/* ---- to_json.c ---- */

/* An object that is being written. The elements of a repeated field must follow each other. */
struct json_object {
    const struct schema_field *fields;
    const struct schema_field *last; /* the field that was written last; NULL: none */
};

void json_object_begin(struct json_object *object, const struct schema_field *fields,
                       struct buf *out);
/* Writes the fields that are whole at the start of `bytes`. Returns how many bytes they had. */
size_t json_object_put(struct json_object *object, struct slice bytes, struct buf *out);
void json_object_end(const struct json_object *object, struct buf *out);

#endif
