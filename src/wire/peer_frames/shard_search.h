/*
 * Messages for a search across shards. Both sides of a link may send each of them.
 * docs/reference/peer-protocol.md has the layouts.
 */
#ifndef WIRE_PEER_FRAMES_SHARD_SEARCH_H
#define WIRE_PEER_FRAMES_SHARD_SEARCH_H

#include "wire/native_frames/frame.h"

/* Asks for a shard's part of a search: store/slots/search_parts.h. */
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

#endif
