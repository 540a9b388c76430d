#include "types/sorted_set/sorted_set.h"

#include "base/assert.h"
#include "base/double_bits.h"
#include "base/memory.h"
#include "base/prefault.h"

#include <endian.h>
#include <math.h>
#include <stdlib.h>

/* ---- elements ---- */

static const uint64_t SIGN = UINT64_C(1) << 63;

/* Returns a number that sorts as the score does. There is only one zero. */
static uint64_t order_of(double score)
{
    score = score == 0 ? 0 : score;
    const uint64_t bits = double_to_bits(score);
    return (bits & SIGN) != 0 ? ~bits : bits | SIGN;
}

static double score_of(uint64_t order)
{
    const uint64_t bits = (order & SIGN) != 0 ? order & ~SIGN : ~order;
    return double_from_bits(bits);
}

struct scored_member sorted_set_decode(const struct element *element)
{
    uint64_t order;
    CHECK(element->key.size >= SCORE_SIZE);
    memcpy(&order, element->key.data, sizeof order);
    return (struct scored_member){
        .score = score_of(be64toh(order)),
        .member = slice_of(element->key.data + SCORE_SIZE, element->key.size - SCORE_SIZE),
    };
}

/* The key of an element, with room for usual members. */
struct order_key {
    uint8_t room[128];
    uint8_t *large; /* used instead, if there is not enough room */
    struct slice key;
};

static void order_key_init(struct order_key *key, uint64_t order, struct slice member)
{
    const size_t size = SCORE_SIZE + member.size;
    key->large = size <= sizeof key->room ? NULL : memory_new(1, size);
    uint8_t *at = key->large == NULL ? key->room : key->large;
    prefault(at, size);
    order = htobe64(order);
    memcpy(at, &order, sizeof order);
    slice_copy(at + SCORE_SIZE, member);
    key->key = slice_of(at, size);
}

static void order_key_done(struct order_key *key)
{
    free(key->large);
}

static void find(const struct collection *set, uint64_t order, struct slice member,
                 struct elements_place *ret_place)
{
    struct order_key key;
    order_key_init(&key, order, member);
    (void)elements_find(&set->elements, key.key, ret_place);
    order_key_done(&key);
}

void sorted_set_find(const struct collection *set, double score, struct slice member,
                     struct elements_place *ret_place)
{
    find(set, order_of(score), member, ret_place);
}

void sorted_set_find_above(const struct collection *set, double score,
                           struct elements_place *ret_place)
{
    find(set, order_of(score) + 1, slice_of(NULL, 0), ret_place);
}

/* ---- members ---- */

double sorted_set_decode_score(struct slice value)
{
    double score;
    CHECK(value.size == sizeof score);
    memcpy(&score, value.data, sizeof score);
    return score;
}

bool sorted_set_score_in_run(const struct elements *elements, struct slice member,
                             double *ret_score)
{
    struct elements_place place;
    struct element element;
    elements_seek(elements, 0, &place);
    while (elements_next(elements, &place, &element)) {
        const struct scored_member scored = sorted_set_decode(&element);
        if (slice_equal(scored.member, member)) {
            *ret_score = scored.score;
            return true;
        }
    }
    return false;
}

bool sorted_set_score(const struct collection *set, struct slice member, double *ret_score)
{
    if (set->members.root == NULL) {
        return sorted_set_score_in_run(&set->elements, member, ret_score);
    }
    struct slice value;
    if (!elements_get(&set->members, member, &value)) {
        return false;
    }
    *ret_score = sorted_set_decode_score(value);
    return true;
}

static void put_member(struct collection *set, struct slice member, double score)
{
    score = score == 0 ? 0 : score;
    (void)elements_put(&set->members, member, slice_of(&score, sizeof score));
}

/* Adds all elements to `members`, since the set has become large. */
static void index_members(struct collection *set)
{
    struct elements_place place;
    struct element element;
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        const struct scored_member scored = sorted_set_decode(&element);
        put_member(set, scored.member, scored.score);
    }
}

/* ---- changes ---- */

void sorted_set_add(struct collection *set, struct slice member, double score)
{
    struct order_key key;
    struct elements_place place;
    uint8_t room[RUN_SIZE_MAX];
    struct slice run;
    order_key_init(&key, order_of(score), member);
    CHECK(!elements_find(&set->elements, key.key, &place));
    elements_insert(&set->elements, &place, &(struct element){.key = key.key});
    order_key_done(&key);
    if (set->members.root != NULL) {
        put_member(set, member, score);
    } else if (!elements_as_run(&set->elements, room, &run)) {
        index_members(set);
    }
}

void sorted_set_change(struct collection *set, struct slice member, double before, double score)
{
    struct elements_place place;
    if (before != score) {
        sorted_set_find(set, before, member, &place);
        elements_remove(&set->elements, &place);
        sorted_set_add(set, member, score);
    }
}

bool sorted_set_remove(struct collection *set, struct slice member)
{
    struct elements_place place;
    double score = 0;
    if (!sorted_set_score(set, member, &score)) {
        return false;
    }
    sorted_set_find(set, score, member, &place);
    if (set->members.root != NULL) {
        CHECK(elements_delete(&set->members, member));
    }
    elements_remove(&set->elements, &place);
    return true;
}

void sorted_set_remove_range(struct collection *set, uint64_t first, uint64_t count)
{
    if (set->members.root != NULL && count == set->members.count) {
        elements_remove_range(&set->members, 0, count);
    } else if (set->members.root != NULL) {
        struct elements_place place;
        struct element element;
        elements_seek(&set->elements, first, &place);
        for (uint64_t i = 0; i < count && elements_next(&set->elements, &place, &element); i++) {
            CHECK(elements_delete(&set->members, sorted_set_decode(&element).member));
        }
    }
    elements_remove_range(&set->elements, first, count);
}

bool sorted_set_append(struct collection *set, const struct element *element)
{
    if (element->key.size < SCORE_SIZE) {
        return false;
    }
    const struct scored_member scored = sorted_set_decode(element);
    uint64_t order;
    double before = 0;
    memcpy(&order, element->key.data, sizeof order);
    if (isnan(scored.score) || order_of(scored.score) != be64toh(order) ||
        sorted_set_score(set, scored.member, &before)) {
        return false;
    }
    sorted_set_add(set, scored.member, scored.score);
    return true;
}

void sorted_set_check(const struct collection *set)
{
    struct elements_place place;
    struct element element;
    CHECK(set->elements.count == set->members.count);
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        const struct scored_member scored = sorted_set_decode(&element);
        double score = 0;
        CHECK(sorted_set_score(set, scored.member, &score));
        CHECK(score == scored.score);
    }
}
