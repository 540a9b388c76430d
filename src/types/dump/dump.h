/*
 * Values in Redis's serialised form (src/types/rdb): what DUMP returns, and what an RDB file has
 * for each key. They are packed as Redis 7.0 packs them with its default limits.
 */
#ifndef TYPES_DUMP_DUMP_H
#define TYPES_DUMP_DUMP_H

#include "store/large_values/loans.h"
#include "store/values/collection.h"
#include "store/values/string_value.h"
#include "types/rdb/format.h"

/* Returns the type of an item's value at this cluster time. Redis 7.0 cannot read two of them:
 * RDB_HASH_EXPIRING, and RDB_STREAM_4, which a stream has only if it remembers producers. */
enum rdb_type dump_type(const struct item *item, uint64_t time_ms);

/* Returns the memory that dump_value needs: about the item's weight, or more for a sparse value. */
uint64_t dump_weight(const struct item *item);

/* Appends the value in the form of this type, which dump_type has returned, but not the type
 * itself. A hash may also become a RDB_HASH, whose fields do not expire. */
void dump_value(const struct item *item, uint64_t time_ms, enum rdb_type type, struct buf *out);

/* Appends the reply to DUMP: type, value and footer. */
void dump_payload(const struct item *item, uint64_t time_ms, struct buf *out);

/* Appends type, name and value for a file of this RDB version, without the field TTLs and producers
 * that the version cannot represent. Unlike DUMP, it also compresses large strings. */
void dump_key(const struct item *item, uint64_t time_ms, unsigned version, struct buf *out);

/* Returns the reply to OBJECT ENCODING. */
const char *dump_encoding(const struct item *item, uint64_t time_ms);

/*
 * Encodes the string of a loan in its form (enum loan_form), chunk by chunk:
 *
 *     loan_put_head ──► for each chunk that the caller appends: loan_note_piece ──► loan_put_tail
 */
struct loan_writer {
    struct loan loan;
    size_t done; /* bytes of the string */
    uint64_t checksum;
};

/* Returns the size of the string once it is encoded in the loan's form. */
size_t loan_formed_size(const struct loan *loan);
struct loan_writer loan_put_head(const struct loan *loan, struct buf *out);
void loan_note_piece(struct loan_writer *writer, struct slice piece);
void loan_put_tail(struct loan_writer *writer, struct buf *out);

/* ---- for the types ---- */

enum {
    DUMP_ELEMENT_WORK = 50,  /* for pause_point (base/pause.h) */
    PACKED_ELEMENT_MAX = 64, /* Redis packs a collection only if no element has more bytes. */
};

/* Whether the elements are few and short enough for Redis to pack them into one string. */
bool dump_is_small(const struct collection *collection, size_t key_max, uint64_t count_max);

/* These append a string. One that is in blocks is not compressed. */
void dump_large_string(const struct string_value *string, struct buf *out);
void dump_element(struct element_value value, struct buf *out);

/* Appends a listpack that has `count` elements, and clears its buffer. */
void dump_listpack(struct buf *listpack, size_t count, struct buf *out);

#endif
