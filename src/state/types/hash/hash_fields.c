#include "state/types/hash/hash_fields.h"

#include "base/assert.h"
#include "state/values/element_value.h"
#include "state/values/map.h"

bool hash_get(const struct collection *hash, struct slice field, struct element *ret_field)
{
    struct elements_place place;
    struct element element;
    if (!elements_find(&hash->elements, field, &place) ||
        !elements_at(&hash->elements, &place, &element) || !hash_has(hash, &element)) {
        return false;
    }
    *ret_field = element;
    return true;
}

bool hash_put(struct collection *hash, struct slice field, struct element_value value,
              uint64_t expires_ms)
{
    struct elements_place place;
    if (!elements_find(&hash->elements, field, &place)) {
        elements_insert(&hash->elements, &place,
                        &(struct element){.key = field,
                                          .value = value.bytes,
                                          .expires_ms = expires_ms,
                                          .is_large = value.is_large});
        return true;
    }
    struct element before = {.expires_ms = 0};
    if (hash->expired_ms != 0) {
        (void)elements_at(&hash->elements, &place, &before);
    }
    const bool is_new = !hash_has(hash, &before);
    elements_set_value_until(&hash->elements, &place, value, expires_ms);
    return is_new;
}

bool hash_delete(struct collection *hash, struct slice field)
{
    struct elements_place place;
    struct element element;
    if (!elements_find(&hash->elements, field, &place) ||
        !elements_at(&hash->elements, &place, &element) || !hash_has(hash, &element)) {
        return false;
    }
    elements_remove(&hash->elements, &place);
    return true;
}

uint64_t hash_count(const struct collection *hash)
{
    uint64_t count = 0;
    struct elements_place place;
    struct element element;
    if (hash->expired_ms == 0) {
        return elements_count(&hash->elements);
    }
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &element)) {
        count += hash_has(hash, &element);
    }
    return count;
}

struct collection hash_without_expired(const struct collection *hash)
{
    struct collection copy = collection_new(TYPE_HASH);
    struct elements_place place;
    struct element element;
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &element)) {
        if (hash_has(hash, &element)) {
            (void)hash_put(&copy, element.key, field_value(&element), element.expires_ms);
        }
    }
    return copy;
}

/* Returns how many fields from the place on have expired, at most `count_max`. */
static uint64_t count_expired(const struct collection *hash, struct elements_place place,
                              uint64_t time_ms, uint64_t count_max)
{
    uint64_t count = 0;
    struct element field;
    while (count < count_max && elements_next(&hash->elements, &place, &field) &&
           field.expires_ms != 0 && field.expires_ms <= time_ms) {
        count++;
    }
    return count;
}

/* Which fields go does not depend on the nodes: the one that expired first, and those that follow
 * it in their order and have expired, too. Mostly these are many. */
uint64_t hash_purge(struct map *map, struct slice key, uint64_t work_max)
{
    enum { FIELDS_AT_ONCE = 32 }; /* as fast as one */
    struct buf name = {0};        /* The key is in a leaf, which may move. */
    struct collection hash;
    struct elements_place place;
    uint64_t work = 0;
    buf_append_slice(&name, key);
    CHECK(collection_open(map, buf_slice(&name), TYPE_HASH, &hash));
    while (work < work_max && elements_first_to_expire(&hash.elements, &place)) {
        const uint64_t count =
            count_expired(&hash, place, map->time_ms, (work_max - work) * FIELDS_AT_ONCE);
        if (count == 0) {
            break;
        }
        elements_remove_range(&hash.elements, elements_rank(&hash.elements, &place), count);
        map->counts.expired_fields += count;
        work += (count + FIELDS_AT_ONCE - 1) / FIELDS_AT_ONCE;
    }
    CHECK(work > 0);
    event_begin(map, "hexpired", "del", 0);
    collection_close(map, &hash);
    buf_done(&name);
    return work;
}
