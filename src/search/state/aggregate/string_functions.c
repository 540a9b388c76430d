/* String functions. As in Redis, they count bytes, and change only the case of ASCII letters. */
#include "search/state/aggregate/functions.h"

#include "base/amounts.h"
#include "base/pause.h"

#include <math.h>

enum { WORK_MATCH = 40, WINDOW_SIZE = 256 * 1024, FORMAT_ARGUMENTS_MAX = 1024 };

/* A result is written twice: first without `bytes`, to measure it. */
struct output {
    uint8_t *bytes;
    uint64_t size;
};

static bool build(struct function_call *call, enum datum_kind kind,
                  bool produce(const struct function_call *call, struct output *output))
{
    struct output output = {0};
    if (!produce(call, &output)) {
        return false;
    }
    output = (struct output){.bytes = evaluation_allocate(call->evaluation, output.size)};
    if (output.bytes == NULL || !produce(call, &output)) {
        return false;
    }
    call->result = (struct datum){.kind = kind, .bytes = slice_of(output.bytes, output.size)};
    return true;
}

static void put_text(struct output *output, struct slice text)
{
    if (output->bytes != NULL) {
        datum_copy_bytes(output->bytes + output->size, text);
    }
    output->size += text.size;
}

static bool write_formatted(const struct function_call *call, struct output *output)
{
    struct search_error *error = call->evaluation->error;
    const struct slice format = call->arguments[0].bytes;
    size_t next = 1;
    for (size_t at = 0; at < format.size && output->size <= FORMULA_COMPUTED_SIZE_MAX; at++) {
        pause_point(4);
        const bool is_directive = format.data[at] == '%';
        at += is_directive;
        if (at == format.size) {
            return search_fail(error, "Bad format string!");
        }
        if (!is_directive || format.data[at] == '%') {
            put_text(output, slice_of(format.data + at, 1));
        } else if (next == call->count) {
            return search_fail(error, "Not enough arguments for format");
        } else if (format.data[at] != 's') {
            return search_fail(error, "Unknown format specifier passed");
        } else {
            char room[DOUBLE_TEXT_SIZE_MAX];
            const struct datum *value = &call->arguments[next++];
            put_text(output, datum_has_value(value) ? evaluation_text(call->evaluation, value, room)
                                                    : slice_of_string("(null)"));
        }
    }
    return call->evaluation->on_cost(call->evaluation, 8 * format.size + 400 * next, 0);
}

static bool compute_format(struct function_call *call)
{
    return build(call, DATUM_STRING, write_formatted);
}

static bool write_text(const struct function_call *call, struct output *output)
{
    char room[DOUBLE_TEXT_SIZE_MAX];
    put_text(output, evaluation_text(call->evaluation, &call->arguments[0], room));
    return true;
}

static bool compute_to_string(struct function_call *call)
{
    return build(call, DATUM_STRING, write_text);
}

static bool write_parts(const struct function_call *call, struct output *output)
{
    enum { ORDINARY, SEPARATOR, STRIPPED }; /* also the positions of the arguments */
    uint8_t roles[UINT8_MAX + 1] = {0};
    for (uint8_t role = STRIPPED; role != ORDINARY; role--) {
        const struct slice set = role < call->count
                                     ? call->arguments[role].bytes
                                     : slice_of_string(role == SEPARATOR ? "," : " ");
        for (size_t i = 0; i < set.size; i++) {
            pause_point(1);
            roles[set.data[i]] = role;
        }
    }
    const struct slice text = call->arguments[0].bytes;
    struct datum part = datum_string(slice_of(text.data, 0));
    for (size_t at = 0; at <= text.size; at++) {
        pause_point(2);
        const uint8_t role = at == text.size ? SEPARATOR : roles[text.data[at]];
        if (role == ORDINARY) {
            const uint8_t *begin = part.bytes.size == 0 ? text.data + at : part.bytes.data;
            part.bytes = slice_of(begin, (size_t)(text.data + at + 1 - begin));
        } else if (role == SEPARATOR && part.bytes.size > 0) {
            if (output->bytes != NULL) {
                datum_encode(&part, output->bytes + output->size);
            }
            output->size += datum_encoded_size(&part);
            part.bytes.size = 0;
        }
    }
    return call->evaluation->on_cost(call->evaluation, 4 * text.size, 0);
}

static bool compute_split(struct function_call *call)
{
    return build(call, DATUM_LIST, write_parts);
}

/* The variant is the first letter of the case that changes. */
static bool compute_case(struct function_call *call)
{
    if (call->arguments[0].kind != DATUM_STRING) {
        return true;
    }
    const struct slice text = call->arguments[0].bytes;
    uint8_t *changed = evaluation_allocate(call->evaluation, text.size);
    if (changed == NULL) {
        return false;
    }
    for (size_t i = 0; i < text.size; i++) {
        pause_point(1);
        const bool changes = (uint8_t)(text.data[i] - call->variant) <= 'z' - 'a';
        changed[i] = changes ? text.data[i] ^ ('a' - 'A') : text.data[i];
    }
    call->result = datum_string(slice_of(changed, text.size));
    return true;
}

/* Returns a position from 0 to `size`. A negative number counts from the end. */
static size_t position_of(double number, size_t size)
{
    const double position = number <= -1 ? (double)size + ceil(number) : number;
    return position >= (double)size ? size : position > 0 ? (size_t)position : 0;
}

static bool compute_substring(struct function_call *call)
{
    double offset;
    double count;
    if (!datum_to_number(&call->arguments[1], &offset) ||
        !datum_to_number(&call->arguments[2], &count)) {
        return search_fail(call->evaluation->error,
                           "Invalid type for substr: the offset and the count must be numbers");
    }
    struct reader text = reader_of(call->arguments[0].bytes);
    (void)reader_bytes(&text, position_of(offset, text.left));
    call->result = datum_string(reader_bytes(&text, position_of(count, text.left)));
    return true;
}

/* Counts occurrences, including those that overlap. It searches in windows, so that it can pause.
 */
static bool compute_contains(struct function_call *call)
{
    const struct slice text = call->arguments[0].bytes;
    const struct slice part = call->arguments[1].bytes;
    size_t count = part.size == 0 ? text.size + 1 : 0;
    for (size_t at = 0; part.size > 0 && at + part.size <= text.size;) {
        if (!call->evaluation->on_cost(call->evaluation, WORK_MATCH + 4 * part.size, 0)) {
            return false;
        }
        const size_t size = least(text.size - at, WINDOW_SIZE + part.size);
        const uint8_t *found = memmem(text.data + at, size, part.data, part.size);
        const size_t next =
            found == NULL ? at + size - part.size + 1 : (size_t)(found - text.data) + 1;
        pause_point(next - at);
        count += found != NULL;
        at = next;
    }
    call->result = datum_number((double)count);
    return true;
}

static bool compute_starts_with(struct function_call *call)
{
    call->result =
        datum_number(slice_has_prefix(call->arguments[0].bytes, call->arguments[1].bytes));
    return true;
}

static bool compute_length(struct function_call *call)
{
    call->result = datum_number((double)call->arguments[0].bytes.size);
    return true;
}

const struct formula_function formula_string_functions[] = {
    {"contains", 2, 2, compute_contains, .strings = ALL_ARE_STRINGS},
    {"format", 1, FORMAT_ARGUMENTS_MAX, compute_format, .strings = FIRST_IS_STRING},
    {"lower", 1, 1, compute_case, .variant = 'A'},
    {"split", 1, 3, compute_split, .strings = ALL_ARE_STRINGS},
    {"startswith", 2, 2, compute_starts_with, .strings = ALL_ARE_STRINGS},
    {"strlen", 1, 1, compute_length, .strings = FIRST_IS_STRING},
    {"substr", 3, 3, compute_substring, .strings = FIRST_IS_STRING},
    {"to_str", 1, 1, .compute = compute_to_string},
    {"upper", 1, 1, compute_case, .variant = 'a'},
    {0},
};
