#include "base/pins.h"

enum { RULE_HEADER_SIZE = 2 };

const char *const pin_kind_names[PIN_KINDS] = {"pin", "spread", "loose"};

bool pin_rules_next(struct reader *rules, struct pin_rule *ret_rule)
{
    if (rules->left == 0 || rules->failed) {
        return false;
    }
    ret_rule->kind = reader_u8(rules);
    ret_rule->prefix = reader_bytes(rules, reader_u8(rules));
    return !rules->failed;
}

/* ---- keys ---- */

/* Returns the kind of the longest matching rule that is not of the kind `ignored`, or PIN_KINDS. */
static enum pin_kind match(const struct pin_rules *rules, struct slice key, enum pin_kind ignored)
{
    for (const uint8_t *at = rules->bytes; at < rules->bytes + rules->size;
         at += RULE_HEADER_SIZE + at[1]) {
        const uint8_t *prefix = at + RULE_HEADER_SIZE;
        const size_t size = at[1];
        if (at[0] != ignored && size <= key.size &&
            (size == 0 || (prefix[0] == key.data[0] && memcmp(prefix, key.data, size) == 0))) {
            return key_is_local(key) ? PIN_KINDS : at[0];
        }
    }
    return PIN_KINDS;
}

bool pin_rules_pin(const struct pin_rules *rules, struct slice key)
{
    return match(rules, key, PIN_LOOSE) == PIN_PINNED;
}

bool pins_is_loose(const struct pins *pins, struct slice key)
{
    return match(&pins->rules, key, PIN_SPREAD) == PIN_LOOSE;
}

bool pin_rules_are_uniform(const struct pin_rules *rules, struct slice prefix)
{
    struct reader reader = pin_rules_reader(rules);
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        if (slice_has_prefix(rule.prefix, prefix) &&
            pin_rules_pin(rules, rule.prefix) != pin_rules_pin(rules, prefix)) {
            return false;
        }
    }
    return true;
}

/* ---- rules ---- */

/* The order of the rules. A prefix has at most one loose rule, followed by one of another kind. */
static int compare(struct pin_rule a, struct pin_rule b)
{
    if (a.prefix.size != b.prefix.size) {
        return a.prefix.size > b.prefix.size ? -1 : 1;
    }
    const int order = slice_compare(a.prefix, b.prefix);
    return order != 0 ? order : (b.kind == PIN_LOOSE) - (a.kind == PIN_LOOSE);
}

bool pin_rules_add(struct pin_rules *rules, struct pin_rule rule)
{
    struct reader reader = pin_rules_reader(rules);
    size_t place = 0;
    for (struct pin_rule other; pin_rules_next(&reader, &other) && compare(other, rule) <= 0;
         place = rules->size - reader.left) {
        if (compare(other, rule) == 0) {
            rules->bytes[place] = (uint8_t)rule.kind;
            return true;
        }
    }
    const size_t size = RULE_HEADER_SIZE + rule.prefix.size;
    if (rule.prefix.size > PIN_PREFIX_SIZE_MAX || rules->size + size > PIN_RULES_SIZE_MAX) {
        return false;
    }
    uint8_t *at = rules->bytes + place;
    memmove(at + size, at, rules->size - place);
    at[0] = (uint8_t)rule.kind;
    at[1] = (uint8_t)rule.prefix.size;
    slice_copy(at + RULE_HEADER_SIZE, rule.prefix);
    rules->size += size;
    return true;
}

bool pin_rules_remove(struct pin_rules *rules, struct slice prefix)
{
    const struct pin_rules old = *rules;
    struct reader reader = pin_rules_reader(&old);
    rules->size = 0;
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        if (!slice_equal(rule.prefix, prefix)) {
            (void)pin_rules_add(rules, rule);
        }
    }
    return rules->size != old.size;
}

static bool has_prefix_that_differs(const struct pin_rules *rules, const struct pin_rules *other)
{
    struct reader reader = pin_rules_reader(rules);
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        if (pin_rules_pin(rules, rule.prefix) != pin_rules_pin(other, rule.prefix)) {
            return true;
        }
    }
    return false;
}

/* In both, a key has the placement of the longest prefix of either that it matches. */
bool pin_rules_differ_in_placement(const struct pin_rules *a, const struct pin_rules *b)
{
    return has_prefix_that_differs(a, b) || has_prefix_that_differs(b, a);
}

bool pins_affect_routing(const struct pins *pins)
{
    static const struct pin_rules none;
    return pins->generation > 0 || pin_rules_differ_in_placement(&pins->rules, &none);
}

/* ---- encoding ---- */

void pins_encode(const struct pins *pins, struct buf *out)
{
    buf_put_u64(out, pins->generation);
    buf_put_sized(out, slice_of(pins->rules.bytes, pins->rules.size));
    if (pins->is_changing) {
        buf_put_sized(out, slice_of(pins->next.bytes, pins->next.size));
    }
}

static bool decode_rules(struct slice bytes, struct pin_rules *rules)
{
    struct reader reader = reader_of(bytes);
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        if (rule.kind >= PIN_KINDS || !pin_rules_add(rules, rule)) {
            return false;
        }
    }
    return slice_equal(slice_of(rules->bytes, rules->size), bytes);
}

static void clear(struct pins *pins)
{
    static const struct pins none;
    pins_copy(pins, &none);
}

bool pins_decode(struct slice bytes, struct pins *ret_pins)
{
    clear(ret_pins);
    if (bytes.size == 0) {
        return true;
    }
    struct reader reader = reader_of(bytes);
    ret_pins->generation = reader_u64(&reader);
    bool is_valid = decode_rules(reader_sized(&reader), &ret_pins->rules);
    ret_pins->is_changing = reader.left > 0;
    if (ret_pins->is_changing) {
        is_valid = is_valid && decode_rules(reader_sized(&reader), &ret_pins->next);
    }
    is_valid = is_valid && reader_finished(&reader);
    if (!is_valid) {
        clear(ret_pins);
    }
    return is_valid;
}
