/* BF.INFO and BF.DEBUG. */
#include "base/number.h"
#include "types/bloom/bloom_kind.h"

#include <inttypes.h>

enum info_field { CAPACITY, SIZE, FILTERS, ITEMS, EXPANSION, INFO_FIELDS };

static const struct {
    const char *option;
    const char *label;
} info_fields[INFO_FIELDS] = {
    [CAPACITY] = {"capacity", "Capacity"},         [SIZE] = {"size", "Size"},
    [FILTERS] = {"filters", "Number of filters"},  [ITEMS] = {"items", "Number of items inserted"},
    [EXPANSION] = {"expansion", "Expansion rate"},
};

static void put_info(struct store *store, const struct bloom *bloom, enum info_field field,
                     bool has_label)
{
    enum { FILTER_OVERHEAD = 32, SUBFILTER_OVERHEAD = 64 }; /* bytes, as Redis counts them */
    const struct bloom_totals totals = bloom_totals(bloom);
    const uint64_t values[INFO_FIELDS] = {
        [CAPACITY] = totals.capacity,
        [SIZE] = FILTER_OVERHEAD + totals.count * SUBFILTER_OVERHEAD + totals.size,
        [FILTERS] = totals.count,
        [ITEMS] = totals.items,
        [EXPANSION] = bloom->options.expansion,
    };
    if (has_label) {
        reply_put_status(&store->page, info_fields[field].label);
    }
    if (field == EXPANSION && bloom->options.flags == BLOOM_NONSCALING) {
        reply_put_null(&store->page);
    } else {
        reply_put_integer(&store->page, (int64_t)values[field]);
    }
}

void bloom_execute_info(struct store *store, struct reader *arguments, struct reply *)
{
    struct collection collection;
    struct bloom bloom;
    enum info_field field = 0;
    if (reader_count_sized(*arguments) > 2) {
        (void)fail_arity(store);
        return;
    }
    if (!read_bloom(store, reader_sized(arguments), &collection, &bloom)) {
        return;
    }
    if (arguments->left == 0) {
        (void)reply_put_many(&store->page, VALUE_MAP, INFO_FIELDS);
        for (; field < INFO_FIELDS; field++) {
            put_info(store, &bloom, field, true);
        }
        return;
    }
    const struct slice option = reader_sized(arguments);
    while (field < INFO_FIELDS && !slice_is_word(option, info_fields[field].option)) {
        field++;
    }
    if (field == INFO_FIELDS) {
        (void)fail(store, "ERR Invalid information value");
        return;
    }
    (void)reply_put_many(&store->page, is_resp3(store) ? VALUE_MAP : VALUE_ARRAY, 1);
    put_info(store, &bloom, field, is_resp3(store));
}

void bloom_execute_debug(struct store *store, struct reader *arguments, struct reply *)
{
    enum { RATIO_DIGITS = 6 };
    struct buf *line = &store->value;
    struct collection collection;
    struct bloom bloom;
    if (!read_bloom(store, reader_sized(arguments), &collection, &bloom)) {
        return;
    }
    note_work(store, bloom.count * WORK_ELEMENT);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 1 + bloom.count);
    buf_clear(line);
    buf_print(line, "size:%" PRIu64, bloom_totals(&bloom).items);
    reply_put_bytes(&store->page, buf_slice(line));
    for (size_t i = 0; i < bloom.count; i++) {
        const struct subfilter subfilter = bloom_subfilter(&bloom, i);
        char ratio[DOUBLE_TEXT_SIZE_MAX];
        (void)number_format_rounded(subfilter.error, RATIO_DIGITS, ratio);
        buf_clear(line);
        buf_print(line,
                  "bytes:%" PRIu64 " bits:%" PRIu64 " hashes:%" PRIu64
                  " hashwidth:64 capacity:%" PRIu64 " size:%" PRIu64 " ratio:%s",
                  subfilter.size, 8 * subfilter.size, subfilter.hashes, subfilter.capacity,
                  subfilter.items, ratio);
        reply_put_bytes(&store->page, buf_slice(line));
    }
}
