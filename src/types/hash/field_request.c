#include "types/hash/field_request.h"

#include "base/number.h"
#include "store/commands/call.h"
#include "store/records/follow.h"

/* Redis stores the expiry of a field in so many bits. This is in the year 4199. */
static const uint64_t TIME_MAX_MS = (UINT64_C(1) << 46) - 1;

static const struct {
    const char *name;
    unsigned option;
    enum time_form times; /* of UNTIL */
} options[] = {
    {"nx", IF_NONE, 0},
    {"xx", IF_ANY, 0},
    {"gt", IF_LATER, 0},
    {"lt", IF_EARLIER, 0},
    {"fnx", IF_ABSENT, 0},
    {"fxx", IF_PRESENT, 0},
    {"ex", UNTIL, TIME_SECONDS},
    {"px", UNTIL, 0},
    {"exat", UNTIL, TIME_SECONDS | TIME_ABSOLUTE},
    {"pxat", UNTIL, TIME_ABSOLUTE},
    {"keepttl", KEEP, 0},
    {"persist", PERSIST, 0},
};

bool field_request_parse_until(struct store *store, struct slice argument, enum time_form form,
                               uint64_t *ret_expires_ms)
{
    int64_t number = 0;
    struct expiry expiry;
    if (number_parse(argument, &number) && number < 0) {
        return fail(store, "ERR invalid expire time, must be >= 0");
    }
    if (!parse_expiry(store, argument, form, false, &expiry)) {
        return false;
    }
    *ret_expires_ms = expiry_time_ms(store, &expiry, NULL);
    if (follow_is_source(store) && *ret_expires_ms > TIME_MAX_MS) {
        *ret_expires_ms = TIME_MAX_MS; /* Valkey allows later times. */
    }
    return *ret_expires_ms <= TIME_MAX_MS || fail_time(store);
}

/* Reads the count and so many fields, each with `width` arguments. */
static bool parse_fields(struct store *store, struct reader *arguments, size_t width,
                         struct field_request *request)
{
    int64_t count = 0;
    if (!parse_count(store, reader_sized(arguments), 1,
                     "ERR Number of fields must be a positive integer", &count)) {
        return false;
    }
    if ((uint64_t)count > reader_count_sized(*arguments) / width) {
        return fail(store, "ERR The `numfields` parameter must match the number of arguments");
    }
    request->count = (size_t)count;
    request->fields = take_arguments(arguments, request->count * width);
    return true;
}

/* Replies with the error for a second condition or a second expiry in one request. */
static bool fail_second(struct store *store, unsigned option, unsigned taken)
{
    if ((option & CONDITIONS) != 0) {
        return fail(store, (taken & IF_ABSENT) != 0
                               ? "ERR Only one of FXX or FNX arguments can be specified"
                               : "ERR Multiple condition flags specified");
    }
    return fail(store, (taken & KEEP) != 0
                           ? "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be "
                             "specified"
                           : "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be "
                             "specified");
}

static bool is_key_condition(struct slice word)
{
    return slice_is_word(word, "nx") || slice_is_word(word, "xx");
}

bool field_request_has_key_condition(struct reader arguments)
{
    (void)reader_sized(&arguments);
    struct slice word = reader_sized(&arguments);
    while (arguments.left > 0 && !is_key_condition(word) && !slice_is_word(word, "fields")) {
        word = reader_sized(&arguments);
    }
    return is_key_condition(word);
}

static bool parse_option(struct store *store, struct slice word, struct reader *arguments,
                         unsigned taken, struct field_request *request)
{
    if ((taken & IF_NEW_KEY) != 0 && is_key_condition(word)) {
        request->given |= slice_is_word(word, "nx") ? IF_NEW_KEY : IF_OLD_KEY;
        return (~request->given & (IF_NEW_KEY | IF_OLD_KEY)) != 0 || fail_syntax(store);
    }
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        const unsigned option = options[i].option;
        const unsigned others = (option & CONDITIONS) != 0 ? CONDITIONS : EXPIRIES;
        if ((option & taken) != 0 && slice_is_word(word, options[i].name)) {
            /* A source may repeat a condition, and Valkey combines XX with GT or LT. */
            if ((request->given & others) != 0 && !follow_is_source(store)) {
                return fail_second(store, option, taken);
            }
            request->given |= option;
            return option != UNTIL ||
                   field_request_parse_until(store, reader_sized(arguments), options[i].times,
                                             &request->expires_ms);
        }
    }
    return fail(store,
                request->count > 0
                    ? "ERR The `numfields` parameter must match the number of arguments"
                    : "ERR Mandatory argument FIELDS is missing or not at the right position");
}

bool field_request_parse(struct store *store, struct reader *arguments, unsigned taken,
                         size_t width, struct field_request *ret_request)
{
    struct field_request request = {.given = 0};
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        const bool is_fields = request.count == 0 && slice_is_word(word, "fields");
        if (!(is_fields ? parse_fields(store, arguments, width, &request)
                        : parse_option(store, word, arguments, taken, &request))) {
            return false;
        }
    }
    *ret_request = request;
    return request.count > 0 ||
           fail(store, "ERR Mandatory argument FIELDS is missing or not at the right position");
}
