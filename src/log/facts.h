/*
 * The file FACTS: what a server must know before it has a state, or without ever having one. It is
 * replaced as a whole, and is optional, since the cluster tells a server most of it again.
 *
 *     checksum of the rest (u64) │ version (u32) │ state_size │ state_max │ index_memory (u64) │
 *     share_size in MiB (u32) │ keys, sized
 */
#ifndef LOG_FACTS_H
#define LOG_FACTS_H

#include "base/bytes.h"
#include "base/limits.h"

enum { FACTS_SIZE_MAX = 44 + REVOKED_KEYS_MAX * KEY_HASH_SIZE };

struct facts {
    /* What a witness has last heard from a leader. Both are 0 on a data member. */
    uint64_t state_size;
    uint64_t state_max;
    uint64_t index_memory; /* about what the search indexes take when they are complete */
    struct slice revoked;  /* a set of base/key_hash.h */
    uint64_t share_size;   /* see struct copy_response; whole MiB */
};

void facts_encode(const struct facts *facts, struct buf *out);
/* Ignores bytes after the end. Returns 0, KV_ERR_DAMAGED or KV_ERR_VERSION. */
int facts_decode(struct slice file, struct facts *ret_facts);

#endif
