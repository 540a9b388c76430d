/* Opens log objects in order. For a bucket, background threads prefetch the next objects. */
#ifndef TOOLS_ARCHIVE_DOWNLOADS_H
#define TOOLS_ARCHIVE_DOWNLOADS_H

#include "tools/archive/catalog.h"

/* Receives an object whose header is recorded in the catalog. `input` is NULL if the object is
 * missing or that header is damaged. Returns false to end the downloads. */
typedef bool (*download_fn)(void *context, struct catalog_object *object,
                            struct object_input *input);

/* Calls `each` for `count` objects. Returns false with place->error if the place cannot be
 * accessed. */
bool downloads_run(struct backup_place *place, struct catalog_object *objects, size_t count,
                   download_fn each, void *context);

#endif
