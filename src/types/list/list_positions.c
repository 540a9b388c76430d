/* The commands that access a list's elements by position or by value. */
#include "base/amounts.h"
#include "base/limits.h"
#include "store/commands/arguments.h"
#include "store/executor/copies.h"
#include "types/list/list_commands.h"

#include <stdlib.h>

enum { RANKS_SIZE = LIMIT(64 * 1024, 64) }; /* bytes of the ranks that LREM remembers, 8 for each */

/* ---- by position ---- */

/* Reads the position of an element, which counts from the end if it is negative. Returns false
 * after an error. The rank is that of no element if the list is too short. */
static bool parse_rank(struct store *store, const struct collection *list, struct slice argument,
                       uint64_t *ret_rank)
{
    int64_t index = 0;
    if (!parse_integer(store, argument, &index)) {
        return false;
    }
    *ret_rank = (uint64_t)index + (index < 0 ? elements_count(&list->elements) : 0);
    return true;
}

void execute_lindex(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection list;
    uint64_t rank = 0;
    if (!read_collection(store, reader_sized(arguments), TYPE_LIST, &list)) {
        return;
    }
    const uint64_t count = elements_count(&list.elements);
    if (count > 0 && !parse_rank(store, &list, reader_sized(arguments), &rank)) {
        return;
    }
    if (rank >= count) {
        reply_put_null(&store->page);
        return;
    }
    const struct element element = elements_nth(&list.elements, rank);
    put_element_value(store, list_element_value(&element));
}

void execute_lset(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection list;
    uint64_t rank = 0;
    if (!open_collection(store, reader_sized(arguments), TYPE_LIST, &list)) {
        return;
    }
    if (elements_count(&list.elements) == 0) {
        (void)fail(store, "ERR no such key");
        return;
    }
    if (!parse_rank(store, &list, reader_sized(arguments), &rank)) {
        return;
    }
    if (rank >= elements_count(&list.elements)) {
        (void)fail(store, "ERR index out of range");
        return;
    }
    struct elements_place place;
    elements_seek(&list.elements, rank, &place);
    elements_set_value_until(&list.elements, &place,
                             element_argument(store, reader_sized(arguments)), 0);
    collection_close(&store->map, &list);
    reply_put_ok(&store->page);
}

void execute_lrange(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct collection list;
    int64_t start = 0;
    int64_t stop = 0;
    uint64_t first = 0;
    uint64_t end = 0;
    if (!parse_integer(store, reader_sized(arguments), &start) ||
        !parse_integer(store, reader_sized(arguments), &stop) ||
        !read_collection(store, key, TYPE_LIST, &list)) {
        return;
    }
    (void)resolve_range(start, stop, elements_count(&list.elements), &first, &end);
    (void)reply_put_many(&store->page, VALUE_ARRAY, end - first);
    struct elements_place place;
    struct element element;
    elements_seek(&list.elements, first, &place);
    for (uint64_t i = first; i < end && !reply_is_too_large(store); i++) {
        CHECK(elements_next(&list.elements, &place, &element));
        put_element_value(store, list_element_value(&element));
    }
}

/* Replaces the elements by a copy of some of them. The key's item refers to the old ones until
 * collection_close; their memory is freed later. */
static void copy_range(struct store *store, struct collection *list, uint64_t first, uint64_t count)
{
    struct collection kept = collection_new(TYPE_LIST);
    struct elements_place place;
    struct element element;
    kept.key = list->key;
    kept.elements.has_digest = list->elements.has_digest;
    elements_seek(&list->elements, first, &place);
    for (uint64_t i = 0; i < count; i++) {
        CHECK(elements_next(&list->elements, &place, &element));
        push_at(&kept, RIGHT, list_element_value(&element));
    }
    collection_discard(&store->map, list);
    *list = kept;
}

/* Does what is less work: it copies the elements that stay, or removes the others. */
void execute_ltrim(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct collection list;
    int64_t start = 0;
    int64_t stop = 0;
    uint64_t first = 0;
    uint64_t end = 0;
    if (!parse_integer(store, reader_sized(arguments), &start) ||
        !parse_integer(store, reader_sized(arguments), &stop) ||
        !open_collection(store, key, TYPE_LIST, &list)) {
        return;
    }
    const uint64_t count = elements_count(&list.elements);
    (void)resolve_range(start, stop, count, &first, &end);
    const uint64_t copying = (end - first) * WORK_ELEMENT;
    const uint64_t removing = (count - (end - first)) * WORK_ELEMENT_READ;
    if (!spend_work(store, copying < removing ? copying : removing, reply)) {
        return;
    }
    const uint64_t touched = copying < removing ? end - first : count - (end - first);
    note_new_work(store,
                  least(element_bytes_work(&list.elements, touched), touched * VALUE_SIZE_MAX / 4));
    if (copying < removing) {
        copy_range(store, &list, first, end - first);
    } else {
        elements_remove_range(&list.elements, end, count - end);
        elements_remove_range(&list.elements, 0, first);
    }
    if (count > 0) {
        collection_close(&store->map, &list);
    }
    reply_put_ok(&store->page);
}

/* ---- by value ---- */

/* A search for equal elements, from one end to the other. */
struct search {
    struct elements_walk walk;
    enum list_end from;
    struct element_value wanted;
    uint64_t rank; /* of the element that was looked at last */
    uint64_t looked_bytes;
    uint64_t left_max; /* so many elements may still be looked at */
};

static void search_begin(struct store *store, const struct collection *list, enum list_end from,
                         struct slice wanted, struct search *ret_search)
{
    walk_from(list, from, &ret_search->walk);
    ret_search->from = from;
    ret_search->wanted = element_argument(store, wanted);
    ret_search->rank = from == LEFT ? UINT64_MAX : elements_count(&list->elements);
    ret_search->looked_bytes = 0;
    ret_search->left_max = UINT64_MAX;
}

/* Looks at the next element. Returns false behind the last one. */
static bool search_look(struct search *search, struct element *ret_element)
{
    search->rank += search->from == LEFT ? 1 : UINT64_MAX;
    return elements_walk_next(&search->walk, ret_element);
}

/* Whether the bytes of a large element must be compared. */
static bool may_be_wanted(const struct search *search, const struct element *large)
{
    return search->wanted.is_large &&
           large_values_may_be_equal(list_element_value(large), search->wanted);
}

static inline bool is_wanted(const struct search *search, const struct element *element)
{
    if (element->is_large) {
        return may_be_wanted(search, element) &&
               element_value_compare(list_element_value(element), search->wanted, false) == 0;
    }
    return slice_equal(element->key, search->wanted.bytes) && !search->wanted.is_large;
}

/* Finds the next equal element. Returns false if there is none, or if that is too much work, which
 * the reply then says. */
static bool search_next(struct store *store, struct search *search, struct reply *reply)
{
    struct element element;
    while (search->left_max > 0 && search_look(search, &element)) {
        search->left_max--;
        search->looked_bytes += element.key.size;
        const size_t size = element.is_large && may_be_wanted(search, &element)
                                ? element_value_size(search->wanted)
                                : element.key.size;
        const bool is_compared = element.is_large || size == search->wanted.bytes.size;
        const uint64_t work = WORK_ELEMENT_READ / 4 + (is_compared ? size / 8 : 0);
        if (!spend_work(store, work_estimate(store, work, WORK_ELEMENT_READ + size), reply)) {
            return false;
        }
        if (is_wanted(search, &element)) {
            return true;
        }
    }
    return false;
}

/* A change at this rank hashes the elements from there to the nearer end, for the list's digest. */
static void note_rehash(struct store *store, const struct search *search, uint64_t rank)
{
    const uint64_t count = least(rank, elements_count(search->walk.elements) - rank);
    const uint64_t average_size = search->looked_bytes / (UINT64_MAX - search->left_max);
    note_new_work(store, count * (WORK_ELEMENT_READ + average_size) / 4);
}

void execute_linsert(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    const struct slice where = reader_sized(arguments);
    const bool is_after = slice_is_word(where, "after");
    struct collection list;
    struct search search;
    if (!is_after && !slice_is_word(where, "before")) {
        (void)fail_syntax(store);
        return;
    }
    if (!open_collection(store, key, TYPE_LIST, &list)) {
        return;
    }
    search_begin(store, &list, LEFT, reader_sized(arguments), &search);
    if (search_next(store, &search, reply)) {
        note_rehash(store, &search, search.rank);
        insert_at(&list, search.rank + is_after, element_argument(store, reader_sized(arguments)));
        reply_put_integer(&store->page, (int64_t)elements_count(&list.elements));
        collection_close(&store->map, &list);
    } else {
        reply_put_integer(&store->page, elements_count(&list.elements) == 0 ? 0 : -1);
    }
}

/* Removes elements, given their ranks in the order in which a search from this end found them. It
 * begins with the last one, so that the other ranks stay the same. */
static void remove_ranks(struct collection *list, struct slice ranks, enum list_end from)
{
    for (size_t at = 0; at < ranks.size; at += 8) {
        const uint64_t rank = get_u64(ranks.data + (from == LEFT ? ranks.size - 8 - at : at));
        elements_remove_range(&list->elements, rank, 1);
    }
}

/* Removes `count` equal elements. The search has found them, and `ranks` has the first ones of
 * them. So it searches the others again, which needs less memory than to remember all. */
static void remove_found(struct collection *list, struct search *search, struct buf *ranks,
                         uint64_t count)
{
    for (;;) {
        const uint64_t removed = ranks->size / 8;
        const uint64_t last = get_u64(ranks->data + ranks->size - 8);
        remove_ranks(list, buf_slice(ranks), search->from);
        count -= removed;
        if (count == 0) {
            return;
        }
        /* Goes on behind the last one that was removed. */
        const uint64_t next = search->from == LEFT ? last + 1 - removed : last;
        struct element element;
        elements_walk_begin(&list->elements, next, search->from == RIGHT, &search->walk);
        search->rank = search->from == LEFT ? next - 1 : next;
        buf_clear(ranks);
        while (ranks->size < RANKS_SIZE && ranks->size / 8 < count) {
            CHECK(search_look(search, &element));
            if (is_wanted(search, &element)) {
                buf_put_u64(ranks, search->rank);
            }
        }
    }
}

void execute_lrem(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct collection list;
    struct search search;
    int64_t number = 0;
    if (!parse_integer(store, reader_sized(arguments), &number) ||
        !open_collection(store, key, TYPE_LIST, &list)) {
        return;
    }
    const uint64_t limit = number < 0 ? -(uint64_t)number : (uint64_t)number;
    struct buf ranks = {0};
    uint64_t count = 0;
    search_begin(store, &list, number < 0 ? RIGHT : LEFT, reader_sized(arguments), &search);
    for (; (limit == 0 || count < limit) && search_next(store, &search, reply); count++) {
        if (ranks.size < RANKS_SIZE) {
            buf_put_u64(&ranks, search.rank);
        }
    }
    if (count > 0 && reply->status == 0 && spend_work(store, count * WORK_ELEMENT, reply) &&
        copies_fit(store, &list.elements, count, reply)) {
        note_rehash(store, &search, get_u64(ranks.data));
        remove_found(&list, &search, &ranks, count);
        collection_close(&store->map, &list);
    }
    reply_put_integer(&store->page, (int64_t)count);
    buf_done(&ranks);
}

struct lpos_options {
    int64_t rank;  /* the first match that is wanted; negative: counted from the end */
    int64_t count; /* of matches; 0: all; -1: one, which is not in an array */
    int64_t compared_max;
};

static bool parse_lpos_options(struct store *store, struct reader *arguments,
                               struct lpos_options *ret_options)
{
    struct lpos_options options = {.rank = 1, .count = -1};
    while (arguments->left > 0) {
        const struct slice name = reader_sized(arguments);
        if (arguments->left == 0) {
            return fail_syntax(store);
        }
        const struct slice value = reader_sized(arguments);
        if (slice_is_word(name, "rank")) {
            if (!parse_integer(store, value, &options.rank)) {
                return false;
            }
            if (options.rank == 0) {
                return fail(store,
                            "ERR RANK can't be zero: use 1 to start from the first match, 2 "
                            "from the second ... or use negative to start from the end of the "
                            "list");
            }
        } else if (slice_is_word(name, "count")) {
            if (!parse_count(store, value, 0, "ERR COUNT can't be negative", &options.count)) {
                return false;
            }
        } else if (slice_is_word(name, "maxlen")) {
            if (!parse_count(store, value, 0, "ERR MAXLEN can't be negative",
                             &options.compared_max)) {
                return false;
            }
        } else {
            return fail_syntax(store);
        }
    }
    if (options.rank == INT64_MIN) {
        /* It has no positive counterpart. Redis takes it for -1 and returns all matches. */
        options.rank = -1;
        options.count = options.count > 0 ? 0 : options.count;
    }
    *ret_options = options;
    return true;
}

void execute_lpos(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    const struct slice wanted = reader_sized(arguments);
    struct lpos_options options = {0};
    struct collection list;
    struct search search;
    if (!parse_lpos_options(store, arguments, &options) ||
        !read_collection(store, key, TYPE_LIST, &list)) {
        return;
    }
    search_begin(store, &list, options.rank < 0 ? RIGHT : LEFT, wanted, &search);
    if (options.compared_max > 0) {
        search.left_max = (uint64_t)options.compared_max;
    }
    const size_t at = options.count < 0 ? 0 : reply_open(store, VALUE_ARRAY);
    int64_t found = 0;
    int64_t matches = 0;
    while ((options.count == 0 || found < llabs(options.count)) && !reply_is_too_large(store) &&
           search_next(store, &search, reply)) {
        matches++;
        if (matches >= llabs(options.rank)) {
            reply_put_integer(&store->page, (int64_t)search.rank);
            found++;
        }
    }
    if (options.count >= 0) {
        reply_close(store, at, (size_t)found);
    } else if (found == 0) {
        reply_put_null(&store->page);
    }
}
