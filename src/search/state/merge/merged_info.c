/*
 * FT.INFO for all shards. The reply is that of the first hit, except for the figures in the table
 * below. The shards rank their replies so that one with a problem comes first. The function is
 * declared in merge.h.
 */
#include "search/state/merge/merge.h"

#include "base/pause.h"
#include "search/state/execution/plan.h"
#include "store/encoding/reply_value.h"

#include <math.h>

enum combination { OF_FIRST, SUM, MEAN, MINIMUM, MAXIMUM };

static enum combination combination_of(struct slice name)
{
    static const struct {
        enum combination combination;
        const char *names;
    } table[] = {
        {SUM, "max_doc_id num_terms num_records inverted_sz_mb vector_index_sz_mb "
              "doc_table_size_mb total_index_memory_sz_mb hash_indexing_failures "
              "total_indexing_time"},
        {MEAN, "records_per_doc_avg bytes_per_record_avg"},
        {MINIMUM, "percent_indexed"},
        {MAXIMUM, "indexing cleaning number_of_uses"},
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        if (slice_is_one_of(name, table[i].names)) {
            return table[i].combination;
        }
    }
    return OF_FIRST;
}

/* Takes a value with all its children, and returns their bytes. */
static struct slice take_value(struct reader *reader, struct reply_value *ret_value)
{
    const uint8_t *begin = reader->at;
    struct reply_value child;
    struct reply_value *next = ret_value;
    for (uint64_t left = 1; left > 0 && !reader->failed; left--, next = &child) {
        reader->failed = !reply_value_next(reader, next);
        left += next->kind == VALUE_ARRAY ? (uint64_t)next->integer
                : next->kind == VALUE_MAP ? 2 * (uint64_t)next->integer
                                          : 0;
        pause_point(PAUSE_COMPARE);
    }
    return slice_of(begin, reader->failed ? 0 : (size_t)(reader->at - begin));
}

static double number_of(const struct reply_value *value)
{
    return value->kind == VALUE_INTEGER ? (double)value->integer : value->number;
}

/* Returns the number with this name in a shard's reply, or 0. */
static double find_number(struct slice reply, struct slice wanted)
{
    struct reader reader = reader_of(reply);
    struct reply_value name;
    struct reply_value value;
    (void)reply_value_next(&reader, &value);
    while (reader.left > 0 && !reader.failed) {
        (void)take_value(&reader, &name);
        if (take_value(&reader, &value).size > 0 && slice_equal(name.bytes, wanted)) {
            return number_of(&value);
        }
    }
    return 0;
}

static double combine(const struct search *search, struct slice name, enum combination combination)
{
    double result = find_number(merge_payload(search, 0), name);
    for (size_t hit = 1; hit < search->hit_count; hit++) {
        const double number = find_number(merge_payload(search, hit), name);
        result = combination == MINIMUM   ? fmin(result, number)
                 : combination == MAXIMUM ? fmax(result, number)
                                          : result + number;
    }
    return combination == MEAN ? result / (double)search->hit_count : result;
}

void merge_put_info(struct search *search)
{
    struct buf *page = &search->store->page;
    if (!merge_hits(search, NULL, false, SHARDS_MAX) ||
        (search->hit_count == 0 && !merge_fail_malformed(search))) {
        return;
    }
    struct reader first = reader_of(merge_payload(search, 0));
    struct reply_value name;
    struct reply_value value;
    (void)reply_value_next(&first, &value);
    reply_put_value(page, &value);
    while (first.left > 0 && !first.failed) {
        buf_append_slice(page, take_value(&first, &name));
        const struct slice encoded = take_value(&first, &value);
        const enum combination combination = combination_of(name.bytes);
        if (slice_is_word(name.bytes, "num_docs")) {
            reply_put_integer(page, (int64_t)search->total);
        } else if (first.failed || combination == OF_FIRST) {
            buf_append_slice(page, encoded);
        } else if (value.kind == VALUE_INTEGER) {
            reply_put_integer(page, (int64_t)combine(search, name.bytes, combination));
        } else {
            reply_put_double(page, combine(search, name.bytes, combination));
        }
    }
    if (first.failed) {
        (void)merge_fail_malformed(search);
    }
}
