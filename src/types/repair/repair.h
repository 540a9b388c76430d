/*
 * What `kvapp undo` needs from a type whose values have parts, such as fields or elements. A value
 * of any other type is restored only as a whole.
 *
 * Undo executes each write that followed a mistake twice, and the type compares the effects:
 *
 *     as it happened         before   ─► after
 *     without the mistake    intended ─► trial
 */
#ifndef TYPES_REPAIR_REPAIR_H
#define TYPES_REPAIR_REPAIR_H

#include "store/tree/elements_diff.h"
#include "store/values/collection.h"

/* The members whose conflicts are open. A key's conflict ends with the last one. */
struct conflicts {
    uint32_t hashes[3]; /* of their names; 0: none */
    bool has_others;    /* More members, or the key as a whole. */
};

static inline bool conflicts_have_ended(const struct conflicts *conflicts)
{
    return !conflicts->has_others &&
           (conflicts->hashes[0] | conflicts->hashes[1] | conflicts->hashes[2]) == 0;
}

/* What merges remember about a list. A zeroed struct knows nothing. */
struct list_hints {
    int32_t left_pushes; /* since the mistake, minus those to the right end */
    uint64_t digest;     /* The other fields hold only while the intended list has this digest. */
    struct elements_share share; /* at the border between lost and new elements */
    bool is_indexed;             /* `list_values` has all of its values. */
};

/* The four values have the same type, and are empty where the key does not exist. */
struct value_merge {
    struct collection before;
    struct collection after;
    struct collection intended;
    struct collection trial;
    bool names_removals; /* The command names what it removes: IS_REMOVAL. */
    bool takes;          /* It removes whatever it finds, as a pop or a trim does. */
    bool returns_taken;
    bool is_guarded;        /* Its client may have decided by the real value, with WATCH. */
    struct slice trails[2]; /* of the real run and the trial: effects_trail */

    /* The next intended value is `trial` if `takes_trial` is set. Otherwise it is the value of this
     * key in the selected database, which begins as a copy of `intended`. */
    bool takes_trial;
    struct map *map;
    struct slice key;
    struct list_hints *list;
    struct elements *list_values; /* hashes that merges of all lists add, and never remove */
    struct conflicts *conflicts;  /* for members_merge */
};

/* 0 stands for never. */
static inline bool expires_sooner(uint64_t expires_ms, uint64_t other_ms)
{
    return expires_ms != 0 && (other_ms == 0 || expires_ms < other_ms);
}

/* Receives the commands of a patch. `words` follow the key. */
struct patcher {
    void (*call)(struct patcher *patcher, const char *name, const struct slice *words,
                 size_t count);
    bool is_stopped;
    int32_t left_pushes;
};

/* A field of a hash, or a member of a set or sorted set. */
struct member {
    bool exists;
    struct element_value value;
    uint64_t expires_ms;
    double score;
};

struct value_repair {
    /* Keeps what the write has really done, and what nobody has received or removed. Returns false
     * for a conflict: the write would have had another effect without the mistake. */
    bool (*merge)(struct value_merge *merge);
    /* Optional. Whether `merge` needs the trial of a write that `takes`. Without one, `trial` is
     * `intended`. The trial of a trim would remove all lost elements, again for each trim. */
    bool (*needs_trial)(const struct value_merge *merge);
    /* Optional. Sends commands that turn `present` into `intended`, and need no condition. */
    void (*patch)(struct patcher *patcher, const struct collection *intended,
                  const struct collection *present);
    /* Optional. Whether two values differ at most in what a patch cannot repair. */
    bool (*are_alike)(const struct collection *a, const struct collection *b);

    /* A type with `has_members` provides these, and uses members_merge and members_patch. */
    struct slice (*name_of)(const struct element *element); /* NULL: the element's key */
    struct member (*get)(const struct collection *collection, struct slice name);
    /* Adds, changes or removes a member. Its bytes must belong to another collection. */
    void (*set)(struct collection *collection, struct slice name, const struct member *member);
    void (*patch_member)(struct patcher *patcher, struct slice name, const struct member *wanted,
                         bool is_new);
};

/* ---- members.c ---- */

bool members_merge(struct value_merge *merge);
bool members_need_trial(const struct value_merge *merge);
void members_patch(struct patcher *patcher, const struct collection *intended,
                   const struct collection *present);
bool members_are_equal(const struct collection *a, const struct collection *b, bool with_expiries);

#endif
