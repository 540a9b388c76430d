#include "state/scripts/script_cache.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/pause.h"

#include <sha1.h>

enum { HASHED_CHUNK_SIZE = 64 * 1024, WORK_PER_BYTE = 2 };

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

void script_cache_clear(struct script_cache *cache)
{
    lru_cache_clear(&cache->texts);
}

void script_cache_add(struct script_cache *cache, struct slice text,
                      const char digest[SCRIPT_DIGEST_SIZE + 1], size_t size_max)
{
    const size_t room = size_max > SCRIPT_CACHE_SIZE_MIN ? size_max : SCRIPT_CACHE_SIZE_MIN;
    lru_cache_trim(&cache->texts, minus(room, text.size));
    uint8_t *copy = lru_cache_put(&cache->texts, slice_of(digest, SCRIPT_DIGEST_SIZE), text.size);
    if (text.size > 0) {
        memcpy(copy, text.data, text.size);
    }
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
    *ret_text = slice_of(NULL, 0);
    return lru_cache_find(&cache->texts, slice_of(lowered, sizeof lowered), ret_text);
}
