#include "store/strings/set_options.h"

struct set_option_row {
    const char *name;
    unsigned option;
    unsigned excluded;    /* options that may not stand before this one */
    enum time_form times; /* how the option's argument states a time, if it has one */
};

static const struct set_option_row set_option_rows[] = {
    {"nx", SET_NX, SET_CONDITIONS & ~SET_NX, 0},
    {"xx", SET_XX, SET_CONDITIONS & ~SET_XX, 0},
    {"ifeq", SET_IF, SET_CONDITIONS, 0},
    {"ifne", SET_IF, SET_CONDITIONS, 0},
    {"ifdeq", SET_IF, SET_CONDITIONS, 0},
    {"ifdne", SET_IF, SET_CONDITIONS, 0},
    {"get", SET_GET, 0, 0},
    {"keepttl", SET_KEEPTTL, SET_EXPIRIES & ~SET_KEEPTTL, 0},
    {"persist", SET_PERSIST, SET_EXPIRIES & ~SET_PERSIST, 0},
    {"ex", SET_EX, SET_EXPIRIES & ~SET_EX, TIME_SECONDS},
    {"px", SET_PX, SET_EXPIRIES & ~SET_PX, 0},
    {"exat", SET_EXAT, SET_EXPIRIES & ~SET_EXAT, TIME_SECONDS | TIME_ABSOLUTE},
    {"pxat", SET_PXAT, SET_EXPIRIES & ~SET_PXAT, TIME_ABSOLUTE},
};

/* Finds an option by its name. `taken` has the options that the command accepts. Returns NULL for
 * any other. */
static const struct set_option_row *set_option_find(struct slice name, unsigned taken)
{
    for (size_t i = 0; i < sizeof set_option_rows / sizeof set_option_rows[0]; i++) {
        const struct set_option_row *row = &set_option_rows[i];
        if ((row->option & taken) != 0 && slice_is_word(name, row->name)) {
            return row;
        }
    }
    return NULL;
}

bool parse_set_options(const struct slice *arguments, size_t count, unsigned taken,
                       struct set_options *ret_options)
{
    struct set_options options = {0};
    for (size_t i = 0; i < count; i++) {
        const struct set_option_row *row = set_option_find(arguments[i], taken);
        if (row == NULL || (options.given & row->excluded) != 0) {
            return false;
        }
        options.given |= row->option;
        if ((row->option & (SET_TIMES | SET_IF)) != 0 && ++i == count) {
            return false;
        }
        if ((row->option & SET_TIMES) != 0) {
            options.time = arguments[i];
            options.times = row->times;
        } else if (row->option == SET_IF) {
            options.condition = arguments[i - 1];
            options.operand = arguments[i];
        }
    }
    *ret_options = options;
    return true;
}

bool read_set_options(struct translation *translation, size_t from, unsigned taken,
                      unsigned *ret_options, struct expiry *ret_expiry)
{
    struct set_options options;
    if (!parse_set_options(translation->arguments + from, translation->count - from, taken,
                           &options)) {
        return translation_fail_syntax(translation);
    }
    *ret_options = options.given;
    ret_expiry->kind = (options.given & SET_KEEPTTL) != 0 ? EXPIRY_KEEP : EXPIRY_NEVER;
    return (options.given & SET_TIMES) == 0 ||
           translation_expiry(translation, options.time, options.times, true, ret_expiry);
}
