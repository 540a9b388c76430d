/*
 * Changes the values that a path selects. A write takes three steps, and changes nothing before the
 * last:
 *
 *     update_find ──► the command writes its reply ──► update_commit
 *
 * A value that is selected twice is changed once. If one match contains another, the inner one is
 * changed first.
 */
#ifndef TYPES_JSON_UPDATE_H
#define TYPES_JSON_UPDATE_H

#include "types/json/document_write.h"
#include "types/json/query.h"

struct update;

enum verdict {
    EDIT_CHANGES,
    EDIT_KEEPS,      /* The value stays as it is. */
    EDIT_WRONG_TYPE, /* The same, and its result is null. */
};

/* What a command does with each match. */
struct edit {
    /* May set the query's error, which fails the command. NULL: EDIT_CHANGES */
    enum verdict (*check)(struct update *update, const uint8_t *value);
    /* Appends the new value; or nothing, to delete the value. */
    void (*apply)(struct update *update, const uint8_t *value, struct buf *out);
    /* For update_each: puts the result for a value that has not been changed yet. */
    void (*put_result)(struct update *update, const uint8_t *value);
    const char *type_error; /* for update_each, if a legacy path has no match of the right type */
    bool uses_array_order;  /* to choose the match of a legacy path: update_legacy_match */
    bool ignores_content;   /* so the matches within a match need no change */
    bool adds_child;        /* The operand goes into the match, and not in its place. */
};

struct update {
    struct matcher query;
    const struct edit *edit;

    /* ---- arguments ---- */
    struct buf operand; /* packed values, perhaps after a name */
    size_t name_size;
    uint64_t operand_count;
    struct parsing parsing;
    int64_t index;
    int64_t last_index;
    enum value_format format;

    /* ---- from update_find ---- */
    struct buf matches;   /* the address of each one, or NULL if it has the wrong type */
    struct buf places;    /* of those that change: their depth, then that many positions; all u64 */
    struct buf order;     /* the addresses of the places, in the order of the document */
    uint64_t count;       /* of places, without repeats and those that `ignores_content` covers */
    uint64_t copied_size; /* of the largest string that the edit extends */
    const uint8_t *last_array; /* in the order of Redis 8.8; NULL if that does not apply */
    struct buf last_place;     /* of that array */
};

static inline size_t update_match_count(const struct update *update)
{
    return update->matches.size / sizeof(const uint8_t *);
}

static inline const uint8_t *update_match(const struct update *update, size_t index)
{
    return ((const uint8_t *const *)(void *)update->matches.data)[index];
}

static inline const uint8_t *update_operand(const struct update *update)
{
    return update->operand.data + update->name_size;
}

/* Runs a command with an empty update, and frees that afterwards. */
void update_run(struct store *store, struct reader *arguments, struct reply *reply,
                void run(struct update *update, struct reader *arguments));

/* Forgets the arguments and matches. */
void update_clear(struct update *update);

/* Reads the key and the path, and fails if the key does not exist. */
bool update_open(struct update *update, struct reader *arguments);

/* Parses an argument, and appends its value to the operand. */
bool update_add_operand(struct update *update, struct slice argument);

/* Finds and checks the matches of the query's path. Returns false if the command has failed. */
bool update_find(struct update *update, const struct edit *edit);

/* The same for replacing the whole document with the operand, or creating it. */
void update_select_root(struct update *update);

/* Selects the value that is reached by descending to the last child `depth` times, and returns it.
 * Returns NULL if there is none. */
const uint8_t *update_select_last(struct update *update, const struct edit *edit, uint64_t depth);

/* Changes the matches, without checking any limit. */
void update_change(struct update *update);

/* Changes the matches if the limits allow it, and returns whether they do. */
bool update_apply(struct update *update);

/* The same if the reply, which is complete, fits. */
bool update_commit(struct update *update);

/* All three steps, with the usual reply: an array of results, or one for a legacy path. */
void update_each(struct update *update, const struct edit *edit);

/* Returns the match whose result a legacy path gets, which is the last one of the right type. If
 * there is none, puts an error. With `uses_array_order`, the order is that of Redis 8.8, and a
 * call with its first number gets the first match instead. */
const uint8_t *update_legacy_match(struct update *update);

/* Returns the index of the element that an edit removes from an array. */
typedef uint64_t removed_function(struct update *update, const uint8_t *array);

/* Puts the text that an element of `last_array` has once each match within it has lost one. */
void update_put_shortened(struct update *update, struct child element, removed_function *removed);

#endif
