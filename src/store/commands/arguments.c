#include "store/commands/arguments.h"

#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"
#include "base/prng.h"
#include "store/commands/translation.h"
#include "store/executor/fork_notes.h"
#include "store/values/expiry.h"

#include <stdlib.h>

void put_error(struct store *store, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&text, format, arguments);
    va_end(arguments);
    buf_put_u8(&store->page, VALUE_ERROR);
    buf_put_sized(&store->page, buf_slice(&text));
    buf_done(&text);
}

bool fail_size(struct store *store, const char *action)
{
    fork_note_limit(store, KV_ERR_VALUE_TOO_LARGE);
    return fail_with(store, "ERR kvapp does not %s of more than 1 MiB", action);
}

bool fits_type(struct store *store, bool fits)
{
    return fits || fail(store, "WRONGTYPE Operation against a key holding the wrong kind of value");
}

bool read_collection(struct store *store, struct slice key, enum value_type type,
                     struct collection *ret_collection)
{
    return fits_type(store, collection_read(&store->map, key, type, ret_collection));
}

bool open_collection(struct store *store, struct slice key, enum value_type type,
                     struct collection *ret_collection)
{
    return fits_type(store, collection_open(&store->map, key, type, ret_collection));
}

void execute_element_count(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection collection;
    if (read_collection(store, reader_sized(arguments), store->row->variant, &collection)) {
        reply_put_integer(&store->page, (int64_t)elements_count(&collection.elements));
    }
}

void change_elements(struct store *store, struct reader *arguments, enum value_type type,
                     bool change(struct collection *collection, struct slice element))
{
    struct collection collection;
    int64_t count = 0;
    if (!open_collection(store, reader_sized(arguments), type, &collection)) {
        return;
    }
    for (size_t i = 0; arguments->left > 0; i++) {
        collection_prefetch_ahead(&collection, *arguments, 1, i);
        count += change(&collection, reader_sized(arguments));
    }
    if (count > 0) {
        collection_close(&store->map, &collection);
    }
    reply_put_integer(&store->page, count);
}

void replace_collection(struct store *store, struct collection *collection)
{
    reply_put_integer(&store->page, (int64_t)collection_replace(&store->map, collection));
}

bool collection_fits(struct store *store, const struct collection *collection, struct reply *reply)
{
    return growth_fits(store, collection_weight(collection), reply);
}

void note_expired_fields(struct store *store, const struct collection *hash)
{
    if (hash->expired_ms != 0) {
        note_work(store, elements_count(&hash->elements) * WORK_ELEMENT_READ);
    }
}

bool check_stored_key(const struct store *store, struct slice key, struct reply *reply)
{
    if (key.data != NULL && key.size == 0 && !store->is_newer) {
        reply->status = KV_ERR_KEY_EMPTY;
    } else if (key.size > (store->is_newer ? KEY_SIZE_MAX : SHORT_KEY_SIZE_MAX)) {
        reply->status = KV_ERR_KEY_TOO_LARGE;
    }
    return reply->status == 0;
}

bool parse_integer(struct store *store, struct slice argument, int64_t *ret_number)
{
    return number_parse(argument, ret_number) ||
           fail(store, "ERR value is not an integer or out of range");
}

bool parse_integer_from(struct store *store, struct slice argument, int64_t low, const char *text,
                        int64_t *ret_number)
{
    return parse_integer(store, argument, ret_number) && (*ret_number >= low || fail(store, text));
}

bool parse_count(struct store *store, struct slice argument, int64_t low, const char *text,
                 int64_t *ret_number)
{
    return (number_parse(argument, ret_number) && *ret_number >= low) || fail(store, text);
}

bool fail_arity(struct store *store)
{
    return fail_with(store, "ERR wrong number of arguments for '%s' command", store->row->name);
}

bool fail_time(struct store *store)
{
    return fail_with(store, "ERR invalid expire time in '%s' command", store->row->name);
}

bool parse_expiry(struct store *store, struct slice argument, enum time_form form,
                  bool must_be_positive, struct expiry *ret_expiry)
{
    const uint64_t now_ms = store->map.time_ms < INT64_MAX ? store->map.time_ms : INT64_MAX;
    const int err = expiry_parse(argument, form, now_ms, must_be_positive, ret_expiry);
    if (err == KV_ERR_INVALID) {
        return fail_time(store);
    }
    return err == 0 || fail(store, "ERR value is not an integer or out of range");
}

struct reader take_arguments(struct reader *arguments, uint64_t count)
{
    struct reader taken = *arguments;
    for (; count > 0 && arguments->left > 0; count--) {
        (void)reader_sized(arguments);
    }
    taken.left -= arguments->left;
    return taken;
}

bool parse_pop_count(struct store *store, struct reader *arguments, bool is_list,
                     int64_t *ret_count)
{
    *ret_count = -1;
    if (arguments->left == 0) {
        return true;
    }
    const struct slice count = reader_sized(arguments);
    if (arguments->left > 0) {
        return is_list ? fail_arity(store) : fail_syntax(store);
    }
    return parse_count(store, count, 0, "ERR value is out of range, must be positive", ret_count);
}

bool parse_pop_request(struct store *store, struct reader *arguments, const char *first,
                       const char *last, struct pop_request *ret_request)
{
    struct pop_request request = {.count = 1};
    if (!parse_count(store, reader_sized(arguments), 1, "ERR numkeys should be greater than 0",
                     &request.key_count)) {
        return false;
    }
    request.keys = take_arguments(arguments, (uint64_t)request.key_count);
    const struct slice end = reader_sized(arguments);
    request.is_last = slice_is_word(end, last);
    if (!request.is_last && !slice_is_word(end, first)) {
        return fail_syntax(store);
    }
    if (arguments->left > 0) {
        if (!slice_is_word(reader_sized(arguments), "count") || arguments->left == 0) {
            return fail_syntax(store);
        }
        if (!parse_count(store, reader_sized(arguments), 1, "ERR count should be greater than 0",
                         &request.count)) {
            return false;
        }
    }
    *ret_request = request;
    return arguments->left == 0 || fail_syntax(store);
}

bool resolve_range(int64_t start, int64_t stop, uint64_t count, uint64_t *ret_first,
                   uint64_t *ret_end)
{
    const int64_t size = (int64_t)count;
    start = start < 0 ? start + size : start;
    stop = stop < 0 ? stop + size : stop;
    start = start < 0 ? 0 : start;
    stop = stop >= size ? size - 1 : stop;
    if (start > stop || start >= size) {
        return false;
    }
    *ret_first = (uint64_t)start;
    *ret_end = (uint64_t)stop + 1;
    return true;
}

static int compare_ranks(const void *a, const void *b)
{
    pause_point(5);
    const uint64_t left = *(const uint64_t *)a;
    const uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

/* Sorts the ranks, removes doubles, and returns how many are left. */
static uint64_t sort_unique(uint64_t *ranks, uint64_t count)
{
    qsort(ranks, count, sizeof ranks[0], compare_ranks);
    uint64_t kept = 0;
    for (uint64_t i = 0; i < count; i++) {
        if (kept == 0 || ranks[kept - 1] != ranks[i]) {
            ranks[kept++] = ranks[i];
        }
    }
    return kept;
}

/* Draws until there are enough different ranks. If more than half of all are wanted, it draws those
 * that are left out. */
uint64_t *choose_ranks(uint64_t random, uint64_t count, uint64_t from)
{
    CHECK(count <= from);
    const bool by_absence = count > from / 2;
    const uint64_t wanted = by_absence ? from - count : count;
    uint64_t *drawn = memory_new(wanted + 1, sizeof *drawn);
    struct prng prng;
    prng_init(&prng, random);
    for (uint64_t have = 0; have < wanted;) {
        for (uint64_t i = have; i < wanted; i++) {
            pause_point(5);
            drawn[i] = prng_between(&prng, 0, from - 1);
        }
        have = sort_unique(drawn, wanted);
    }
    if (!by_absence) {
        return drawn;
    }
    uint64_t *others = memory_new(count + 1, sizeof *others);
    uint64_t absent = 0;
    uint64_t kept = 0;
    for (uint64_t rank = 0; rank < from; rank++) {
        pause_point(1);
        if (absent < wanted && drawn[absent] == rank) {
            absent++;
        } else {
            others[kept++] = rank;
        }
    }
    free(drawn);
    return others;
}

bool count_is_too_large(const struct store *store, uint64_t count, struct reply *reply)
{
    enum { EMPTY_BYTES_SIZE = 5 }; /* kind and size of a value without bytes */
    const bool is = count > store->room / EMPTY_BYTES_SIZE;
    reply->status = is ? KV_ERR_REPLY_TOO_LARGE : reply->status;
    return is;
}

bool integers_fit(const struct store *store, size_t count, struct reply *reply)
{
    const bool fit = count < store->room / VALUE_SIZE_SMALL;
    reply->status = fit ? 0 : KV_ERR_REPLY_TOO_LARGE;
    return fit;
}

void put_element_key(struct store *store, const struct element *element)
{
    reply_put_bytes(&store->page, element->key);
}

void put_element_at(struct store *store, const struct elements *elements, uint64_t rank,
                    put_element_function *put)
{
    note_new_work(store, 3 * WORK_ELEMENT_READ);
    const struct element element = elements_nth(elements, rank);
    put(store, &element);
}

/*
 * Puts an array or pairs of `number` random elements, or of all elements if there are fewer. A
 * negative number allows repeats. Uses the call's random number.
 */
static void put_random_elements(struct store *store, const struct elements *elements,
                                int64_t number, enum reply_value_kind kind,
                                put_element_function *put, struct reply *reply)
{
    const uint64_t size = elements_count(elements);
    uint64_t count = number < 0 ? -(uint64_t)number : (uint64_t)number;
    count = size == 0 || (number >= 0 && count > size) ? size : count;
    if (count_is_too_large(store, count, reply)) {
        return;
    }
    (void)reply_put_many(&store->page, kind, count);
    if (number < 0) {
        struct prng prng;
        prng_init(&prng, store->random);
        for (uint64_t i = 0; i < count && !reply_is_too_large(store); i++) {
            put_element_at(store, elements, prng_between(&prng, 0, size - 1), put);
        }
        return;
    }
    uint64_t *ranks = choose_ranks(store->random, count, size);
    for (uint64_t i = 0; i < count && !reply_is_too_large(store); i++) {
        put_element_at(store, elements, ranks[i], put);
    }
    free(ranks);
}

/* Reads "count [option]" of the next function. */
static bool parse_random(struct store *store, struct reader *arguments, const char *option,
                         int64_t *ret_number, bool *ret_has_option)
{
    if (!parse_integer(store, reader_sized(arguments), ret_number)) {
        return false;
    }
    if (*ret_number == INT64_MIN) {
        return fail(store, "ERR value is out of range, value must between -9223372036854775807 and "
                           "9223372036854775807");
    }
    *ret_has_option = arguments->left > 0;
    if (*ret_has_option &&
        (!slice_is_word(reader_sized(arguments), option) || arguments->left > 0)) {
        return fail_syntax(store);
    }
    const bool is_in_range = *ret_number >= -INT64_MAX / 2 && *ret_number <= INT64_MAX / 2;
    return is_in_range || !*ret_has_option || fail(store, "ERR value is out of range");
}

void put_random_of_key(struct store *store, struct reader *arguments, enum value_type type,
                       const char *option, put_element_function *put,
                       put_element_function *put_pair, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    const bool has_count = arguments->left > 0;
    struct collection collection;
    int64_t number = 1;
    bool has_option = false;
    if ((has_count && !parse_random(store, arguments, option, &number, &has_option)) ||
        !read_collection(store, key, type, &collection)) {
        return;
    }
    /* Ranks count the fields that have expired, so these must go first. */
    const bool is_copy = collection.expired_ms != 0;
    note_expired_fields(store, &collection);
    if (is_copy) {
        note_new_work(store, elements_count(&collection.elements) * WORK_ELEMENT);
        collection = fields_without_expired(&collection);
    }
    const uint64_t size = elements_count(&collection.elements);
    if (has_count) {
        put_random_elements(store, &collection.elements, number,
                            has_option ? VALUE_PAIRS : VALUE_ARRAY, has_option ? put_pair : put,
                            reply);
    } else if (size == 0) {
        reply_put_null(&store->page);
    } else {
        put_element_at(store, &collection.elements, store->random % size, put);
    }
    if (is_copy) {
        collection_discard(&store->map, &collection);
    }
}
