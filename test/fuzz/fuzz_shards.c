/* Reads any bytes as a directory of shards, and as a page of shared items. A directory that is
 * accepted means the same after it was encoded again. */
#include "base/assert.h"
#include "command/shard_directory.h"
#include "state/commands/shards/shared_items.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    (void)shared_items_page_is_valid(slice_of(NULL, 0), slice_of(data, size));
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
