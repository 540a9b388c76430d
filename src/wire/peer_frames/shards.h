/*
 * Messages on a link between two shards: src/shards/README.md. Both sides may send each of them.
 * docs/reference/peer-protocol.md has the layouts.
 */
#ifndef WIRE_PEER_FRAMES_SHARDS_H
#define WIRE_PEER_FRAMES_SHARDS_H

#include "wire/native_frames/frame.h"

/* The first message of each side. */
struct shard_hello {
    uint32_t level; /* the newest feature level that the sender understands */
    uint64_t directory_id;
    uint32_t shard;       /* of the sender */
    uint64_t identity;    /* of the sender's row */
    struct slice refusal; /* why the sender closes the link; empty: it does not */
    /* Only on a link for tunnels, from the side that has connected. LEVEL_TUNNELS */
    uint64_t process; /* random, and not 0 */
    uint64_t link;    /* higher than that of the process's earlier links */
};

enum { SHARD_URL_SIZE = 320 };

/* How a member sees its own shard. It is sent on each change, and as a heartbeat. */
struct shard_status {
    uint64_t from; /* the id of the member */
    uint64_t term;
    uint64_t leader; /* 0: none is known */
    uint64_t commit_index;
    uint64_t users_version; /* the version of the users that is in force */
    bool is_serving;        /* The shard is assembled, and has its users. */
    bool offers_users;      /* The member can send exactly that version. */
    size_t reachable_count;
    uint64_t reachable[MEMBERS_MAX]; /* ids of members */
    uint64_t key_count;
    uint64_t memory;              /* bytes of the data */
    uint64_t memory_max;          /* of the member */
    bool serves_writes;           /* as in the member's health */
    uint64_t problems;            /* of its health: bit N is number N of enum health_problem */
    char console[SHARD_URL_SIZE]; /* the URL of its web console; empty: it has none */
};

/* The encoding of store/encoding/shard_directory.h. */
struct shard_directory_notice {
    struct slice directory;
};

/* Asks for the shared items after a name: store/slots/shared_items.h. */
struct shard_page_request {
    struct slice after;
    uint64_t base; /* A patch from this version will do; 0: none. LEVEL_SHARED_PATCHES */
};

struct shard_page {
    uint64_t version; /* 0: the sender has no page now */
    struct slice after;
    struct slice page;
};

/* A change of the users or settings, for shard 0. */
struct shard_relay {
    uint64_t tag;
    uint64_t users_version; /* by which the sender has checked the user's permissions */
    struct slice user;      /* empty: the default user, or the server */
    struct slice command;
};

struct shard_relay_result {
    uint64_t tag;
    uint64_t users_version; /* a version that has the change */
    struct slice sentence;  /* explains an error; may be empty */
    struct slice reply;     /* as reply_encode writes it */
};

/* These follow the rules of native.h. */
void shard_hello_encode(const struct shard_hello *hello, struct buf *out);
int shard_hello_decode(struct slice payload, struct shard_hello *ret_hello);
void shard_status_encode(const struct shard_status *status, struct buf *out);
int shard_status_decode(struct slice payload, struct shard_status *ret_status);
void shard_directory_notice_encode(const struct shard_directory_notice *notice, struct buf *out);
int shard_directory_notice_decode(struct slice payload, struct shard_directory_notice *ret_notice);
void shard_page_request_encode(const struct shard_page_request *request, struct buf *out);
int shard_page_request_decode(struct slice payload, struct shard_page_request *ret_request);
void shard_page_encode(const struct shard_page *page, struct buf *out);
int shard_page_decode(struct slice payload, struct shard_page *ret_page);
void shard_relay_encode(const struct shard_relay *relay, struct buf *out);
int shard_relay_decode(struct slice payload, struct shard_relay *ret_relay);
void shard_relay_result_encode(const struct shard_relay_result *result, struct buf *out);
int shard_relay_result_decode(struct slice payload, struct shard_relay_result *ret_result);

/* ---- searches ---- */

/* Asks for a shard's part of a search: search/state/merge/search_parts.h. */
struct shard_query {
    uint64_t tag;
    struct slice command; /* empty: cancels the query with this tag */
};

/* A chunk of the part, or an error. The chunks of one tag arrive in order. */
struct shard_query_result {
    uint64_t tag;
    int32_t status;        /* 0 or KV_ERR_* */
    uint32_t size;         /* of all chunks together */
    struct slice sentence; /* explains an error; may be empty */
    struct slice chunk;
};

/* These follow the rules of native.h. */
void shard_query_encode(const struct shard_query *query, struct buf *out);
int shard_query_decode(struct slice payload, struct shard_query *ret_query);
void shard_query_result_encode(const struct shard_query_result *result, struct buf *out);
int shard_query_result_decode(struct slice payload, struct shard_query_result *ret_result);

/* ---- splits ---- */

/* The message between the parent of a split and its new servers: src/shards/split/README.md. */

enum split_notice_kind {
    SPLIT_PROBE,    /* The leader asks for a report now, and another when `index` is applied. */
    SPLIT_PROGRESS, /* A new server has applied `index`, and has room for `value` bytes of state. */
    SPLIT_RELEASE,  /* The child begins after `index`, at the cluster time `value`. */
    SPLIT_REPAIRING, /* like SPLIT_PROGRESS, from a server that has lost its log */
    SPLIT_NOTICE_KINDS,
};

struct split_notice {
    enum split_notice_kind kind;
    uint64_t index;
    uint64_t value;
    uint64_t disk_capacity; /* in a report: bytes for the log and the snapshots; 0: unknown */
};

/* These follow the rules of native.h. */
void split_notice_encode(const struct split_notice *notice, struct buf *out);
int split_notice_decode(struct slice payload, struct split_notice *ret_notice);

#endif
