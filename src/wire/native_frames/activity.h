/*
 * Client activity on a server: the most used keys, and command latencies. The byte format is in
 * activity.c and docs/reference/native-admin.md.
 */
#ifndef WIRE_NATIVE_FRAMES_ACTIVITY_H
#define WIRE_NATIVE_FRAMES_ACTIVITY_H

#include "wire/native_frames/frame.h"

/* What an entry is about, and what its two numbers are. */
enum activity_kind {
    ACTIVITY_KEY,           /* reads and writes */
    ACTIVITY_PREFIX,        /* the same for all keys with this prefix */
    ACTIVITY_CLIENT,        /* the same; the name is the address, the user and perhaps the name that
                               the client has set, separated by spaces */
    ACTIVITY_REDIS_COMMAND, /* requests since the server started, and their sum of microseconds */
    ACTIVITY_NATIVE_COMMAND, /* the same for clients of the native protocol */
    ACTIVITY_LARGE_KEY,      /* bytes of the value, and its type: enum value_type */
    ACTIVITY_LARGE_ETCD_KEY, /* the same */
    ACTIVITY_PREFIX_MEMORY,  /* bytes and number of the keys with this prefix */
    ACTIVITY_TYPE_MEMORY,    /* the same for the keys of the type with this name */
    ACTIVITY_MEMORY_SCAN,    /* records that the last four kinds cover, and all records */
    ACTIVITY_OMITTED,        /* none; the database has keys, but the user may not select it */
    ACTIVITY_KINDS,
};

/* etcd's keyspace, in the kinds after ACTIVITY_LARGE_KEY. The released kinds report it as 0. */
enum { ACTIVITY_ETCD_DATABASE = 255 };

struct activity_entry {
    enum activity_kind kind;
    uint32_t database; /* of a key or prefix */
    uint64_t numbers[2];
    struct slice name;
};

struct activity_response {
    uint64_t request_id;
    uint64_t id;        /* of the server that replies */
    uint64_t time_us;   /* on the server's own clock */
    uint64_t window_us; /* how long the reads and writes were counted; 0: counting starts now */
    uint64_t reads;     /* of keys */
    uint64_t writes;
    uint64_t keys;    /* in the Redis databases that the user may select */
    uint64_t visited; /* how many of them the server has scanned */
    uint32_t count;
    struct slice entries; /* encoded; activity_entry_next reads them */
};

/* These follow the rules of native.h. */
void activity_request_encode(uint64_t request_id, struct buf *out);
int activity_request_decode(struct slice payload, uint64_t *ret_request_id);
void activity_entry_encode(const struct activity_entry *entry, struct buf *out);
/* Reads the next entry of a response that was decoded. Returns false at the end. */
bool activity_entry_next(struct reader *entries, struct activity_entry *ret_entry);
void activity_response_encode(const struct activity_response *response, struct buf *out);
int activity_response_decode(struct slice payload, struct activity_response *ret_response);

#endif
