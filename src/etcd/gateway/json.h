/*
 * Turns JSON into Protocol Buffers and back, by the schema and by the usual mapping: bytes are
 * base64, 64-bit integers are strings, enums are names. There are no sockets here, so tests and the
 * fuzzer give it bytes directly.
 */
#ifndef ETCD_GATEWAY_JSON_H
#define ETCD_GATEWAY_JSON_H

#include "etcd/gateway/schema.h"

enum {
    /* The nesting limit for objects and arrays. Each of 128 nested transactions needs three
     * levels. */
    JSON_DEPTH_MAX = 400,
    JSON_ERROR_SIZE = 160,
};

/* ---- from_json.c ---- */

/* Finds the end of an object incrementally, as its text arrives. Zero it before each object. */
struct json_scan {
    size_t at; /* bytes that were looked at */
    size_t depth;
    bool is_in_string;
};

/* `text` must begin with the bytes of the previous call. Returns true when scan->at points past the
 * object, or past the first byte of a value that is not an object. */
bool json_scan_object(struct json_scan *scan, struct slice text);

/* Appends the Protocol Buffers encoding of a JSON object, ignoring unknown fields. If the object is
 * invalid, returns false with a message in `error`, and the contents of `out` are undefined. */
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
/* Writes the complete fields at the start of `bytes`. Returns the number of bytes consumed. */
size_t json_object_put(struct json_object *object, struct slice bytes, struct buf *out);
void json_object_end(const struct json_object *object, struct buf *out);

#endif
