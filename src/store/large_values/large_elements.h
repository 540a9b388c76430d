/*
 * Large elements (store/values/string_value.h) in the arguments and replies of calls. Both need
 * OPTION_LARGE, and so LEVEL_LARGE_ELEMENTS.
 *
 * - An argument is either a reference to an upload, whose blocks become the element without a copy,
 *   or has all the bytes. The latter happens in scripts, RESTORE and reads.
 * - A reply has a loan in place of a large element (loans.h). Clients that cannot take loans get
 *   the bytes, if the reply has room for them.
 *
 * Members and field names are sort keys, so they are stored contiguously whatever their size.
 *
 * The values that these functions return stay valid until the call ends.
 */
#ifndef STORE_LARGE_VALUES_LARGE_ELEMENTS_H
#define STORE_LARGE_VALUES_LARGE_ELEMENTS_H

#include "store/commands/operations.h"
#include "store/encoding/command_row.h"
#include "store/encoding/reply_value.h"
#include "store/values/string_value.h"

/* ---- which arguments are elements ---- */

struct element_places {
    const struct command_row *row;
    size_t place;    /* of the next argument */
    size_t value_at; /* place of some field's value; 0: not known yet */
};

/* Begins with the argument after the command's name. `count` includes the name. */
struct element_places element_places_begin(const struct command_row *row, size_t count);

/* Takes the next argument, and returns whether it may be large. */
bool element_places_next(struct element_places *places, struct slice argument);

enum {
    /* Below LEVEL_LARGE_MEMBERS, a stream's entry must fit a chunk of a snapshot. That is so for
       every entry that one log entry can add, since a call has more than 24 bytes besides the
       fields. */
    ENTRY_INLINE_MAX = COMMAND_SIZE_MAX - 24,
    /* In a larger entry, the values above this size are stored in blocks. */
    ENTRY_VALUE_INLINE_MAX = LIMIT(4096, 256),
};

/* Whether the sizes are valid in the fields of a stream's entry: alternating names and values. */
bool stream_fields_fit(struct reader fields, size_t member_max);

/* Whether row_has_members is true for the call, and the call has OPTION_LARGE_MEMBERS. */
bool call_has_large_members(const struct command *call);

/* ---- arguments ---- */

/* The slow path of element_argument and field_argument. */
struct element_value large_argument_value(struct store *store, struct slice argument,
                                          size_t inline_max);

/* Returns the value for an argument that is an element of a list. */
static inline struct element_value element_argument(struct store *store, struct slice argument)
{
    if (store->held == NULL && argument.size <= VALUE_SIZE_MAX) {
        return (struct element_value){.bytes = argument};
    }
    return large_argument_value(store, argument, VALUE_SIZE_MAX);
}

/* The same for the value of a hash's field. Both together must fit a chunk of a snapshot, unless
 * the name itself is large. */
static inline struct element_value field_argument(struct store *store, struct slice field,
                                                  struct slice argument)
{
    if (store->held == NULL && field.size + argument.size <= VALUE_SIZE_MAX) {
        return (struct element_value){.bytes = argument};
    }
    return large_argument_value(store, argument,
                                field.size > VALUE_SIZE_MAX ? VALUE_SIZE_MAX
                                                            : COMMAND_SIZE_MAX - field.size);
}

/* Takes over a string in blocks, and returns it as a value. If `argument.data` is not NULL, that
 * argument is a reference to the string. */
struct element_value large_value_hold(struct store *store, struct string_value *string,
                                      struct slice argument);

/* The slow path of element_value_keep. */
struct element_value large_value_keep(struct store *store, struct element_value value);

/* Returns a copy that stays valid while the value's collection changes. Overwrites store->value. */
static inline struct element_value element_value_keep(struct store *store,
                                                      struct element_value value)
{
    if (value.is_large) {
        return large_value_keep(store, value);
    }
    buf_set(&store->value, value.bytes);
    return (struct element_value){.bytes = buf_slice(&store->value)};
}

/* Drops the values that the call holds. */
void large_values_release(struct store *store);

/* ---- replies ---- */

/* In a page of HSCAN, this size of a value means that a loan follows. */
static const uint32_t SCANNED_LOAN = UINT32_MAX;

/* Whether a reply may have loans for this many more bytes. */
bool can_lend_elements(const struct store *store, uint64_t size);

/* Returns the room that a reply needs, besides that for loans, for large elements of this size. */
size_t room_for_large(const struct store *store, uint64_t size);

/* Appends a loan (size u32, bytes) and returns true. If lending is not possible, returns false and
 * appends the string itself in the same format, or makes the reply too large
 * (reply_is_too_large). */
bool lend_or_copy(struct store *store, const struct string_value *string);

/* Appends a string in blocks to the result of a call, as lend_or_copy does. */
void put_large_string(struct store *store, const struct string_value *string);

/* The slow path of put_element_value. */
void put_large_value(struct store *store, struct slice handle);

/* Appends a value of any size to the result of a call. */
static inline void put_element_value(struct store *store, struct element_value value)
{
    if (value.is_large) {
        put_large_value(store, value.bytes);
    } else {
        reply_put_bytes(&store->page, value.bytes);
    }
}

#endif
