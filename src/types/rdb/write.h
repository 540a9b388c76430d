/*
 * Writes the primitives of the RDB format, as Redis 7.0 reads them.
 */
#ifndef TYPES_RDB_WRITE_H
#define TYPES_RDB_WRITE_H

#include "types/rdb/format.h"

#include "base/bytes.h"

void rdb_put_length(struct buf *out, uint64_t length);

/* Returns the number of bytes that rdb_put_length writes. */
size_t rdb_length_size(uint64_t length);

/* Puts a string: as a number if it is a small one, or compressed if that saves something. */
void rdb_put_string(struct buf *out, struct slice string);

/* The same for packed elements, which are never a number. */
void rdb_put_packed(struct buf *out, struct slice string);

/* Puts a string of `size` bytes that lzf_compress has compressed. */
void rdb_put_compressed(struct buf *out, struct slice compressed, size_t size);

/* Whether Redis stores the string as a number: one of 64 bits, exactly as it would be printed. */
bool rdb_is_integer(struct slice string, int64_t *ret_number);

/* A listpack: strings and numbers in one string. Begin with an empty buffer. */
void listpack_begin(struct buf *listpack);
void listpack_put(struct buf *listpack, struct slice string);
void listpack_put_number(struct buf *listpack, int64_t number);
void listpack_end(struct buf *listpack, size_t count);

/* Appends a DUMP footer: version and checksum. `begin` is the payload's offset in `out`. A
 * cancelled task (io/task.h) gets an invalid checksum. */
void rdb_put_footer(struct buf *out, size_t begin, uint16_t version);

#endif
