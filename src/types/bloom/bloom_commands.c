/*
 * The commands of Bloom filters. They accept all arguments that Redis accepts, including unknown or
 * abbreviated options, because a migration executes what the source has executed.
 */
#include "base/amounts.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/records/follow.h"
#include "types/bloom/bloom_kind.h"
#include "types/effects/verbatim.h"

enum {
    WORK_PROBE = 100,   /* testing or setting one bit */
    WORK_SIZING = 8000, /* computing a subfilter */
    /* Testing a subfilter that kvapp has sized takes fewer probes on average. */
    USUAL_PROBES = 3,
    BOOLEAN_SIZE = 2, /* in a reply */
    ERROR_ROOM = 128, /* bytes of the error that may end an array */
};

enum { ONE_ITEM, MANY_ITEMS }; /* row->variant */

bool fail_bloom_size(struct store *store)
{
    return fail(store, "ERR could not create filter: kvapp allows 4 GiB for a Bloom filter");
}

bool read_bloom(struct store *store, struct slice key, struct collection *ret_collection,
                struct bloom *ret_bloom)
{
    if (!read_collection(store, key, TYPE_BLOOM, ret_collection)) {
        return false;
    }
    *ret_bloom = bloom_of(&ret_collection->elements);
    return ret_bloom->count > 0 || fail(store, "ERR not found");
}

/*
 * Whether the cluster could hold a filter with these subfilters if it had no other keys. If not,
 * puts an error. A few thousand items touch nearly all blocks, so such a filter would soon stop all
 * writes. A migration must copy whatever its source has accepted.
 */
static bool can_ever_fit(struct store *store, const struct bloom_totals *totals)
{
    const uint64_t capacity = store->budget.capacity;
    const uint64_t weight = bloom_full_weight(totals);
    if (capacity == 0 || weight <= capacity || follow_is_source(store)) {
        return true;
    }
    const bool is_new = totals->count == 1;
    char sizes[2][SIZE_TEXT];
    return fail_with(store,
                     "OOM the Bloom filter would need %s%s, but the cluster can hold only %s of "
                     "data: %s, or give the servers more memory",
                     number_describe_size(weight, sizes[0]), is_new ? "" : " to grow",
                     number_describe_size(capacity, sizes[1]),
                     is_new ? "lower its capacity, raise its error rate"
                            : "use a new filter with a higher error rate or a lower expansion");
}

/* ---- creating a filter ---- */

struct creation {
    double error;
    int64_t capacity;
    int64_t expansion;
    bool is_nonscaling;
    bool is_forbidden; /* NOCREATE */
};

static const struct creation default_creation = {.error = 0.01, .capacity = 100, .expansion = 2};

static bool is_error_rate(double error)
{
    return error > 0 && error < 1;
}

static bool is_capacity(int64_t capacity)
{
    return capacity >= 1 && capacity <= BLOOM_CAPACITY_MAX;
}

static bool is_expansion(int64_t expansion)
{
    return expansion >= 0 && expansion <= BLOOM_EXPANSION_MAX;
}

/* Gives an empty collection its first subfilter. */
static bool create(struct store *store, struct collection *collection,
                   const struct creation *creation)
{
    const bool scales = !creation->is_nonscaling && creation->expansion > 0;
    const struct bloom_options options = {.flags = scales ? BLOOM_SCALING : BLOOM_NONSCALING,
                                          .expansion = (uint32_t)creation->expansion};
    struct subfilter first;
    if (creation->is_forbidden) {
        return fail(store, "ERR not found");
    }
    note_work(store, WORK_SIZING);
    if (!subfilter_first(options, (uint64_t)creation->capacity, creation->error, &first)) {
        return fail_bloom_size(store);
    }
    if (!can_ever_fit(store, &(struct bloom_totals){.count = 1, .size = first.size})) {
        return false;
    }
    bloom_append(&collection->elements, options, &first);
    return true;
}

/* Skips the arguments up to and including the word. Returns false if there is no such argument. */
static bool skip_past(struct reader *arguments, const char *word)
{
    while (arguments->left > 0) {
        if (slice_is_word(reader_sized(arguments), word)) {
            return true;
        }
    }
    return false;
}

static bool parse_reserve_options(struct store *store, struct reader options,
                                  struct creation *creation)
{
    struct reader copy = options;
    creation->is_nonscaling = skip_past(&copy, "nonscaling");
    if (!skip_past(&options, "expansion")) {
        return true;
    }
    if (options.left == 0) {
        return fail(store, "ERR no expansion");
    }
    if (!number_parse(reader_sized(&options), &creation->expansion)) {
        return fail(store, "ERR bad expansion");
    }
    if (creation->is_nonscaling && creation->expansion != 0) {
        return fail(store, "ERR Nonscaling filters cannot expand");
    }
    return is_expansion(creation->expansion) ||
           fail_with(store, "ERR expansion must be in the range [0, %d]", BLOOM_EXPANSION_MAX);
}

static bool parse_reserve(struct store *store, struct reader *arguments, struct creation *creation)
{
    enum { ARGUMENTS_MAX = 5 }; /* after the key */
    if (reader_count_sized(*arguments) > ARGUMENTS_MAX) {
        return fail_arity(store);
    }
    if (!number_parse_double(reader_sized(arguments), &creation->error)) {
        return fail(store, "ERR bad error rate");
    }
    if (!is_error_rate(creation->error)) {
        return fail(store, "ERR error rate must be in the range (0.000000, 1.000000)");
    }
    if (!number_parse(reader_sized(arguments), &creation->capacity)) {
        return fail(store, "ERR bad capacity");
    }
    if (!is_capacity(creation->capacity)) {
        return fail_with(store, "ERR capacity must be in the range [1, %d]", BLOOM_CAPACITY_MAX);
    }
    return parse_reserve_options(store, *arguments, creation);
}

static void execute_reserve(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct creation creation = default_creation;
    struct collection collection;
    if (!parse_reserve(store, arguments, &creation) ||
        !open_collection(store, key, TYPE_BLOOM, &collection)) {
        return;
    }
    if (bloom_of(&collection.elements).count > 0) {
        (void)fail(store, "ERR item exists");
    } else if (create(store, &collection, &creation)) {
        collection_close(&store->map, &collection);
        reply_put_ok(&store->page);
    }
}

/* ---- adding items ---- */

/* Tests an item, and spends the work. A loaded filter may need any number of probes. */
static bool test_item(struct store *store, const struct bloom *bloom, struct bloom_hash hash,
                      struct reply *reply)
{
    uint64_t probes = 0;
    const bool exists = bloom_contains(bloom, 0, hash, &probes);
    (void)spend_work(store, probes * WORK_PROBE, reply);
    return exists;
}

/* Whether work and memory suffice for adding this many items. Assumes that every bit needs a new
 * block, until the filter has all its blocks. If not, sets the status or puts an error. */
static inline __attribute__((always_inline)) bool
additions_fit(struct store *store, const struct bloom *bloom, uint64_t count, struct reply *reply)
{
    struct bloom_totals totals = bloom_totals(bloom);
    struct subfilter newest = bloom_subfilter(bloom, bloom->count - 1);
    uint64_t probes_to_test = count > 1 ? newest.hashes : 0;
    uint64_t blocks = 0;
    uint64_t work = 0;
    for (;;) {
        const uint64_t taken = least(count, minus(newest.capacity, newest.items));
        blocks += least(taken * newest.hashes, newest.size / BLOOM_BLOCK_SIZE + 1);
        work += taken * (probes_to_test + newest.hashes) * WORK_PROBE;
        count -= taken;
        if (count == 0 || !subfilter_next(bloom->options, &totals, &newest, &newest)) {
            break;
        }
        bloom_totals_add(&totals, &newest);
        if (!can_ever_fit(store, &totals)) {
            return false;
        }
        probes_to_test += USUAL_PROBES;
        work += WORK_SIZING + totals.count * WORK_ELEMENT_READ;
    }
    const uint64_t growth = bloom_growth(bloom, &totals, blocks);
    work += count * probes_to_test * WORK_PROBE + growth * WORK_NEW_BYTE;
    /* The executor undoes a small write that exceeds the memory budget. */
    return spend_work(store, work, reply) &&
           (growth <= VALUE_SIZE_MAX / 8 || growth_fits(store, growth, reply));
}

/* Adds an item that the filter does not contain, and puts the result. Returns false if that is an
 * error. */
static bool add_absent(struct store *store, struct elements *elements, const struct bloom *bloom,
                       struct bloom_hash hash)
{
    if (!bloom_add(elements, bloom, hash)) {
        return fail(store, bloom->options.flags == BLOOM_NONSCALING
                               ? "ERR non scaling filter is full"
                               : "ERR problem inserting into filter: it cannot grow any further");
    }
    reply_put_boolean(&store->page, true);
    return true;
}

/* Returns whether the filter has changed. */
static bool add_one(struct store *store, struct elements *elements, const struct bloom *bloom,
                    struct reader *items, struct reply *reply)
{
    const struct bloom_hash hash = bloom_hash(reader_sized(items));
    if (test_item(store, bloom, hash, reply)) {
        reply_put_boolean(&store->page, false);
        return false;
    }
    return reply->status == 0 && additions_fit(store, bloom, 1, reply) &&
           add_absent(store, elements, bloom, hash);
}

/* Tests all items before anything changes, and notes in store->value which ones exist. Returns
 * false, with the status set or an error, if adding the others could exceed a limit. */
static bool prepare_many(struct store *store, const struct bloom *bloom, struct reader items,
                         struct reply *reply)
{
    uint64_t absent = 0;
    buf_clear(&store->value);
    while (items.left > 0) {
        const bool exists = test_item(store, bloom, bloom_hash(reader_sized(&items)), reply);
        if (reply->status != 0) {
            return false;
        }
        buf_put_u8(&store->value, exists);
        absent += !exists;
    }
    if (BOOLEAN_SIZE * store->value.size + ERROR_ROOM > store->room) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return false;
    }
    return absent == 0 || additions_fit(store, bloom, absent, reply);
}

/* Puts a result for each item, up to the first one for which the filter has no room. Returns
 * whether the filter has changed. */
static bool add_many(struct store *store, struct elements *elements, const struct bloom *before,
                     struct reader *items, struct reply *reply)
{
    if (!prepare_many(store, before, *items, reply)) {
        return false;
    }
    const size_t mark = reply_open(store, VALUE_ARRAY);
    const size_t first_changed = before->count - 1;
    bool has_changed = false;
    size_t count = 0;
    for (bool has_room = true; has_room && items->left > 0; count++) {
        const struct bloom bloom = bloom_of(elements);
        const struct bloom_hash hash = bloom_hash(reader_sized(items));
        uint64_t probes = 0;
        if (store->value.data[count] != 0 ||
            (has_changed && bloom_contains(&bloom, first_changed, hash, &probes))) {
            reply_put_boolean(&store->page, false);
        } else {
            has_room = add_absent(store, elements, &bloom, hash);
            has_changed = has_changed || has_room;
        }
    }
    reply_close(store, mark, count);
    return has_changed;
}

static void add_items(struct store *store, struct slice key, struct reader *items,
                      const struct creation *creation, struct reply *reply)
{
    struct collection collection;
    if (!open_collection(store, key, TYPE_BLOOM, &collection)) {
        return;
    }
    struct bloom bloom = bloom_of(&collection.elements);
    const bool is_new = bloom.count == 0;
    if (is_new) {
        if (!create(store, &collection, creation)) {
            return;
        }
        bloom = bloom_of(&collection.elements);
    }
    if (store->row->variant == ONE_ITEM
            ? add_one(store, &collection.elements, &bloom, items, reply)
            : add_many(store, &collection.elements, &bloom, items, reply)) {
        collection_close(&store->map, &collection);
    } else if (is_new) {
        collection_discard(&store->map, &collection);
    }
}

static void execute_add(struct store *store, struct reader *arguments, struct reply *reply)
{
    add_items(store, reader_sized(arguments), arguments, &default_creation, reply);
}

/* Redis tells the options apart by their first letters. */
static bool parse_insert_option(struct store *store, struct slice option, struct reader *arguments,
                                struct creation *creation)
{
    if (slice_starts_with_word(option, "n")) {
        *(slice_starts_with_word(option, "noc") ? &creation->is_forbidden
                                                : &creation->is_nonscaling) = true;
        return true;
    }
    if (!slice_starts_with_word(option, "c") && !slice_starts_with_word(option, "e")) {
        return fail(store, "ERR Unknown argument received");
    }
    if (arguments->left == 0) {
        return fail_arity(store);
    }
    const struct slice value = reader_sized(arguments);
    if (slice_starts_with_word(option, "c")) {
        return (number_parse(value, &creation->capacity) && is_capacity(creation->capacity)) ||
               fail(store, "ERR Bad capacity");
    }
    if (slice_starts_with_word(option, "er")) {
        return (number_parse_double(value, &creation->error) && is_error_rate(creation->error)) ||
               fail(store, "ERR Bad error rate");
    }
    return (number_parse(value, &creation->expansion) && is_expansion(creation->expansion)) ||
           fail(store, "ERR Bad expansion");
}

static void execute_insert(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct creation creation = default_creation;
    while (arguments->left > 0) {
        const struct slice option = reader_sized(arguments);
        if (slice_starts_with_word(option, "i")) {
            break;
        }
        if (!parse_insert_option(store, option, arguments, &creation)) {
            return;
        }
    }
    if (arguments->left > 0) {
        add_items(store, key, arguments, &creation, reply);
    } else {
        (void)fail_arity(store);
    }
}

/* ---- reading ---- */

/* As in Redis, a key of another type counts as an empty filter. */
static void execute_exists(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct collection collection;
    struct bloom bloom = {0};
    if (collection_read(&store->map, reader_sized(arguments), TYPE_BLOOM, &collection)) {
        bloom = bloom_of(&collection.elements);
    }
    if (store->row->variant == MANY_ITEMS) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, reader_count_sized(*arguments));
    }
    do {
        const struct bloom_hash hash = bloom_hash(reader_sized(arguments));
        reply_put_boolean(&store->page, test_item(store, &bloom, hash, reply));
    } while (arguments->left > 0 && reply->status == 0 && !reply_is_too_large(store));
}

static void execute_card(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection collection;
    if (read_collection(store, reader_sized(arguments), TYPE_BLOOM, &collection)) {
        reply_put_integer(&store->page, (int64_t)value_kind(TYPE_BLOOM)->length(&collection));
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "bloom"

/* Commands that take items are not ROW_FAST: their work and growth depend on the filter. */
static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("bf.add"),
     .number = 4501,
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .since = "1.0.0",
     .complexity = "O(K), K hash functions",
     .summary = "Adds an item to a Bloom filter, which is created if needed",
     .syntax = "key item",
     .execute = ON_SERVER(execute_add),
     .verbatim.emit = ON_SERVER(verbatim_call)},
    {.name = WITH_DEFAULTS("bf.card"),
     .number = 4502,
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .since = "2.4.4",
     .complexity = "O(1)",
     .summary = "Returns the number of items that were added to a Bloom filter",
     .syntax = "key",
     .execute = ON_SERVER(execute_card)},
    {.name = WITH_DEFAULTS("bf.debug"),
     .number = 4503,
     .arity = 2,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(N), N subfilters",
     .summary = "Describes each subfilter of a Bloom filter",
     .syntax = "key",
     .execute = ON_SERVER(bloom_execute_debug)},
    {.name = WITH_DEFAULTS("bf.exists"),
     .number = 4504,
     .arity = 3,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(K), K hash functions",
     .summary = "Returns whether a Bloom filter may contain an item",
     .syntax = "key item",
     .execute = ON_SERVER(execute_exists)},
    {.name = WITH_DEFAULTS("bf.info"),
     .number = 4505,
     .arity = -2,
     .flags = ROW_READS | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Returns the capacity, size and other properties of a Bloom filter",
     .syntax = "key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]",
     .execute = ON_SERVER(bloom_execute_info),
     .traits = USES_PROTOCOL},
    {.name = WITH_DEFAULTS("bf.insert"),
     .number = 4506,
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .since = "1.0.0",
     .complexity = "O(K*N), K hash functions and N items",
     .summary = "Adds items to a Bloom filter, which is created with these options if needed",
     .syntax = "key [CAPACITY capacity:integer] [ERROR error:double] "
               "[EXPANSION expansion:integer] [NOCREATE] [NONSCALING] ITEMS item...",
     .execute = ON_SERVER(execute_insert),
     .variant = MANY_ITEMS,
     .verbatim.emit = ON_SERVER(verbatim_call)},
    {.name = WITH_DEFAULTS("bf.loadchunk"),
     .number = 4507,
     .arity = 4,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .since = "1.0.0",
     .complexity = "O(N), N bytes of the chunk",
     .summary = "Loads a chunk that BF.SCANDUMP has returned",
     .syntax = "key iterator:integer data",
     .execute = ON_SERVER(bloom_execute_loadchunk),
     .elements.first = 3,
     .verbatim.emit = ON_SERVER(verbatim_call)},
    {.name = WITH_DEFAULTS("bf.madd"),
     .number = 4508,
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .since = "1.0.0",
     .complexity = "O(K*N), K hash functions and N items",
     .summary = "Adds items to a Bloom filter, which is created if needed",
     .syntax = "key item...",
     .execute = ON_SERVER(execute_add),
     .variant = MANY_ITEMS,
     .verbatim.emit = ON_SERVER(verbatim_call)},
    {.name = WITH_DEFAULTS("bf.mexists"),
     .number = 4509,
     .arity = -3,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(K*N), K hash functions and N items",
     .summary = "Returns whether a Bloom filter may contain each item",
     .syntax = "key item...",
     .execute = ON_SERVER(execute_exists),
     .variant = MANY_ITEMS},
    {.name = WITH_DEFAULTS("bf.reserve"),
     .number = 4510,
     .arity = -4,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Creates an empty Bloom filter",
     .syntax = "key error_rate:double capacity:integer [EXPANSION expansion:integer] [NONSCALING]",
     .execute = ON_SERVER(execute_reserve),
     .verbatim.emit = ON_SERVER(verbatim_call)},
    {.name = WITH_DEFAULTS("bf.scandump"),
     .number = 4511,
     .arity = 3,
     .flags = ROW_READS,
     .since = "1.0.0",
     .complexity = "O(N), N bytes of the chunk",
     .summary = "Returns the next chunk of a Bloom filter, for BF.LOADCHUNK",
     .syntax = "key iterator:integer",
     .execute = ON_SERVER(bloom_execute_scandump)},
};

const struct command_rows bloom_rows = COMMAND_ROWS(rows);
