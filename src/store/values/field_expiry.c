#include "store/values/field_expiry.h"

#include "base/assert.h"
#include "store/values/map.h"

bool field_find(const struct collection *hash, struct slice field, struct element *ret_field)
{
    struct elements_place place;
    struct element element;
    if (!elements_find(&hash->elements, field, &place) ||
        !elements_at(&hash->elements, &place, &element) || !field_exists(hash, &element)) {
        return false;
    }
    *ret_field = element;
    return true;
}

uint64_t fields_count(const struct collection *hash)
{
    uint64_t count = 0;
    struct elements_place place;
    struct element element;
    if (hash->expired_ms == 0) {
        return elements_count(&hash->elements);
    }
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &element)) {
        count += field_exists(hash, &element);
    }
    return count;
}

struct collection fields_without_expired(const struct collection *hash)
{
    struct collection copy = collection_new(hash->type);
    struct elements_place place;
    struct element element;
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &element)) {
        if (field_exists(hash, &element)) {
            struct elements_place end;
            (void)elements_find(&copy.elements, element.key, &end);
            elements_insert(&copy.elements, &end, &element);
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
uint64_t fields_purge(struct map *map, struct slice key, uint64_t work_max)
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
