/*
 * The scripts that clients have sent, by their SHA-1, for EVALSHA. Each server has its own cache,
 * which it loses when it stops: a client that gets the error NOSCRIPT sends the script again.
 */
#ifndef SCRIPTS_STATE_SCRIPT_CACHE_H
#define SCRIPTS_STATE_SCRIPT_CACHE_H

#include "base/lru_cache.h"

enum {
    SCRIPT_DIGEST_SIZE = 40, /* hexadecimal digits */
    SCRIPT_CACHE_SIZE_MIN = 8 * 1024 * 1024,
    SCRIPT_CACHE_SIZE_MAX = 128 * 1024 * 1024,
    SCRIPT_HINTS = 64,
};

/* When the cache is full, the least recently used script is removed. */
struct script_cache {
    struct lru_cache texts;
    /* The digests of recent scripts, by a fast hash of their text. Many clients send the whole text
     * with each call, and SHA-1 takes longer than running a short script. */
    char hints[SCRIPT_HINTS][SCRIPT_DIGEST_SIZE];
};

/* Computes a script's SHA-1 as text, with a zero byte at the end. */
void script_digest(struct slice text, char ret_digest[SCRIPT_DIGEST_SIZE + 1]);

/* Returns a script's binary SHA-1, valid until the next call. `digests` keeps recent results by a
 * fast hash of the text, since SHA-1 often takes longer than the script. Never pauses, because the
 * text may belong to a request that fails during a pause. */
struct slice script_recall_sha(struct lru_cache *digests, struct slice text);

/* Returns whether the script is cached, and in either case its digest. */
bool script_cache_has(struct script_cache *cache, struct slice text,
                      char ret_digest[SCRIPT_DIGEST_SIZE + 1]);

void script_cache_clear(struct script_cache *cache);

/* Adds a copy of a script that is not cached yet. The cache may take `size_max` bytes, but at least
 * SCRIPT_CACHE_SIZE_MIN. */
void script_cache_add(struct script_cache *cache, struct slice text,
                      const char digest[SCRIPT_DIGEST_SIZE + 1], size_t size_max);

/* Finds a script by its digest, ignoring case. The text is borrowed until the next script is
 * added. */
bool script_cache_find(struct script_cache *cache, struct slice digest, struct slice *ret_text);

/* Whether script_has_password holds for the script with this digest; `if_unknown` if the script is
 * not cached. */
bool script_cache_has_password(struct script_cache *cache, struct slice digest, bool if_unknown);

#endif
