#include "types/dump/dump.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "types/dump/needs.h"
#include "types/rdb/crc64.h"
#include "types/rdb/lzf.h"
#include "types/rdb/module.h"
#include "types/rdb/write.h"
#include "types/transfer.h"

enum { CHUNK_SIZE = 256 * 1024 }; /* of a large string, between two pause points */

enum rdb_type dump_type(const struct item *item, uint64_t time_ms)
{
    return value_kind(item->type)->module != NULL
               ? RDB_MODULE
               : value_transfer(item->type)->rdb_type(item, time_ms);
}

const char *dump_encoding(const struct item *item, uint64_t time_ms)
{
    const uint8_t rdb_type = (uint8_t)dump_type(item, time_ms);
    return rdb_type == RDB_MODULE ? "raw" : value_transfer(item->type)->encoding(item, rdb_type);
}

uint64_t dump_weight(const struct item *item)
{
    const struct value_transfer *transfer = value_transfer(item->type);
    return larger(item_weight(item), transfer->dump_size == NULL ? 0 : transfer->dump_size(item));
}

void dump_value(const struct item *item, uint64_t time_ms, enum rdb_type type, struct buf *out)
{
    const struct value_kind *kind = value_kind(item->type);
    const struct value_transfer *transfer = value_transfer(item->type);
    if (kind->module != NULL) {
        rdb_put_module_id(out, kind->module, transfer->module_version);
    }
    transfer->dump(item, time_ms, (uint8_t)type, out);
    if (kind->module != NULL) {
        rdb_put_length(out, RDB_MODULE_END);
    }
}

/* A match never reaches back before its chunk, so the compressed chunks form one valid string. */
static void dump_compressed_string(const struct item *item, struct buf *out)
{
    enum { SAVED_MIN = 16 };
    const struct string_value string = string_value_of(item);
    struct buf chunk = {0};
    struct buf compressed = {0};
    for (size_t at = 0; at < string.size; at += chunk.size) {
        const size_t size = string.size - at < CHUNK_SIZE ? string.size - at : CHUNK_SIZE;
        buf_clear(&chunk);
        string_value_read(&string, at, size, buf_extend(&chunk, size));
        pause_point(3 * size);
        CHECK(lzf_compress(buf_slice(&chunk), SIZE_MAX, &compressed));
    }
    const bool is_smaller = compressed.size + SAVED_MIN <= string.size;
    if (is_smaller) {
        rdb_put_compressed(out, buf_slice(&compressed), string.size);
    }
    buf_done(&chunk);
    buf_done(&compressed);
    if (!is_smaller) {
        dump_large_string(&string, out);
    }
}

void dump_payload(const struct item *item, uint64_t time_ms, struct buf *out)
{
    const size_t begin = out->size;
    const enum rdb_type type = dump_type(item, time_ms);
    buf_put_u8(out, (uint8_t)type);
    dump_value(item, time_ms, type, out);
    rdb_put_footer(out, begin, (uint16_t)needs_rdb_version(needs_of_item(item, time_ms)));
}

static enum rdb_type type_in_version(enum rdb_type type, unsigned version)
{
    const bool is_valkey = version >= RDB_VERSION_VALKEY;
    if (type == RDB_HASH_EXPIRING && is_valkey) {
        return (enum rdb_type)RDB_VALKEY_HASH_EXPIRING;
    }
    if (type == RDB_HASH_EXPIRING && version < RDB_VERSION_FIELDS) {
        return RDB_HASH;
    }
    const bool has_producers = !is_valkey && version >= RDB_VERSION_PRODUCERS;
    return type == RDB_STREAM_4 && !has_producers ? RDB_STREAM_2 : type;
}

void dump_key(const struct item *item, uint64_t time_ms, unsigned version, struct buf *out)
{
    const enum rdb_type type = type_in_version(dump_type(item, time_ms), version);
    buf_put_u8(out, (uint8_t)type);
    rdb_put_string(out, item->key);
    if (item->type == TYPE_LARGE_STRING) {
        dump_compressed_string(item, out);
    } else {
        dump_value(item, time_ms, type, out);
    }
}

/* ---- for the types ---- */

bool dump_is_small(const struct collection *collection, size_t key_max, uint64_t count_max)
{
    struct elements_place place;
    struct element element;
    if (elements_count(&collection->elements) > count_max) {
        return false;
    }
    elements_seek(&collection->elements, 0, &place);
    while (elements_next(&collection->elements, &place, &element)) {
        if (element.key.size > key_max || element.value.size > PACKED_ELEMENT_MAX ||
            element.is_large) {
            return false;
        }
    }
    return true;
}

void dump_large_string(const struct string_value *string, struct buf *out)
{
    rdb_put_length(out, string->size);
    uint8_t *bytes = buf_extend(out, string->size);
    for (size_t at = 0; at < string->size; at += CHUNK_SIZE) {
        const size_t size = least(string->size - at, CHUNK_SIZE);
        string_value_read(string, at, size, bytes + at);
        pause_point(size);
    }
}

void dump_element(struct element_value value, struct buf *out)
{
    if (value.is_large) {
        const struct string_value string = element_value_string(value);
        dump_large_string(&string, out);
    } else {
        rdb_put_string(out, value.bytes);
    }
}

void dump_listpack(struct buf *listpack, size_t count, struct buf *out)
{
    listpack_end(listpack, count);
    rdb_put_packed(out, buf_slice(listpack));
    buf_clear(listpack);
}

/* ---- loans ---- */

enum { DUMP_TAIL_SIZE = 10 }; /* version u16, checksum u64 */

size_t loan_formed_size(const struct loan *loan)
{
    const size_t around = 1 + rdb_length_size(loan->size) + DUMP_TAIL_SIZE; /* 1: the type */
    return (size_t)loan->size + (loan->form == LOAN_DUMP ? around : 0);
}

struct loan_writer loan_put_head(const struct loan *loan, struct buf *out)
{
    struct loan_writer writer = {.loan = *loan};
    if (loan->form == LOAN_DUMP) {
        const size_t begin = out->size;
        buf_put_u8(out, RDB_STRING);
        rdb_put_length(out, loan->size);
        writer.checksum = crc64(0, slice_of(out->data + begin, out->size - begin));
    }
    return writer;
}

void loan_note_piece(struct loan_writer *writer, struct slice piece)
{
    writer->done += piece.size;
    if (writer->loan.form == LOAN_DUMP) {
        writer->checksum = crc64(writer->checksum, piece);
    }
}

void loan_put_tail(struct loan_writer *writer, struct buf *out)
{
    if (writer->loan.form == LOAN_DUMP) {
        buf_put_u16(out, RDB_VERSION_USUAL);
        buf_put_u64(out, crc64(writer->checksum, slice_of(out->data + out->size - 2, 2)));
    }
}
