/*
 * The digest of sorted elements is the sum of their hashes. In a list the order counts: its digest
 * is the sum of hash(i) * BASE^i, for the positions i from 0 on, modulo the prime 2^61 - 1. So a
 * change at either end, or of one element, needs no walk through the list. Any other change shifts
 * the elements after it, so it needs the partial sum of the elements before it. That sum is cached
 * in `known_share`, so a command that changes many places in order walks through the list only
 * once. A change at an end keeps it, for a list that changes alternately there and at one place.
 */
#include "base/assert.h"
#include "base/hash.h"
#include "base/pause.h"
#include "store/tree/elements_node.h"
#include "store/tree/elements_words.h"
#include "store/tree/large_element.h"

static const uint64_t PRIME = (UINT64_C(1) << 61) - 1;
static const uint64_t BASE = UINT64_C(0x15d3c5a0f1b7e693);
static const uint64_t BASE_INVERSE = UINT64_C(0x233bf9019e400c6); /* BASE * BASE_INVERSE = 1 */
static const uint64_t seed_element = 0x656c656d00000000;
static const uint64_t seed_large = 0x6c61726700000000;

static uint64_t modulo(uint64_t number)
{
    number = (number & PRIME) + (number >> 61);
    return number >= PRIME ? number - PRIME : number;
}

static uint64_t multiply(uint64_t a, uint64_t b)
{
    const unsigned __int128 product = (unsigned __int128)a * b;
    return modulo((uint64_t)(product & PRIME) + (uint64_t)(product >> 61));
}

static uint64_t power(uint64_t base, uint64_t exponent)
{
    uint64_t result = 1;
    for (; exponent > 0; exponent >>= 1) {
        result = (exponent & 1) != 0 ? multiply(result, base) : result;
        base = multiply(base, base);
    }
    return result;
}

/* A large element counts with the digest of its blocks. */
static __attribute__((noinline)) uint64_t hash_of_large(const struct element *element,
                                                        bool has_values)
{
    uint8_t bytes[8];
    put_u64(bytes, large_element_read(has_values ? element->value : element->key).digest);
    const uint64_t hash = hash_bytes_seeded(bytes, sizeof bytes, seed_large);
    return has_values ? hash_bytes_seeded(element->key.data, element->key.size, hash) : hash;
}

static inline uint64_t hash_of(const struct elements *elements, const struct element *element)
{
    uint64_t hash;
    if (element->is_large) {
        hash = hash_of_large(element, elements->has_values);
    } else if (elements->has_words) {
        hash = element_words_hash(element);
    } else {
        hash = hash_bytes_seeded(element->key.data, element->key.size, seed_element);
        if (elements->has_values) {
            hash = hash_bytes_seeded(element->value.data, element->value.size, hash);
        }
    }
    if (element->expires_ms != 0) {
        uint8_t bytes[8];
        put_u64(bytes, element->expires_ms);
        hash = hash_bytes_seeded(bytes, sizeof bytes, hash);
    }
    return elements->is_sorted ? hash : modulo(hash);
}

/* Returns the digest of the elements from the place on, as if these were all. */
static uint64_t digest_from(const struct elements *elements, struct elements_place place,
                            uint64_t count)
{
    uint64_t digest = 0;
    uint64_t factor = 1;
    struct element element;
    for (uint64_t i = 0; i < count && elements_next(elements, &place, &element); i++) {
        const uint64_t hash = hash_of(elements, &element);
        digest = elements->is_sorted ? digest + hash : modulo(digest + multiply(hash, factor));
        factor = elements->is_sorted ? 1 : multiply(factor, BASE);
    }
    return digest;
}

/* Each write to a small collection comes here, so it reads the run without a place. */
static uint64_t digest_of_run(const struct elements *elements)
{
    const bool is_sorted = elements->is_sorted;
    const uint8_t *end = slice_end(elements->run);
    uint64_t digest = 0;
    uint64_t factor = 1;
    struct element element;
    for (const uint8_t *at = elements->run.data; at < end;) {
        at = element_read(at, elements->has_values, &element);
        const uint64_t hash = hash_of(elements, &element);
        digest = is_sorted ? digest + hash : modulo(digest + multiply(hash, factor));
        factor = is_sorted ? 1 : multiply(factor, BASE);
    }
    pause_point(PAUSE_ELEMENTS_SEARCH);
    return digest;
}

uint64_t elements_digest(const struct elements *elements)
{
    if (elements->root == NULL) {
        return digest_of_run(elements);
    }
    struct elements_place first;
    elements_seek(elements, 0, &first);
    return digest_from(elements, first, UINT64_MAX);
}

/* Returns the share of the first `rank` elements in the digest. It walks there from the nearest
 * place whose share is known. */
static uint64_t share_before(const struct elements *elements, uint64_t rank)
{
    const struct elements_share known[] = {
        {0, 0}, {elements->count, elements->digest}, elements->known_share};
    struct elements_share nearest = known[0];
    uint64_t distance = UINT64_MAX;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        const uint64_t from = known[i].count;
        if ((from < rank ? rank - from : from - rank) < distance) {
            distance = from < rank ? rank - from : from - rank;
            nearest = known[i];
        }
    }
    if (distance == 0) {
        return nearest.digest;
    }
    const uint64_t first = nearest.count < rank ? nearest.count : rank;
    struct elements_place place;
    elements_seek(elements, first, &place);
    const uint64_t part = multiply(digest_from(elements, place, distance), power(BASE, first));
    return modulo(nearest.digest + (nearest.count < rank ? part : PRIME - part));
}

uint64_t elements_digest_of_part(const struct elements *elements, uint64_t first, uint64_t count)
{
    const uint64_t share =
        modulo(share_before(elements, first + count) + PRIME - share_before(elements, first));
    return multiply(share, power(BASE_INVERSE, first));
}

void elements_digest_insert(struct elements *elements, const struct elements_place *place,
                            const struct element *element)
{
    if (!elements->has_digest) {
        return;
    }
    const uint64_t hash = hash_of(elements, element);
    if (elements->is_sorted) {
        elements->digest += hash;
        return;
    }
    const uint64_t rank = elements_rank(elements, place);
    const uint64_t before = share_before(elements, rank);
    const uint64_t behind = modulo(elements->digest + PRIME - before);
    const uint64_t own = multiply(hash, power(BASE, rank));
    elements->digest = modulo(modulo(before + own) + multiply(behind, BASE));
    struct elements_share *known = &elements->known_share;
    if (rank == 0) {
        *known =
            (struct elements_share){known->count + 1, modulo(own + multiply(known->digest, BASE))};
    } else if (rank < elements->count) {
        *known = (struct elements_share){rank, before};
    }
}

void elements_digest_append(struct elements *elements, struct slice run)
{
    if (elements->has_digest) {
        const uint64_t added = digest_of_run(&(struct elements){.run = run});
        elements->digest = modulo(elements->digest + multiply(added, power(BASE, elements->count)));
    }
}

void elements_digest_remove(struct elements *elements, const struct elements_place *place,
                            uint64_t count)
{
    if (!elements->has_digest) {
        return;
    }
    const uint64_t removed = digest_from(elements, *place, count);
    if (elements->is_sorted) {
        elements->digest -= removed;
        return;
    }
    const uint64_t rank = elements_rank(elements, place);
    const uint64_t own = multiply(removed, power(BASE, rank));
    const uint64_t before = rank + count == elements->count ? modulo(elements->digest + PRIME - own)
                                                            : share_before(elements, rank);
    const uint64_t behind = modulo(modulo(elements->digest + PRIME - before) + PRIME - own);
    elements->digest = modulo(before + multiply(behind, power(BASE_INVERSE, count)));
    struct elements_share *known = &elements->known_share;
    if (rank == 0 && count <= known->count) {
        const uint64_t rest = modulo(known->digest + PRIME - own);
        *known = (struct elements_share){known->count - count,
                                         multiply(rest, power(BASE_INVERSE, count))};
    } else if (rank + count < elements->count || rank < known->count) {
        *known = (struct elements_share){rank, before};
    }
}

void elements_patch_value(struct elements *elements, struct elements_place *place, size_t offset,
                          struct slice bytes)
{
    struct element element;
    elements_own(elements, place);
    CHECK(elements->is_sorted && elements->has_digest && elements_at(elements, place, &element));
    CHECK(offset + bytes.size <= element.value.size);
    struct elements_leaf *leaf = leaf_of(place->nodes[place->leaf]);
    const bool keeps_hash = leaf->node.count == 1 && leaf->has_trailer && !leaf_has_waypoints(leaf);
    const uint64_t known = keeps_hash ? leaf_trailer(leaf)->hash : 0;
    elements->digest -= known != 0 ? known : hash_of(elements, &element);
    memcpy((uint8_t *)element.value.data + offset, bytes.data, bytes.size);
    const uint64_t hash = hash_of(elements, &element);
    elements->digest += hash;
    if (keeps_hash) {
        leaf_trailer(leaf)->hash = hash;
    }
}

void elements_digest_exchange(struct elements *elements, const struct elements_place *place,
                              const struct element *before, const struct element *after)
{
    if (!elements->has_digest) {
        return;
    }
    const uint64_t old = hash_of(elements, before);
    const uint64_t new = hash_of(elements, after);
    if (elements->is_sorted) {
        elements->digest += new - old;
    } else {
        const uint64_t rank = elements_rank(elements, place);
        const uint64_t change = multiply(modulo(new + PRIME - old), power(BASE, rank));
        elements->digest = modulo(elements->digest + change);
        if (rank < elements->known_share.count) {
            elements->known_share.digest = modulo(elements->known_share.digest + change);
        }
    }
}
