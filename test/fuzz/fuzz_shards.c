/* Reads any bytes as a directory of shards, a page of shared items, a shard's part of a search, and
 * a description of machines. A directory that is accepted means the same after it was encoded
 * again. */
#include "base/assert.h"
#include "search/state/aggregate/datum.h"
#include "search/state/merge/part.h"
#include "store/encoding/description.h"
#include "store/encoding/shard_directory.h"
#include "store/slots/shared_items.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The bytes are the body, since a fuzzer would rarely produce a whole header. */
static void read_search_part(struct slice body)
{
    static const uint8_t slots[PART_SLOTS_SIZE];
    struct search_parts parts = {.count = 2};
    struct buf bytes = {0};
    (void)search_part_decode(body, &parts.at[0]);
    (void)buf_extend(&bytes, PART_HEADER_SIZE);
    buf_append_slice(&bytes, body);
    search_part_set_header(&(struct search_part){.has_statistics = true, .slots = slots}, &bytes);
    if (search_part_decode(buf_slice(&bytes), &parts.at[0])) {
        struct buf sum = {0};
        parts.at[1] = parts.at[0];
        CHECK(search_parts_add_statistics(&parts, body.size, &sum));
        CHECK(statistics_size_is_valid(sum.size));
        buf_done(&sum);
    }
    buf_done(&bytes);
    struct reader hits = reader_of(body);
    for (struct shard_hit hit; hits.left > 0 && part_read_hit(&hits, &hit);) {
        struct reader payload = reader_of(hit.payload);
        for (struct datum datum; payload.left > 0 && datum_read(&payload, &datum);) {
            (void)datum_compare(&datum, &datum);
        }
    }
}

/* The bytes are one item, and then all of them. */
static void read_description(struct slice bytes)
{
    struct machine_record record;
    struct placement placement;
    struct buf again = {0};
    if (machine_record_decode(bytes, &record)) {
        machine_record_encode(&record, &again);
    } else if (placement_decode(bytes, &placement)) {
        placement_encode(&placement, &again);
    }
    CHECK(again.size == 0 || slice_equal(buf_slice(&again), bytes));
    buf_done(&again);
    placement = (struct placement){.id = 1, .address = "a:1"};
    (void)description_authorities(bytes);
    (void)description_find_machine(bytes, "a:1", &record);
    (void)description_find_placement(bytes, &placement);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_description(slice_of(data, size));
    (void)shared_items_page_is_valid(slice_of(NULL, 0), slice_of(data, size));
    read_search_part(slice_of(data, size));
    struct shard_directory *directory = shard_directory_decode(slice_of(data, size));
    if (directory == NULL) {
        return 0;
    }
    struct buf bytes = {0};
    shard_directory_encode(directory, &bytes);
    struct shard_directory *again = shard_directory_decode(buf_slice(&bytes));
    CHECK(again != NULL && shard_directory_is_related(directory, again));
    CHECK(!shard_directory_merge(directory, again) && !shard_directory_merge(again, directory));
    free(again);
    free(directory);
    buf_done(&bytes);
    return 0;
}
