/*
 * KV.LOAD creates a key of any type from its elements. RESTORE and `kvapp import` become such
 * calls:
 *
 *     KV.LOAD key mode type expiry element...
 *
 *     mode      NEW       the key must not exist
 *               REPLACE   the value replaces another one, of whatever type
 *               MORE      adds elements to the value of an earlier call
 *     type      the word of a struct load_form: the name of a type, or expiring-hash
 *     expiry    milliseconds since 1970, or +N for N milliseconds from now; 0: never
 *     element   the strings that src/types/rdb/value.h describes
 *
 * Any client may send the call, so it checks every element before it changes anything.
 */
#ifndef TYPES_DUMP_LOAD_H
#define TYPES_DUMP_LOAD_H

#include "base/limits.h"
#include "store/commands/arguments.h"
#include "store/commands/call_numbers.h"
#include "store/feature.h"
#include "types/rdb/value.h"
#include "types/transfer.h"

void execute_load(struct store *store, struct reader *arguments, struct reply *reply);

extern const struct load_hooks load_hooks;

/* Whether a call with these arguments has a stream's window or messages, and so needs the row's
 * second number. */
bool load_has_producers(struct reader arguments);

/* Whether a call with these arguments can only fail because its key exists. */
bool load_is_infallible(struct reader arguments);

/* Whether a call with these arguments has the mode MORE. */
bool load_is_continuation(struct reader arguments);

/* Encodes a key's idle seconds or frequency, for eviction, as the call's `last`. An argument of -1
 * means not given. Usage is not part of the state, so older servers may ignore it. */
static inline int64_t load_use(int64_t idle_s, int64_t frequency)
{
    return frequency >= 0 ? -1 - frequency : idle_s < INT64_MAX ? idle_s + 1 : idle_s;
}

/* The error that KV.LOAD returns if the key exists, as RESTORE does. */
extern const char load_busy_error[];

/* Returns the form with this word, or NULL. */
const struct load_form *load_form_named(struct slice word, enum value_type *ret_type);

/* Whether a string is small enough for this place of an element. */
bool load_string_fits(const struct load_form *form, size_t place, struct slice string,
                      size_t member_max);

/* ---- for the types ---- */

enum load_mode { LOAD_NEW, LOAD_REPLACE, LOAD_MORE };

/* A call whose elements are valid. With LOAD_MORE the key exists; otherwise it does not. */
struct load {
    struct slice key;
    enum load_mode mode;
    enum value_type type;
    const struct load_form *form;
    uint64_t expires_ms;
    struct reader elements;
    struct buf prepared; /* by the form's function `prepare`, for its function `load` */
};

/* ---- load_arguments.c: the arguments of such calls, from a serialised value ---- */

/* Whether the elements of this kind of value may be large. */
bool load_has_large_elements(enum rdb_kind kind);

/* The size limit for the arguments of one call, unless it has a single element. */
enum { LOAD_PART_SIZE = LIMIT(1152 * 1024, 6 * 1024) };

/* The first words of a call. */
struct load_words {
    struct slice key;
    struct slice mode;
    struct slice expiry;
};

/* Collects the elements that rdb_read_value returns. */
struct load_arguments {
    struct rdb_sink sink;
    struct load_words words;
    enum rdb_kind kind;
    const struct load_form *form; /* of that kind */
    /* If set, reading stops at the first element that is too large. If NULL, it continues. */
    const struct rdb_input *strict;
    uint64_t now_ms;      /* Fields of a hash that expire by this time are skipped. */
    struct buf arguments; /* of the current call */
    uint64_t count;       /* elements so far, of all calls */
    uint64_t part_count;  /* those of the current call */
    uint64_t too_large;   /* bytes of the largest element that no call can have; 0: none */
    struct buf group;     /* of a stream: the newest group and consumer, which the next call */
    struct buf consumer;  /* repeats */
    /* Is called with the arguments of each call except the last. Returns false to stop. */
    bool (*part)(struct load_arguments *load);
};

/* Begins with no element. The caller has set the words, the kind and `part`. */
void load_arguments_begin(struct load_arguments *load);
void load_arguments_done(struct load_arguments *load);

#endif
