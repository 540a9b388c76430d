#include "cluster/requests/user_names.h"

#include "base/hash.h"
#include "store/encoding/origin.h"

enum { NAMES_SIZE_MAX = 1024 * 1024 };

uint64_t user_names_add(struct user_names *names, struct slice name)
{
    if (name.size == 0 || slice_equal(name, slice_of_string("default"))) {
        return 0;
    }
    const uint64_t hash = hash_bytes(name.data, name.size) | 1;
    const struct slice key = slice_of(&hash, sizeof hash);
    struct slice known;
    if (name.size <= ORIGIN_NAME_SIZE_MAX && !lru_cache_find(&names->by_hash, key, &known)) {
        lru_cache_trim(&names->by_hash, NAMES_SIZE_MAX);
        memcpy(lru_cache_put(&names->by_hash, key, name.size), name.data, name.size);
    }
    return hash;
}

struct slice user_names_find(struct user_names *names, uint64_t hash)
{
    struct slice name = slice_of(NULL, 0);
    return hash == 0 || lru_cache_find(&names->by_hash, slice_of(&hash, sizeof hash), &name)
               ? name
               : origin_unknown_user();
}

void user_names_done(struct user_names *names)
{
    lru_cache_clear(&names->by_hash);
}
