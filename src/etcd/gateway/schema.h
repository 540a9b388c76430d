/* The messages of etcd's API with their fields, and the paths at which the gateway takes them. */
#ifndef ETCD_GATEWAY_SCHEMA_H
#define ETCD_GATEWAY_SCHEMA_H

#include "base/bytes.h"

enum field_type {
    FIELD_BYTES,
    FIELD_STRING,
    FIELD_INT64,
    FIELD_UINT64,
    FIELD_UINT32,
    FIELD_BOOL,
    FIELD_ENUM,
    FIELD_MESSAGE,
};

/* A message is an array of fields whose last element has no name. */
struct schema_field {
    const char *name;
    uint32_t number;
    enum field_type type;
    bool is_repeated;
    const struct schema_field *message; /* of FIELD_MESSAGE */
    const char *const *values;          /* of FIELD_ENUM: the names from 0 on, then NULL */
};

struct schema_route {
    const char *path;   /* after "/v3/" */
    const char *method; /* its path in gRPC */
    const struct schema_field *request;
    const struct schema_field *response;
};

/* The last route has no path. */
extern const struct schema_route schema_routes[];

/* These return NULL if there is none. */
const struct schema_route *schema_route_at(struct slice path);
const struct schema_field *schema_field_numbered(const struct schema_field *message,
                                                 uint32_t number);
/* Ignores case, and also finds "range_end" as "rangeEnd". */
const struct schema_field *schema_find_field(const struct schema_field *message, struct slice name);

#endif
