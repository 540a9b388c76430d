/*
 * Prefix rules, which decide together with the hash slots where a key of database 0 belongs.
 *
 * The longest matching `pin` or `spread` prefix decides a key's *placement*. A pinned key has
 * SLOT_OF_FIRST_SHARD, so any pinned keys can be used together. All other keys have their hash
 * slot. A `loose` prefix moves no key: it allows a server to divide an MSET or a transaction among
 * shards. Local keys (slots.h) and shard channels match no rule.
 *
 *     rules   for each rule: kind u8 │ prefix size u8 │ prefix
 *     pins    generation u64 │ rules (sized) │ only while placements change: the next rules (sized)
 *
 * Longer prefixes come first, so a lookup ends at its first match.
 */
#ifndef BASE_PINS_H
#define BASE_PINS_H

#include "base/slots.h"

enum { PIN_PREFIX_SIZE_MAX = 128, PIN_RULES_SIZE_MAX = 2048 }; /* bytes */

enum pin_kind { PIN_PINNED, PIN_SPREAD, PIN_LOOSE, PIN_KINDS };

/* "pin", "spread" and "loose" */
extern const char *const pin_kind_names[PIN_KINDS];

struct pin_rule {
    enum pin_kind kind;
    struct slice prefix;
};

/* A zeroed struct has no rules. */
struct pin_rules {
    size_t size;
    uint8_t bytes[PIN_RULES_SIZE_MAX];
};

struct pins {
    /* Counts the steps of the changes of placements in a sharded cluster. While it is 0, no request
     * can have been routed by other rules. */
    uint64_t generation;
    /* No shard serves a key whose placement differs in `next`: store/slots/pin_commands.c. */
    bool is_changing;
    struct pin_rules rules;
    struct pin_rules next;
};

/* ---- keys ---- */

bool pin_rules_pin(const struct pin_rules *rules, struct slice key);

static inline bool pins_pin(const struct pins *pins, struct slice key)
{
    return __builtin_expect(pins->rules.size != 0, 0) && pin_rules_pin(&pins->rules, key);
}

/* Returns the slot that decides which shard owns a key that is not local. */
static inline unsigned pins_slot(const struct pins *pins, struct slice key)
{
    return pins_pin(pins, key) ? SLOT_OF_FIRST_SHARD : key_slot(key);
}

/* Whether the key has a loose prefix, and no longer `pin` prefix. */
bool pins_is_loose(const struct pins *pins, struct slice key);

static inline bool pins_block(const struct pins *pins, struct slice key)
{
    return pins->is_changing && pin_rules_pin(&pins->rules, key) != pin_rules_pin(&pins->next, key);
}

/* Whether all keys that begin with `prefix` have the same placement. */
bool pin_rules_are_uniform(const struct pin_rules *rules, struct slice prefix);

/* ---- rules ---- */

static inline struct reader pin_rules_reader(const struct pin_rules *rules)
{
    return reader_of(slice_of(rules->bytes, rules->size));
}

/* Returns false at the end. The prefix points into the rules. */
bool pin_rules_next(struct reader *rules, struct pin_rule *ret_rule);

/* Adds a rule. A `pin` replaces a `spread` with the same prefix, and vice versa. Returns false, and
 * changes nothing, if the prefix or the rules would be too long. */
bool pin_rules_add(struct pin_rules *rules, struct pin_rule rule);

/* Removes all rules with exactly this prefix. Returns whether there were any. */
bool pin_rules_remove(struct pin_rules *rules, struct slice prefix);

/* Whether any key is pinned by one of them, but not by the other. */
bool pin_rules_differ_in_placement(const struct pin_rules *a, const struct pin_rules *b);

/* Whether a client that knows only the hash slots may send a key to the wrong shard, or one that
 * knows earlier rules. */
bool pins_affect_routing(const struct pins *pins);

/* Copies only the bytes that are in use. */
static inline void pins_copy(struct pins *to, const struct pins *from)
{
    to->generation = from->generation;
    to->is_changing = from->is_changing;
    to->rules.size = from->rules.size;
    to->next.size = from->next.size;
    if (from->rules.size != 0 || from->next.size != 0) {
        memcpy(to->rules.bytes, from->rules.bytes, from->rules.size);
        memcpy(to->next.bytes, from->next.bytes, from->next.size);
    }
}

void pins_encode(const struct pins *pins, struct buf *out);

/* No bytes mean no rules. If the bytes are malformed, returns false with no rules. */
bool pins_decode(struct slice bytes, struct pins *ret_pins);

#endif
