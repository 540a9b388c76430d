/*
 * Decompresses an RDB file that Valkey has written with `rdbcompression lz4`:
 *
 *     "VCS" │ version 1 │ codec 1: LZ4 │ 0 │ content 1: an RDB file │ one LZ4 frame
 */
#ifndef TOOLS_IMPORT_EXPORT_IMPORT_LZ4_H
#define TOOLS_IMPORT_EXPORT_IMPORT_LZ4_H

#include "types/rdb/input.h"

struct lz4_file {
    struct slice (*more)(struct rdb_input *input); /* returns the next compressed bytes */
    struct slice compressed;                       /* what is left of them */
    struct LZ4F_dctx_s *context;
    uint8_t *chunk;
    bool has_ended;
};

/* Returns false if `begin`, the start of the file, is not this format's header. */
bool lz4_file_init(struct lz4_file *file, struct slice begin,
                   struct slice (*more)(struct rdb_input *input));

/* Implements rdb_input.more: returns the next bytes of the RDB file, or records an error. */
struct slice lz4_file_read(struct lz4_file *file, struct rdb_input *input);

/* Reads the rest of the frame, whose checksum may be the only one. Returns false after an error. */
bool lz4_file_finish(struct lz4_file *file, struct rdb_input *input);

void lz4_file_done(struct lz4_file *file);

#endif
