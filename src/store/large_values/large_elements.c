#include "store/large_values/large_elements.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/executor/drain.h"
#include "store/executor/fork_notes.h"
#include "store/feature.h"
#include "store/large_values/uploads.h"

#include <stdlib.h>

/* ---- which arguments are elements ---- */

struct element_places element_places_begin(const struct command_row *row, size_t count)
{
    const bool ends_with_value = row->elements.layout == ELEMENTS_IN_PAIRS;
    return (struct element_places){
        .row = row, .place = 1, .value_at = ends_with_value ? count - 1 : 0};
}

bool element_places_next(struct element_places *places, struct slice argument)
{
    const struct command_row *row = places->row;
    const size_t place = places->place++;
    if (row->elements.layout == ELEMENTS_AFTER_FIELDS && places->value_at == 0 && place > 1 &&
        slice_is_word(argument, "fields")) {
        places->value_at = place + 3; /* after the count and the first name */
        return false;
    }
    if (row->elements.layout == ELEMENTS_IN_TRIPLES) {
        return place % 3 == 0;
    }
    return row->elements.first != 0 && place >= row->elements.first &&
           (row->elements.layout == ELEMENTS_ALL ||
            (places->value_at != 0 && place % 2 == places->value_at % 2));
}

bool stream_fields_fit(struct reader fields, size_t member_max)
{
    size_t inline_size = 0;
    while (fields.left > 0 && !fields.failed) {
        const size_t name = reader_sized(&fields).size;
        const size_t value = reader_sized(&fields).size;
        if (name > member_max || value > STRING_SIZE_MAX) {
            return false;
        }
        inline_size += 3 * sizeof(uint32_t) + name + (value > ENTRY_VALUE_INLINE_MAX ? 0 : value);
    }
    return inline_size <= ENTRY_INLINE_MAX || inline_size <= member_max;
}

/* Whether the sizes of all arguments are valid for a call with OPTION_LARGE. Those that are not
 * elements may have `member_max` bytes. */
static bool large_elements_fit(const struct command_row *row, struct reader arguments,
                               size_t member_max)
{
    if (row->number == LOAD_NUMBER) {
        return features_load()->elements_fit(arguments, member_max);
    }
    const size_t count = reader_count_sized(arguments);
    struct element_places places = element_places_begin(row, 1 + count);
    for (struct reader rest = arguments; rest.left > 0;) {
        const struct slice argument = reader_sized(&rest);
        const bool is_element = element_places_next(&places, argument);
        if (argument.size > (is_element ? STRING_SIZE_MAX : member_max)) {
            return false;
        }
    }
    if ((row->traits & ADDS_ENTRY) == 0) {
        return true;
    }
    /* The arguments before the fields count as fields, too. */
    if (count % 2 != 0) {
        (void)reader_sized(&arguments);
    }
    return stream_fields_fit(arguments, member_max);
}

/* Whether the command's arguments may include members or field names. */
static bool row_has_members(const struct command_row *row)
{
    static const char *const groups[] = {"set", "sorted-set", "geo", "hash", "suggestion"};
    for (size_t i = 0; row->group != NULL && i < sizeof groups / sizeof groups[0]; i++) {
        if (strcmp(row->group, groups[i]) == 0) {
            return true;
        }
    }
    return row->number == LOAD_NUMBER || (row->traits & ADDS_ENTRY) != 0;
}

bool call_has_large_members(const struct command *call)
{
    return (call->options & OPTION_LARGE_MEMBERS) != 0 && row_has_members(call_row(call->number));
}

/* ---- the options for large arguments ---- */

/*
 * Which options a call needs if its arguments exceed VALUE_SIZE_MAX together.
 *
 * Keys need no option: no released server has logged an empty key or one above 4 KiB, so the size
 * implies the feature level. The STORE options of SORT and GEORADIUS are the exception. With such a
 * key they were logged and then failed, so they have new call numbers.
 */

enum { PIECE_SIZE_MAX = COMMAND_SIZE_MAX - 1024 }; /* leaves room for the other parts of a call */

/* Whether the arguments of a call are a key, words, and values of strings. */
static bool has_only_strings(const struct command_row *row, struct reader arguments)
{
    return row->value_at != 0 ||
           (row->number == LOAD_NUMBER && features_load()->is_string(arguments));
}

/* A user and a library must fit a snapshot chunk, and a call that waits a message to the leader. */
static bool must_fit_entry(const struct command_row *row)
{
    return (row->flags & (ROW_BLOCKING | ROW_HAS_RULES | ROW_HAS_LIBRARY)) != 0;
}

/*
 * Whether a call that is larger than a log entry stores nothing in one piece that is so large, too,
 * such as a field with its value or a stream entry. Below LEVEL_LARGE_MEMBERS, no snapshot could
 * hold that.
 */
static bool stores_small_pieces(const struct command_row *row, struct reader arguments)
{
    if (must_fit_entry(row) || row->number == LOAD_NUMBER || strcmp(row->group, "stream") == 0) {
        return false;
    }
    size_t before = 0;
    for (const bool has_pairs = strcmp(row->group, "hash") == 0; has_pairs && arguments.left > 0;) {
        const size_t size = reader_sized(&arguments).size;
        if (before + size > PIECE_SIZE_MAX) {
            return false;
        }
        before = size;
    }
    return true;
}

bool call_arguments_fit(const struct command_row *row, const struct command *call, bool is_large)
{
    const struct reader arguments = reader_of(call->arguments);
    if ((call->options & OPTION_LARGE_MEMBERS) != 0) {
        /* FUNCTION RESTORE has one argument for each library. */
        return (!must_fit_entry(row) || (row->flags & ROW_HAS_LIBRARY) != 0) &&
               large_elements_fit(row, arguments,
                                  row_has_members(row) ? MEMBER_SIZE_MAX : VALUE_SIZE_MAX);
    }
    const bool has_elements = (call->options & OPTION_LARGE) != 0 && row->elements.first != 0;
    const bool has_large_values =
        is_large && (has_only_strings(row, arguments) ||
                     (has_elements && large_elements_fit(row, arguments, VALUE_SIZE_MAX)));
    for (struct reader rest = arguments; rest.left > 0;) {
        if (reader_sized(&rest).size > (has_large_values ? STRING_SIZE_MAX : VALUE_SIZE_MAX)) {
            return false;
        }
    }
    return !is_large || arguments.left <= PIECE_SIZE_MAX || has_large_values ||
           stores_small_pieces(row, arguments);
}

int call_add_size_options(struct command *call)
{
    const struct command_row *row = call_row(call->number);
    call->options |= row != NULL && row->elements.first != 0 ? OPTION_LARGE : 0;
    const int err = command_check_large(call);
    if (err != KV_ERR_VALUE_TOO_LARGE) {
        return err;
    }
    call->options |= OPTION_LARGE_MEMBERS;
    return command_check_large(call);
}

/* ---- arguments ---- */

/* A large value to which the call has a reference. */
struct held_value {
    struct held_value *next;
    const uint8_t *argument; /* the one that stands for the value; or NULL */
    struct large_element handle;
};

struct element_value large_value_hold(struct store *store, struct string_value *string,
                                      struct slice argument)
{
    struct held_value *held = memory_new(1, sizeof *held);
    const struct element_value value = element_value_of(string, &held->handle);
    held->argument = argument.data;
    /* Values for arguments come first, so that a search for one ends at the first other value. */
    struct held_value **link = &store->held;
    while (argument.data == NULL && *link != NULL && (*link)->argument != NULL) {
        link = &(*link)->next;
    }
    held->next = *link;
    *link = held;
    *string = (struct string_value){0};
    return value;
}

struct element_value large_argument_value(struct store *store, struct slice argument,
                                          size_t inline_max)
{
    const struct held_value *held = argument.size == UPLOAD_REFERENCE_SIZE ? store->held : NULL;
    for (; held != NULL && held->argument != NULL; held = held->next) {
        if (held->argument == argument.data) {
            return (struct element_value){.bytes = slice_of(&held->handle, sizeof held->handle),
                                          .is_large = true};
        }
    }
    if (argument.size <= least(inline_max, VALUE_SIZE_MAX)) {
        return (struct element_value){.bytes = argument};
    }
    struct string_value string = {0};
    string_value_write(&string, 0, argument);
    return large_value_hold(store, &string, slice_of(NULL, 0));
}

struct element_value large_value_keep(struct store *store, struct element_value value)
{
    const struct string_value string = element_value_string(value);
    struct string_value copy = string_value_copy(&string);
    return large_value_hold(store, &copy, slice_of(NULL, 0));
}

void large_values_release(struct store *store)
{
    while (store->held != NULL) {
        struct held_value *held = store->held;
        store->held = held->next;
        elements_drop(held->handle.root, &store->map.garbage);
        free(held);
    }
}

/* ---- replies ---- */

/* A script gets all bytes at once, so they are limited. But a command that delivers entries
 * shortens its reply, and must deliver the same entries when the script's effects are applied. */
bool can_lend_elements(const struct store *store, uint64_t size)
{
    const struct fork_notes *notes = store->notes;
    if (!store->elements_may_lend || notes == NULL || !notes->is_for_script ||
        (store->row != NULL && (store->row->traits & DELIVERS_ENTRIES) != 0)) {
        return store->elements_may_lend;
    }
    return store->lent_size + size <= notes->room;
}

size_t room_for_large(const struct store *store, uint64_t size)
{
    if (!store->elements_may_lend) {
        return (size_t)size;
    }
    return can_lend_elements(store, size) ? 0 : store->room + 1;
}

bool lend_or_copy(struct store *store, const struct string_value *string)
{
    struct buf *page = &store->page;
    if (can_lend_elements(store, string->size)) {
        const struct loan loan = loans_add(store->loans, string, 0, string->size);
        buf_put_u32(page, LOAN_SIZE);
        loan_encode(&loan, page);
        store->lent_size += string->size;
        return true;
    }
    if (!store->elements_may_lend && page->size + sizeof(uint32_t) + string->size <= store->room) {
        buf_put_u32(page, (uint32_t)string->size);
        string_value_read(string, 0, string->size, buf_extend(page, string->size));
    } else if (store->drain != NULL) {
        store->room = 0;
        store->drain->has_stopped = true;
    } else if (page->size <= store->room) {
        (void)buf_extend(page, store->room + 1 - page->size); /* Nobody reads these bytes. */
    }
    return false;
}

void put_large_string(struct store *store, const struct string_value *string)
{
    const size_t at = store->page.size;
    buf_put_u8(&store->page, VALUE_BYTES);
    if (lend_or_copy(store, string)) {
        store->page.data[at] = VALUE_LOAN;
    }
}

void put_large_value(struct store *store, struct slice handle)
{
    const struct string_value string =
        element_value_string((struct element_value){.bytes = handle, .is_large = true});
    put_large_string(store, &string);
}
