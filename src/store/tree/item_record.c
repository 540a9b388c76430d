#include "store/tree/item_record.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "store/tree/tree_memory.h"

/* Writes a number in four bytes, or eight if the record is wide. */
static inline uint8_t *write_number(uint8_t *at, uint64_t number, bool is_wide)
{
    if (is_wide) {
        put_u64(at, number);
        return at + 8;
    }
    put_u32(at, (uint32_t)number);
    return at + 4;
}

static inline const uint8_t *read_number(const uint8_t *at, bool is_wide, uint64_t *ret_number)
{
    *ret_number = is_wide ? get_u64(at) : get_u32(at);
    return at + (is_wide ? 8 : 4);
}

static bool has_digest(const struct item *item)
{
    return item_has_trees(item) ||
           (item->type == TYPE_STRING && item->value.size >= DIGEST_VALUE_SIZE_MIN);
}

size_t record_write(const struct item *item, uint8_t out[RECORD_SIZE_MAX])
{
    const struct item_facts *facts = &item->facts;
    const bool is_rewritten = facts->create != facts->modify || facts->version != 1;
    const bool is_wide = (facts->modify | facts->version) > UINT32_MAX;
    const bool has_fields = item->fields_ms != 0;
    const unsigned type = item->type & ITEM_TYPE;
    const unsigned code = has_fields ? TYPE_OF_FIELDS : type < TYPE_OF_FIELDS ? type : TYPE_FOLLOWS;
    uint8_t *at = out;
    *at++ = (uint8_t)(code | (item->type & ITEM_HAS_TREES) | (is_wide ? RECORD_WIDE : 0) |
                      (is_rewritten ? RECORD_REWRITTEN : 0) |
                      (facts->expires_ms != 0 ? RECORD_EXPIRES : 0) |
                      (item->outside != NULL ? RECORD_OUTSIDE : 0));
    at = write_number(at, facts->modify, is_wide);
    if (is_rewritten) {
        at = write_number(at, facts->create, is_wide);
        at = write_number(at, facts->version, is_wide);
    }
    if (facts->expires_ms != 0) {
        put_u64(at, facts->expires_ms);
        at += 8;
    }
    if (has_fields) {
        put_u64(at, item->fields_ms);
        at += 8;
    } else if (code == TYPE_FOLLOWS) {
        *at++ = item->type;
    }
    if (item->outside != NULL) {
        memcpy(at, &item->outside, sizeof item->outside);
        at += sizeof item->outside;
        if (has_digest(item)) {
            put_u64(at, item->digest);
            at += 8;
        }
    } else if (item->value.size > 0) {
        CHECK(item->value.size <= INSIDE_MAX);
        memcpy(at, item->value.data, item->value.size);
        at += item->value.size;
    }
    return (size_t)(at - out);
}

/* Reads what follows TYPE_OF_FIELDS or TYPE_FOLLOWS. */
static inline const uint8_t *read_long_type(const uint8_t *at, unsigned marks, struct item *item)
{
    if ((marks & RECORD_TYPE) == TYPE_FOLLOWS) {
        item->type = *at;
        return at + 1;
    }
    item->type = (uint8_t)(TYPE_HASH | (marks & RECORD_HAS_TREES));
    item->fields_ms = get_u64(at);
    return at + 8;
}

void record_read(const struct element *element, struct item *ret_item)
{
    const uint8_t *at = element->value.data;
    const uint8_t *end = at + element->value.size;
    const unsigned marks = *at++;
    ret_item->key = element->key;
    ret_item->type = (uint8_t)(marks & (RECORD_TYPE | RECORD_HAS_TREES));
    const bool is_wide = (marks & RECORD_WIDE) != 0;
    at = read_number(at, is_wide, &ret_item->facts.modify);
    ret_item->facts.create = ret_item->facts.modify;
    ret_item->facts.version = 1;
    ret_item->facts.expires_ms = 0;
    ret_item->fields_ms = 0;
    ret_item->digest = 0;
    ret_item->outside = NULL;
    if ((marks & RECORD_REWRITTEN) != 0) {
        at = read_number(at, is_wide, &ret_item->facts.create);
        at = read_number(at, is_wide, &ret_item->facts.version);
    }
    if ((marks & RECORD_EXPIRES) != 0) {
        ret_item->facts.expires_ms = get_u64(at);
        at += 8;
    }
    if ((marks & RECORD_TYPE) >= TYPE_OF_FIELDS) {
        at = read_long_type(at, marks, ret_item);
    }
    if ((marks & RECORD_OUTSIDE) == 0) {
        ret_item->value = slice_of(at, (size_t)(end - at));
        return;
    }
    memcpy(&ret_item->outside, at, sizeof ret_item->outside);
    ret_item->value = slice_of(ret_item->outside->bytes, ret_item->outside->size);
    if (has_digest(ret_item)) {
        ret_item->digest = get_u64(at + sizeof ret_item->outside);
    }
}

/* A write does this for every record of its leaf. record_read would load each outside value into
 * the CPU cache. */
uint64_t record_expiry(struct slice record)
{
    const unsigned marks = record.data[0];
    const size_t numbers = (marks & RECORD_REWRITTEN) != 0 ? 3 : 1;
    const uint8_t *at = record.data + 1 + numbers * ((marks & RECORD_WIDE) != 0 ? 8 : 4);
    uint64_t earliest = UINT64_MAX;
    if ((marks & RECORD_EXPIRES) != 0) {
        earliest = get_u64(at);
        at += 8;
    }
    return (marks & RECORD_TYPE) == TYPE_OF_FIELDS ? least(earliest, get_u64(at)) : earliest;
}

void outside_drop(struct outside_value *outside, bool has_trees, struct elements_garbage *garbage)
{
    CHECK(outside->references > 0);
    outside->references--;
    if (outside->references > 0) {
        return;
    }
    if (has_trees) {
        struct item_trees trees;
        memcpy(&trees, outside->bytes, sizeof trees);
        elements_drop(trees.elements, garbage);
        elements_drop(trees.members, garbage);
    }
    tree_memory_free(outside, sizeof *outside + outside->size);
}

/* ---- leaves ---- */

/* Returns where a record has the address of its outside value. */
static inline size_t outside_offset(unsigned marks)
{
    static const uint8_t after_type[] = {[TYPE_OF_FIELDS] = 8, [TYPE_FOLLOWS] = 1};
    const size_t numbers = (marks & RECORD_REWRITTEN) != 0 ? 3 : 1;
    return 1 + numbers * ((marks & RECORD_WIDE) != 0 ? 8 : 4) +
           ((marks & RECORD_EXPIRES) != 0 ? 8 : 0) + after_type[marks & RECORD_TYPE];
}

/* Returns the outside value of a record, or NULL. Unlike record_read, it does not load that value,
 * so the cache misses of a whole leaf overlap. */
static inline struct outside_value *outside_of(struct slice record)
{
    const unsigned marks = record.data[0];
    struct outside_value *outside = NULL;
    if ((marks & RECORD_OUTSIDE) != 0) {
        memcpy(&outside, record.data + outside_offset(marks), sizeof outside);
    }
    return outside;
}

void records_share(struct slice leaf)
{
    struct element element;
    for (const uint8_t *at = leaf.data; at < slice_end(leaf);) {
        at = element_read(at, true, &element);
        struct outside_value *outside = outside_of(element.value);
        if (outside != NULL) {
            outside->references++;
        }
    }
}

void records_drop(struct slice leaf, struct elements_garbage *garbage)
{
    struct element element;
    for (const uint8_t *at = leaf.data; at < slice_end(leaf);) {
        at = element_read(at, true, &element);
        struct outside_value *outside = outside_of(element.value);
        if (outside != NULL) {
            outside_drop(outside, (element.value.data[0] & RECORD_HAS_TREES) != 0, garbage);
        }
    }
}

uint8_t *record_outside_link(struct slice record)
{
    const unsigned marks = record.data[0];
    return (marks & RECORD_OUTSIDE) == 0 ? NULL : (uint8_t *)record.data + outside_offset(marks);
}

/* ---- memory ---- */

uint64_t item_value_memory(const struct item *item)
{
    if (item->outside == NULL) {
        return item->value.size;
    }
    uint64_t memory = allocation_footprint(sizeof *item->outside + item->value.size);
    if (item_has_trees(item)) {
        const struct item_trees trees = item_trees(item);
        memory += trees.memory + trees.members_memory;
    }
    return memory;
}
