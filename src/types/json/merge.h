/* JSON Merge Patch (RFC 7396). Its cost follows the size of the patch, not that of the target. */
#ifndef TYPES_JSON_MERGE_H
#define TYPES_JSON_MERGE_H

#include "types/json/document_write.h"

/* Appends the value that replaces the target, which may be NULL. */
void merge_patch(struct document *document, const uint8_t *target, const uint8_t *patch,
                 struct buf *out);

#endif
