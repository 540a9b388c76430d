#include "console/pages/pages.h"

const struct page_file *pages_find(struct slice path)
{
    for (const struct page_file *file = page_files; file->path != NULL; file++) {
        if (slice_equal(path, slice_of_string(file->path))) {
            return file;
        }
    }
    return NULL;
}
