/*
 * A command of a Bloom filter comes here about ten times, so the usual path is as short as
 * possible. It guesses the leaf, and looks only at its first element. Any other case takes the
 * general functions of elements.h.
 */
#include "store/tree/elements_words.h"

#include "base/assert.h"
#include "base/hash.h"
#include "store/tree/elements_search.h"

/* ---- the digest ---- */

static inline uint64_t folded_product(uint64_t a, uint64_t b)
{
    const unsigned __int128 product = (unsigned __int128)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* A word's hash is its folded product with this factor. */
static inline uint64_t factor_of(uint64_t number, size_t index)
{
    return folded_product(number ^ 0x9e3779b97f4a7c15U, index ^ 0xd1b54a32d192ed03U);
}

uint64_t element_words_hash(const struct element *element)
{
    const struct slice value = element->value;
    CHECK(element->key.size == WORD_SIZE && value.size % WORD_SIZE == 0);
    const uint64_t number = words_number(element);
    uint64_t hash = hash_bytes_seeded(element->key.data, WORD_SIZE, value.size);
#pragma GCC unroll 8
    for (size_t i = 0; i < value.size / WORD_SIZE; i++) {
        const uint64_t word = get_u64(value.data + i * WORD_SIZE);
        if (word != 0) {
            hash += folded_product(word, factor_of(number, i));
        }
    }
    return hash;
}

/* ---- finding a value ---- */

/* As inner_guess, but assumes the node's prefix. That is right for nearly all numbers, since a head
 * has all bytes after the prefix. `may_be_dense`: if the children have consecutive numbers, a
 * subtraction replaces the search. */
static inline const struct elements_node *guess_child(const struct elements_node *node,
                                                      uint64_t number, bool may_be_dense)
{
    const struct elements_inner *inner = inner_of(node);
    const size_t last = node->count - 1u;
    const unsigned shift = 8u * inner->prefix_size % 64;
    const uint64_t head = number << shift;
    if (last == 0) {
        return inner->children[0];
    }
    if (may_be_dense) {
        const uint64_t distance = (inner->heads[last] - head) >> shift;
        if (distance < last && inner->heads[last - distance] == head) {
            return inner->children[last - distance];
        }
    }
    return inner->children[find_head(inner, head)];
}

/* Returns the value if the element is the first of its leaf. Otherwise, or if `must_own` and
 * another tree shares it, the value is empty. */
static inline __attribute__((always_inline)) struct slice
guess_value(const struct elements *elements, uint64_t number, bool must_own)
{
    const struct elements_node *node = elements->root;
    struct slice value = {0};
    if (node == NULL) {
        return value;
    }
    while (node->level > 1 && (!must_own || node->references == 1)) {
        node = guess_child(node, number, false);
    }
    if (node->level > 0 && (!must_own || node->references == 1)) {
        node = guess_child(node, number, true);
    }
    const uint8_t *key = leaf_of(node)->bytes + 1;
    if ((!must_own || node->references == 1) && node->count > 0 &&
        __builtin_bswap64(get_u64(key)) == number) {
        (void)element_read_part(key + WORD_SIZE, &value);
    }
    return value;
}

static __attribute__((noinline)) struct slice search_value(const struct elements *elements,
                                                           uint64_t number)
{
    uint8_t key[WORD_SIZE];
    struct slice value = {0};
    (void)elements_get(elements, words_key(number, key), &value);
    return value;
}

struct slice elements_first_words(const struct elements *elements)
{
    const struct elements_node *node = elements->root;
    struct slice value = {0};
    while (node != NULL && node->level > 0) {
        node = inner_of(node)->children[0];
    }
    const struct slice bytes =
        node == NULL ? elements->run : slice_of(leaf_of(node)->bytes, leaf_of(node)->size);
    if (bytes.size > 0) {
        (void)element_read_part(bytes.data + 1 + WORD_SIZE, &value);
    }
    return value;
}

struct slice elements_get_words(const struct elements *elements, uint64_t number)
{
    const struct slice value = guess_value(elements, number, false);
    if (value.size == 0) {
        return search_value(elements, number);
    }
    return value;
}

/* ---- changing a word ---- */

static inline void change(struct elements *elements, uint64_t number, struct slice value,
                          size_t index, uint64_t kept, uint64_t set)
{
    CHECK(index < value.size / WORD_SIZE);
    uint8_t *at = (uint8_t *)value.data + index * WORD_SIZE;
    const uint64_t before = get_u64(at);
    const uint64_t after = (before & kept) | set;
    put_u64(at, after);
    if (elements->has_digest) {
        const uint64_t factor = factor_of(number, index);
        elements->digest += folded_product(after, factor) - folded_product(before, factor);
    }
}

static __attribute__((noinline)) bool search_and_change(struct elements *elements, uint64_t number,
                                                        size_t index, uint64_t kept, uint64_t set)
{
    uint8_t key[WORD_SIZE];
    struct elements_place place;
    struct element element;
    if (!elements_find(elements, words_key(number, key), &place)) {
        return false;
    }
    elements_own(elements, &place);
    CHECK(elements_at(elements, &place, &element));
    change(elements, number, element.value, index, kept, set);
    return true;
}

bool elements_set_bits(struct elements *elements, uint64_t number, size_t index, uint64_t bits)
{
    const struct slice value = guess_value(elements, number, true);
    if (index >= value.size / WORD_SIZE) {
        return search_and_change(elements, number, index, UINT64_MAX, bits);
    }
    change(elements, number, value, index, UINT64_MAX, bits);
    return true;
}

void elements_set_first_word(struct elements *elements, size_t index, uint64_t word)
{
    const struct elements_node *node = elements->root;
    while (node != NULL && node->references == 1 && node->level > 0) {
        node = inner_of(node)->children[0];
    }
    if (node != NULL && node->references == 1) {
        change(elements, 0, elements_first_words(elements), index, 0, word);
    } else {
        CHECK(search_and_change(elements, 0, index, 0, word));
    }
}
