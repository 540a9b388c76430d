#include "scripts/state/script_cache.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/pause.h"
#include "redis/state/secrets.h"

#include <sha1.h>

enum { HASHED_CHUNK_SIZE = 64 * 1024, WORK_PER_BYTE = 2 };

/* The first byte of a cached value, before the text. SLOWLOG and MONITOR ask for each call. */
enum secrecy { SECRECY_UNKNOWN, SECRECY_NONE, SECRECY_PASSWORD };

void script_digest(struct slice text, char ret_digest[SCRIPT_DIGEST_SIZE + 1])
{
    STATIC_CHECK((int)SCRIPT_DIGEST_SIZE + 1 == (int)SHA1_DIGEST_STRING_LENGTH,
                 "the size in libmd");
    SHA1_CTX context;
    SHA1Init(&context);
    for (struct reader rest = reader_of(text); rest.left > 0;) {
        const struct slice chunk = reader_bytes(&rest, least(rest.left, HASHED_CHUNK_SIZE));
        SHA1Update(&context, chunk.data, chunk.size);
        pause_point(chunk.size * WORK_PER_BYTE);
    }
    CHECK(SHA1End(&context, ret_digest) != NULL);
}

struct slice script_recall_sha(struct lru_cache *digests, struct slice text)
{
    enum { DIGESTS_SIZE_MAX = 64 * 1024 };
    const uint64_t facts[] = {hash_bytes(text.data, text.size), text.size};
    const struct slice key = slice_of(facts, sizeof facts);
    struct slice known;
    if (lru_cache_find(digests, key, &known)) {
        return known;
    }
    lru_cache_trim(digests, DIGESTS_SIZE_MAX);
    uint8_t *sha = lru_cache_put(digests, key, SHA1_DIGEST_LENGTH);
    SHA1_CTX context;
    SHA1Init(&context);
    SHA1Update(&context, text.data, text.size);
    SHA1Final(sha, &context);
    return slice_of(sha, SHA1_DIGEST_LENGTH);
}

bool script_cache_has(struct script_cache *cache, struct slice text,
                      char ret_digest[SCRIPT_DIGEST_SIZE + 1])
{
    char *hint = cache->hints[hash_bytes(text.data, text.size) % SCRIPT_HINTS];
    struct slice cached;
    if (script_cache_find(cache, slice_of(hint, SCRIPT_DIGEST_SIZE), &cached) &&
        slice_equal(cached, text)) {
        memcpy(ret_digest, hint, SCRIPT_DIGEST_SIZE);
        ret_digest[SCRIPT_DIGEST_SIZE] = '\0';
        return true;
    }
    script_digest(text, ret_digest);
    memcpy(hint, ret_digest, SCRIPT_DIGEST_SIZE);
    return script_cache_find(cache, slice_of(hint, SCRIPT_DIGEST_SIZE), &cached);
}

void script_cache_clear(struct script_cache *cache)
{
    lru_cache_clear(&cache->texts);
}

void script_cache_add(struct script_cache *cache, struct slice text,
                      const char digest[SCRIPT_DIGEST_SIZE + 1], size_t size_max)
{
    const size_t room = size_max > SCRIPT_CACHE_SIZE_MIN ? size_max : SCRIPT_CACHE_SIZE_MIN;
    lru_cache_trim(&cache->texts, minus(room, text.size));
    uint8_t *copy =
        lru_cache_put(&cache->texts, slice_of(digest, SCRIPT_DIGEST_SIZE), 1 + text.size);
    copy[0] = SECRECY_UNKNOWN;
    slice_copy(copy + 1, text);
}

bool script_cache_find(struct script_cache *cache, struct slice digest, struct slice *ret_text)
{
    char lowered[SCRIPT_DIGEST_SIZE];
    if (digest.size != sizeof lowered) {
        return false;
    }
    for (size_t i = 0; i < sizeof lowered; i++) {
        uint8_t letter = digest.data[i];
        lowered[i] = (char)(letter >= 'A' && letter <= 'F' ? letter + ('a' - 'A') : letter);
    }
    struct slice value;
    if (!lru_cache_find(&cache->texts, slice_of(lowered, sizeof lowered), &value)) {
        return false;
    }
    *ret_text = slice_after(value, 1);
    return true;
}

bool script_cache_has_password(struct script_cache *cache, struct slice digest, bool if_unknown)
{
    struct slice text;
    if (!script_cache_find(cache, digest, &text)) {
        return if_unknown;
    }
    uint8_t *secrecy = (uint8_t *)(uintptr_t)text.data - 1;
    if (*secrecy == SECRECY_UNKNOWN) {
        *secrecy = script_has_password(text) ? SECRECY_PASSWORD : SECRECY_NONE;
    }
    return *secrecy == SECRECY_PASSWORD;
}
