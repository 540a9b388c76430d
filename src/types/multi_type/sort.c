/*
 * SORT and SORT_RO: the elements of a list, set or sorted set, ordered by themselves or by the
 * values of other keys.
 *
 *     weigh each element ──► sort ──► return or store them, or what GET says
 *
 * Until the result is complete, everything is borrowed from stored values, so nothing is written.
 *
 * Besides its result, the command needs 16 bytes for each element, or 24 with BY and ALPHA. With a
 * LIMIT, it keeps at most about 2 * (offset + count) elements. It needs nothing for elements that
 * keep their order.
 */
#include "base/amounts.h"
#include "base/number.h"
#include "base/pause.h"
#include "base/sorter.h"
#include "store/commands/arguments.h"
#include "store/large_values/large_elements.h"
#include "store/records/follow.h"
#include "store/slots/ownership.h"
#include "store/values/expiry.h"
#include "types/list/list_commands.h"
#include "types/multi_type/multi_type.h"
#include "types/sorted_set/sorted_set.h"

struct sort_options {
    struct slice by;     /* pattern of the keys with the weights; no data: the elements are these */
    bool keeps_order;    /* BY names no keys, so the elements are not sorted */
    struct buf patterns; /* those of GET, each with its size */
    size_t pattern_count;
    int64_t offset;
    int64_t count; /* negative: all */
    bool is_text;  /* ALPHA */
    bool is_descending;
    struct slice destination; /* that of STORE; no data: none */
    bool has_scores;          /* The source is a sorted set. */
    bool has_large;           /* Some of the elements that were weighed are large. */
    struct store *store;      /* in which comparisons look up large weights */
};

/* ---- options ---- */

static bool parse_limit(struct store *store, struct reader *arguments, struct sort_options *options)
{
    const struct slice offset = arguments->left > 0 ? reader_sized(arguments) : slice_of(NULL, 0);
    if (arguments->left == 0) {
        return fail_syntax(store);
    }
    return parse_integer(store, offset, &options->offset) &&
           parse_integer(store, reader_sized(arguments), &options->count);
}

/* Reads an option with a value. */
static bool parse_option(struct store *store, struct slice name, struct slice value, bool may_store,
                         struct sort_options *options)
{
    if (slice_is_word(name, "by")) {
        options->by = value;
        options->keeps_order = options->keeps_order || memchr(value.data, '*', value.size) == NULL;
    } else if (slice_is_word(name, "get")) {
        buf_put_sized(&options->patterns, value);
        options->pattern_count++;
    } else if (slice_is_word(name, "store") && may_store) {
        options->destination = value;
    } else {
        return fail_syntax(store);
    }
    return true;
}

static bool parse_options(struct store *store, struct reader *arguments, bool may_store,
                          struct sort_options *options)
{
    while (arguments->left > 0) {
        const struct slice name = reader_sized(arguments);
        if (slice_is_word(name, "asc") || slice_is_word(name, "desc")) {
            options->is_descending = slice_is_word(name, "desc");
        } else if (slice_is_word(name, "alpha")) {
            options->is_text = true;
        } else if (slice_is_word(name, "limit")) {
            if (!parse_limit(store, arguments, options)) {
                return false;
            }
        } else if (arguments->left == 0) {
            return fail_syntax(store);
        } else if (!parse_option(store, name, reader_sized(arguments), may_store, options)) {
            return false;
        }
    }
    return true;
}

/* ---- values of other keys ---- */

static bool find_field(const struct store *store, const struct item *item, struct slice field,
                       struct string_value *ret_value)
{
    const struct collection hash = collection_of_item(item, map_expiry_time(&store->map));
    struct element element;
    const bool exists = hash.type == TYPE_HASH && field_find(&hash, field, &element);
    *ret_value = exists ? element_value_string(field_value(&element)) : (struct string_value){0};
    return exists;
}

/* Finds the value that a pattern names for an element: "#" is the element itself, "weight_*" a
 * string, and "object_*->field" the field of a hash. */
static bool find_value(struct store *store, struct slice pattern, struct element_value element,
                       struct string_value *ret_value)
{
    if (slice_equal(pattern, slice_of("#", 1))) {
        *ret_value = element_value_string(element);
        return true;
    }
    const uint8_t *star = memchr(pattern.data, '*', pattern.size);
    if (star == NULL) {
        return false;
    }
    const uint8_t *end = slice_end(pattern);
    const uint8_t *arrow = memmem(star + 1, (size_t)(end - star - 1), "->", 2);
    const bool has_field = arrow != NULL && arrow + 2 < end;
    const uint8_t *key_end = has_field ? arrow : end;
    const size_t key_size = (size_t)(key_end - pattern.data) - 1 + element_value_size(element);
    if (key_size > KEY_SIZE_MAX) {
        return false;
    }
    buf_clear(&store->value);
    buf_append(&store->value, pattern.data, (size_t)(star - pattern.data));
    buf_append_slice(&store->value, element.bytes);
    buf_append(&store->value, star + 1, (size_t)(key_end - star - 1));
    struct item room;
    const struct item *item = map_find(&store->map, buf_slice(&store->value), &room);
    if (item == NULL) {
        return false;
    }
    if (has_field) {
        return find_field(store, item, slice_of(arrow + 2, (size_t)(end - arrow - 2)), ret_value);
    }
    *ret_value = string_value_of(item_is_string(item) ? item : NULL);
    return item_is_string(item);
}

/* ---- sorting ---- */

enum {
    TEXT_SIZE_BITS = 26,
    TEXT_IN_BLOCKS = (1 << TEXT_SIZE_BITS) - 1, /* in place of the size of a large weight */
};

STATIC_CHECK((int)MEMBER_SIZE_MAX < (int)TEXT_IN_BLOCKS, "every text fits an entry");

/* An element and its weight. */
struct sort_entry {
    const uint8_t *element; /* element_start */
    union {
        double number;
        /* with ALPHA: the element's position, since equal texts stay in their order, and in the
         * lowest bits the size of the text */
        uint64_t position_and_size;
    };
    /* with BY and ALPHA: the text; NULL: there is none, which comes first. Otherwise the text is
     * the beginning of the element, and the entry ends before this field. */
    const uint8_t *text;
};

static size_t entry_size(const struct sort_options *options)
{
    return options->is_text && options->by.data != NULL ? sizeof(struct sort_entry)
                                                        : offsetof(struct sort_entry, text);
}

/* Returns the bytes that an element of the source stands for. */
static struct element_value element_bytes(const struct sort_options *options,
                                          const struct element *element)
{
    if (options->has_scores) {
        return (struct element_value){.bytes = sorted_set_decode(element).member};
    }
    return list_element_value(element);
}

static struct slice small_element_of(const struct sort_options *options,
                                     const struct sort_entry *entry)
{
    const struct element element = {.key = element_key_at(entry->element)};
    return element_bytes(options, &element).bytes;
}

static struct element_value element_of(const struct sort_options *options,
                                       const struct sort_entry *entry)
{
    return (struct element_value){.bytes = small_element_of(options, entry),
                                  .is_large =
                                      options->has_large && element_is_large_at(entry->element)};
}

static struct slice text_of(const struct sort_options *options, const struct sort_entry *entry)
{
    const uint8_t *text =
        options->by.data != NULL ? entry->text : small_element_of(options, entry).data;
    return slice_of(text, entry->position_and_size & ((1 << TEXT_SIZE_BITS) - 1));
}

/* Returns the text that BY names. An entry has no room for a handle, so that is looked up again. */
static struct element_value weight_of(const struct sort_options *options,
                                      const struct sort_entry *entry, struct large_element *room)
{
    const struct slice text = text_of(options, entry);
    struct string_value weight;
    if (text.size != TEXT_IN_BLOCKS) {
        return (struct element_value){.bytes = text};
    }
    CHECK(find_value(options->store, options->by, element_of(options, entry), &weight));
    return element_value_of(&weight, room);
}

static int compare_numbers(const void *a, const void *b, void *context)
{
    const struct sort_options *options = context;
    const struct sort_entry *left = options->is_descending ? b : a;
    const struct sort_entry *right = options->is_descending ? a : b;
    const int order = (left->number > right->number) - (left->number < right->number);
    if (order == 0 && options->has_large) {
        return element_value_compare(element_of(options, left), element_of(options, right), false);
    }
    return order != 0
               ? order
               : slice_compare(small_element_of(options, left), small_element_of(options, right));
}

static int compare_texts(const void *a, const void *b, void *context)
{
    const struct sort_options *options = context;
    const struct sort_entry *left = a;
    const struct sort_entry *right = b;
    const struct slice left_text = text_of(options, left);
    const struct slice right_text = text_of(options, right);
    pause_point(least(left_text.size, right_text.size) / 32);
    int order = (left_text.data != NULL) - (right_text.data != NULL);
    if (options->has_large && options->by.data == NULL) {
        order = element_value_compare(element_of(options, left), element_of(options, right),
                                      options->destination.data == NULL);
    } else if (order == 0 &&
               (left_text.size == TEXT_IN_BLOCKS || right_text.size == TEXT_IN_BLOCKS)) {
        struct large_element rooms[2];
        order = element_value_compare(weight_of(options, left, &rooms[0]),
                                      weight_of(options, right, &rooms[1]),
                                      options->destination.data == NULL);
    } else if (order == 0) {
        order = slice_compare(left_text, right_text);
    }
    if (order != 0) {
        return (order < 0) == options->is_descending ? 1 : -1;
    }
    return left->position_and_size >> TEXT_SIZE_BITS < right->position_and_size >> TEXT_SIZE_BITS
               ? -1
               : 1;
}

/* Reads a weight up to a zero byte. */
static bool parse_weight(struct store *store, struct slice text, double *ret_number)
{
    buf_set(&store->value, text);
    buf_put_u8(&store->value, 0);
    return number_parse_weight((const char *)store->value.data, ret_number);
}

/* The source has accepted this weight, which may be subnormal, or a large string with a zero byte
 * after the number. */
static bool parse_source_weight(struct store *store, const struct string_value *text,
                                double *ret_number)
{
    const size_t size = least(text->size, FLOAT_TEXT_SIZE_MAX);
    buf_clear(&store->value);
    string_value_read(text, 0, size, buf_extend(&store->value, size + 1));
    store->value.data[size] = 0;
    const struct slice number = slice_of_string((const char *)store->value.data);
    return number_parse_double_loosely(number, ret_number);
}

/* Sets what the element at this position is sorted by. Returns false if it should be a number and
 * is not, if a call of a released level finds a large weight, or with the status set. */
static bool weigh(struct store *store, const struct sort_options *options,
                  struct element_value element, uint64_t position, struct sort_entry *entry,
                  struct reply *reply)
{
    struct string_value found =
        element.is_large ? element_value_string(element) : string_value_of_bytes(element.bytes);
    if (options->is_text) {
        entry->position_and_size = position << TEXT_SIZE_BITS;
    }
    const bool exists = options->by.data == NULL || find_value(store, options->by, element, &found);
    if (exists && !options->is_text && follow_is_source(store)) {
        return parse_source_weight(store, &found, &entry->number);
    }
    if (exists && string_value_has_blocks(&found) && options->is_text && options->by.data != NULL &&
        store->is_newer) {
        entry->text = entry->element; /* anything but NULL */
        entry->position_and_size |= TEXT_IN_BLOCKS;
        return spend_work(store, found.size, reply);
    }
    if (!exists || string_value_has_blocks(&found)) {
        return !exists || (options->is_text && options->by.data == NULL);
    }
    const struct slice weight = slice_of(found.bytes, found.size);
    if (!options->is_text) {
        return parse_weight(store, weight, &entry->number);
    }
    /* As in Redis, texts only count up to a zero byte, unless the result is stored. */
    const uint8_t *zero = memchr(weight.data, 0, weight.size);
    const bool is_cut = zero != NULL && options->destination.data == NULL;
    entry->text = weight.data;
    entry->position_and_size |= is_cut ? (size_t)(zero - weight.data) : weight.size;
    return true;
}

/* ---- the source ---- */

/* Opens a list, set or sorted set. */
static bool read_source(struct store *store, struct slice key, struct collection *ret_source)
{
    struct item room;
    const struct item *item = map_find(&store->map, key, &room);
    const enum value_type type = item == NULL ? TYPE_LIST : (item->type & ITEM_TYPE);
    const bool has_elements = type == TYPE_SET || type == TYPE_SORTED_SET;
    return read_collection(store, key, has_elements ? type : TYPE_LIST, ret_source);
}

/* The elements that LIMIT chooses, one after the other. */
struct chosen {
    uint64_t first; /* how many elements of the whole result are before them */
    uint64_t count;
    struct elements_walk walk; /* if the elements keep their order */
    struct sorter sorter;      /* otherwise */
};

static void choose(const struct sort_options *options, uint64_t size, struct chosen *ret_chosen)
{
    const uint64_t offset = options->offset < 0 ? 0 : (uint64_t)options->offset;
    const uint64_t first = offset < size ? offset : size;
    const uint64_t left = size - first;
    const bool takes_all = options->count < 0 || (uint64_t)options->count > left;
    ret_chosen->first = first;
    ret_chosen->count = takes_all ? left : (uint64_t)options->count;
}

/* Sorting or moving an element is counted like adding it. */
static bool spend_element(struct store *store, const struct element *element, struct reply *reply)
{
    return spend_work(
        store, work_estimate(store, WORK_ELEMENT / 2, WORK_ELEMENT) + element->key.size, reply);
}

static void begin_walk(const struct sort_options *options, const struct collection *source,
                       struct chosen *chosen)
{
    const uint64_t size = options->is_descending ? elements_count(&source->elements) : 0;
    elements_walk_begin(&source->elements,
                        options->is_descending ? size - chosen->first : chosen->first,
                        options->is_descending, &chosen->walk);
}

/* Prepares a walk through the chosen elements. Returns false if that is too much work. */
static bool keep_order(struct store *store, const struct collection *source,
                       const struct sort_options *options, struct chosen *chosen,
                       struct reply *reply)
{
    struct element element;
    begin_walk(options, source, chosen);
    for (uint64_t i = 0; i < chosen->count; i++) {
        CHECK(elements_walk_next(&chosen->walk, &element));
        if (!spend_element(store, &element, reply)) {
            return false;
        }
    }
    begin_walk(options, source, chosen);
    return true;
}

/* Weighs and sorts all elements. Returns false after an error, or if that is too much work. */
static bool sort_all(struct store *store, const struct collection *source,
                     struct sort_options *options, struct chosen *chosen, struct reply *reply)
{
    struct elements_place place;
    struct element element;
    bool is_complete = true;
    elements_seek(&source->elements, 0, &place);
    for (uint64_t i = 0; elements_next(&source->elements, &place, &element); i++) {
        struct sort_entry entry = {.element = element_start(&element)};
        const size_t size = element_value_size(list_element_value(&element));
        if (!spend_work(store, WORK_ELEMENT + size, reply)) {
            return false;
        }
        options->has_large = options->has_large || element.is_large;
        is_complete = is_complete &&
                      weigh(store, options, element_bytes(options, &element), i, &entry, reply);
        if (reply->status != 0) {
            return false;
        }
        if (is_complete) {
            sorter_add(&chosen->sorter, &entry);
        }
    }
    sorter_begin(&chosen->sorter);
    for (uint64_t i = 0; i < chosen->first && is_complete; i++) {
        (void)sorter_next(&chosen->sorter);
    }
    return is_complete ||
           (options->is_text
                ? fail_size(store, "sort by strings")
                : fail(store, "ERR One or more scores can't be converted into double"));
}

static struct element_value next_chosen(const struct sort_options *options, struct chosen *chosen)
{
    struct element element;
    if (!options->keeps_order) {
        return element_of(options, sorter_next(&chosen->sorter));
    }
    CHECK(elements_walk_next(&chosen->walk, &element));
    return element_bytes(options, &element);
}

/* ---- the result ---- */

/* As `add`, for a string in blocks, which are shared. */
static bool add_large(struct store *store, struct collection *list,
                      const struct string_value *value, struct reply *reply)
{
    struct large_element handle;
    if (!spend_work(store, WORK_ELEMENT, reply)) {
        return false;
    }
    if (list == NULL) {
        put_large_string(store, value);
        return !reply_is_too_large(store);
    }
    /* The value of a field may be in blocks although it is small enough for a list. */
    const struct element_value large = element_value_of(value, &handle);
    push_at(list, RIGHT,
            value->size > VALUE_SIZE_MAX
                ? large
                : (struct element_value){.bytes = element_value_flatten(large, &store->value)});
    return collection_fits(store, list, reply);
}

/* Adds a value to the new list, or to the reply if there is none. `value` is NULL if the key of a
 * GET does not exist. Returns false if that is too much. */
static bool add(struct store *store, struct collection *list, const struct string_value *value,
                struct reply *reply)
{
    if (value != NULL && string_value_has_blocks(value) && store->has_large_option) {
        return add_large(store, list, value, reply);
    }
    if (!spend_work(store, WORK_ELEMENT + (value == NULL ? 0 : value->size), reply)) {
        return false;
    }
    if (value != NULL && string_value_has_blocks(value)) {
        return list == NULL ? put_string_value(store, value, reply)
                            : fail_size(store, "store elements");
    }
    const struct slice bytes =
        value == NULL ? slice_of(NULL, 0) : slice_of(value->bytes, value->size);
    if (list != NULL) {
        push_at(list, RIGHT, element_argument(store, bytes));
        return collection_fits(store, list, reply);
    }
    if (value != NULL) {
        reply_put_bytes(&store->page, bytes);
    } else {
        reply_put_null(&store->page);
    }
    return !reply_is_too_large(store);
}

/* Adds the element, or what GET says. */
static bool add_element(struct store *store, const struct sort_options *options,
                        struct collection *list, struct element_value element, struct reply *reply)
{
    struct string_value value =
        element.is_large ? element_value_string(element) : string_value_of_bytes(element.bytes);
    if (options->pattern_count == 0) {
        return add(store, list, &value, reply);
    }
    struct reader patterns = reader_of(buf_slice(&options->patterns));
    while (patterns.left > 0) {
        const bool exists = find_value(store, reader_sized(&patterns), element, &value);
        if (!add(store, list, exists ? &value : NULL, reply)) {
            return false;
        }
    }
    return true;
}

static bool add_all(struct store *store, const struct sort_options *options, struct chosen *chosen,
                    struct collection *list, struct reply *reply)
{
    for (uint64_t i = 0; i < chosen->count; i++) {
        if (!add_element(store, options, list, next_chosen(options, chosen), reply)) {
            return false;
        }
    }
    return true;
}

/* Replaces the destination by a list with the result. */
static void store_chosen(struct store *store, const struct sort_options *options,
                         struct chosen *chosen, struct reply *reply)
{
    struct collection list = collection_new(TYPE_LIST);
    list.key = options->destination;
    if (!add_all(store, options, chosen, &list, reply)) {
        collection_discard(&store->map, &list);
        return;
    }
    replace_collection(store, &list);
}

static void put(struct store *store, const struct sort_options *options, struct chosen *chosen,
                struct reply *reply)
{
    const size_t values = options->pattern_count == 0 ? 1 : options->pattern_count;
    if (store->drain != NULL && count_is_too_large(store, chosen->count * values, reply)) {
        return;
    }
    (void)reply_put_many(&store->page, VALUE_ARRAY, chosen->count * values);
    if (!add_all(store, options, chosen, NULL, reply) && reply->status == 0) {
        (void)result_fits(store, reply);
    }
}

/* ---- the commands ---- */

/* Whether there is memory for `size` bytes of entries. In a log entry, what exceeds the servers'
 * reserve for it must fit the memory budget. Returns false with the status set. */
static bool can_sort(struct store *store, const struct sort_options *options, uint64_t size,
                     struct reply *reply)
{
    enum { RESERVED_SIZE = 8 * 1024 * 1024 };
    const uint64_t excess = minus(size, RESERVED_SIZE);
    if (options->destination.data != NULL) {
        return growth_fits(store, excess, reply);
    }
    if (excess > growth_left(store) || !scratch_fits(store, size)) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return false;
    }
    return true;
}

/* Sorts the source, and returns or stores the result. */
static void sort(struct store *store, const struct collection *source, struct sort_options *options,
                 struct reply *reply)
{
    struct chosen chosen;
    const uint64_t size = elements_count(&source->elements);
    choose(options, size, &chosen);
    const uint64_t kept = least(size, 2 * (chosen.first + chosen.count));
    if (!options->keeps_order && !can_sort(store, options, kept * entry_size(options), reply)) {
        return;
    }
    sorter_init(&chosen.sorter, entry_size(options),
                options->is_text ? compare_texts : compare_numbers, options,
                chosen.first + chosen.count);
    if (options->keeps_order ? keep_order(store, source, options, &chosen, reply)
                             : sort_all(store, source, options, &chosen, reply)) {
        (options->destination.data != NULL ? store_chosen : put)(store, options, &chosen, reply);
    }
    sorter_done(&chosen.sorter);
}

void execute_sort(struct store *store, struct reader *arguments, struct reply *reply)
{
    const bool may_store = (store->row->flags & ROW_WRITES) != 0; /* not SORT_RO */
    const struct slice key = reader_sized(arguments);
    struct sort_options options = {.count = -1, .store = store};
    struct collection source;
    if (parse_options(store, arguments, may_store, &options) &&
        shard_admits_patterns(store, key, options.by, buf_slice(&options.patterns)) &&
        check_stored_key(store, options.destination, reply) && read_source(store, key, &source)) {
        options.has_scores = source.type == TYPE_SORTED_SET;
        if (source.type == TYPE_SET && options.keeps_order) {
            /* A set has no order of its own. */
            options.keeps_order = false;
            options.is_text = true;
            options.by = slice_of(NULL, 0);
        }
        sort(store, &source, &options, reply);
    }
    buf_done(&options.patterns);
}
