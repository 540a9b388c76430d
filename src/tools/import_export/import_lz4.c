#include "tools/import_export/import_lz4.h"

#include "base/assert.h"
#include "base/memory.h"

#include <lz4frame.h>
#include <stdlib.h>

enum { CHUNK_SIZE = 256 * 1024 };

bool lz4_file_init(struct lz4_file *file, struct slice begin,
                   struct slice (*more)(struct rdb_input *input))
{
    static const uint8_t header[] = {'V', 'C', 'S', 1, 1, 0, 1};
    if (!slice_has_prefix(begin, slice_of(header, sizeof header))) {
        return false;
    }
    *file = (struct lz4_file){
        .more = more,
        .compressed = slice_of(begin.data + sizeof header, begin.size - sizeof header),
        .chunk = memory_new(1, CHUNK_SIZE),
    };
    CHECK(!LZ4F_isError(LZ4F_createDecompressionContext(&file->context, LZ4F_VERSION)));
    return true;
}

struct slice lz4_file_read(struct lz4_file *file, struct rdb_input *input)
{
    while (!file->has_ended && !input->has_error) {
        struct slice *left = &file->compressed;
        size_t size = CHUNK_SIZE;
        size_t used = left->size;
        const size_t result =
            LZ4F_decompress(file->context, file->chunk, &size, left->data, &used, NULL);
        if (LZ4F_isError(result)) {
            rdb_fail(input, "the LZ4 data is damaged (%s)", LZ4F_getErrorName(result));
            break;
        }
        *left = slice_of(left->data + used, left->size - used);
        file->has_ended = result == 0;
        if (size > 0) {
            return slice_of(file->chunk, size);
        }
        if (!file->has_ended && left->size == 0) {
            *left = file->more(input);
            if (left->size == 0) {
                rdb_fail(input, "the LZ4 data is truncated");
            }
        }
    }
    return slice_of(file->chunk, 0);
}

bool lz4_file_finish(struct lz4_file *file, struct rdb_input *input)
{
    while (lz4_file_read(file, input).size > 0) {
    }
    return !input->has_error;
}

void lz4_file_done(struct lz4_file *file)
{
    (void)LZ4F_freeDecompressionContext(file->context);
    free(file->chunk);
}
