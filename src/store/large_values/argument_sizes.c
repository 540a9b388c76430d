/*
 * Which options a call needs if its arguments exceed VALUE_SIZE_MAX together.
 *
 * Keys need no option: no released server has logged an empty key or one above 4 KiB, so the size
 * implies the feature level. The STORE options of SORT and GEORADIUS are the exception. With such a
 * key they were logged and then failed, so they have new call numbers.
 */
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/feature.h"
#include "store/large_values/large_elements.h"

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
