/*
 * The keys that one request, transaction or script uses together, as check-slots sees them.
 *
 * A group keeps only the *stem* of each key, which is the part that its application has chosen:
 * "rq:" for "rq:job:17", "task-meta-" for "task-meta-4f1c", and all of "unacked". A stem that ends
 * with a separator is a *namespace*, and can become a prefix rule (base/pins.h).
 */
#ifndef REDIS_STATE_KEY_GROUP_H
#define REDIS_STATE_KEY_GROUP_H

#include "base/pins.h"

struct command_row;
struct resp_request;

enum { STEM_SIZE_MAX = 47, GROUP_STEMS_MAX = 16 };

struct stem {
    uint8_t size;
    uint8_t bytes[STEM_SIZE_MAX];
};

/* What the groups of a stem need. These bits depend only on hash slots, and not on the rules. */
enum stem_need {
    STEM_NEEDS_PIN = 1,  /* A group spans slots, and must stay atomic. */
    STEM_MAY_DIVIDE = 2, /* A group spans slots, and a loose prefix would allow it. */
    STEM_IS_CACHE = 4,   /* Such a group sets expiries. */
    STEM_IS_TIED = 8,    /* A group has other stems, so they need the same placement. */
    STEM_HAS_GAPS = 16,  /* Only for the empty stem: other stems were not recorded. */
};

/* Tells whether all added slots are equal. */
struct slot_span {
    bool has_slot;
    bool spans;
    uint16_t slot;
};

static inline void slot_span_add(struct slot_span *span, unsigned slot)
{
    span->spans |= span->has_slot && slot != span->slot;
    span->has_slot = true;
    span->slot = (uint16_t)slot;
}

struct key_group {
    struct slot_span placed; /* under the present rules */
    struct slot_span hashed; /* without rules */
    bool is_strict;          /* It has more than plain writes of strings, reads and deletes. */
    bool has_tight_key;      /* one that is not loose */
    bool has_expiry;
    bool has_gaps;
    size_t stem_count;
    struct stem stems[GROUP_STEMS_MAX];
};

static inline struct slice stem_slice(const struct stem *stem)
{
    return slice_of(stem->bytes, stem->size);
}

struct slice key_stem(struct slice key);
bool stem_is_namespace(struct slice stem);

static inline void key_group_clear(struct key_group *group)
{
    memset(group, 0, offsetof(struct key_group, stems));
}

/* Adds a key of database 0 that is not local. */
void key_group_add_key(struct key_group *group, const struct pins *pins, struct slice key);

/* Notes that the group runs in shard 0, whatever its keys are. */
void key_group_add_first_shard(struct key_group *group);

/* Adds the keys of a request, including those that it uses in another database, or by a pattern. */
void key_group_add_request(struct key_group *group, const struct pins *pins,
                           const struct command_row *row, const struct resp_request *request,
                           uint8_t database);

/* Returns the bits of enum stem_need that the group gives to each of its stems. */
unsigned key_group_needs(const struct key_group *group);

#endif
