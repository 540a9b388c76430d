/*
 *     ziplist      size u32 │ last u32 │ count u16 │ element │ … │ 255
 *       element    size of the previous one: u8, or 254 and u32 │ kind │ bytes or number
 *     listpack     size u32 │ count u16 │ element │ … │ 255
 *       element    kind │ bytes or number │ size of both: 1 to 5 bytes, for backward iteration
 *     integers     bytes of each u32 │ count u32 │ number │ …
 *     zipmap       count u8 │ field │ value │ … │ 255
 *       field      size: u8, or 254 and u32 │ bytes
 *       value      size │ unused bytes u8 │ bytes │ so many unused ones
 */
#include "types/rdb/packed.h"

enum {
    PACKED_END = 255,
    LONG_SIZE = 254,
    LISTPACK_HEADER = 6,
    ZIPLIST_HEADER = 10,
};

/* Reads a little-endian number with a sign. */
static int64_t read_number(struct reader *reader, size_t size)
{
    uint8_t bytes[8] = {0};
    const struct slice read = reader_bytes(reader, size);
    if (read.size == 0) {
        return 0;
    }
    memcpy(bytes + 8 - size, read.data, size);
    return (int64_t)get_u64(bytes) >> (64 - 8 * size);
}

static void take_number(struct packed_element *element, int64_t number)
{
    char *end = element->text + sizeof element->text;
    const char *begin = number_write_before(end, number);
    element->is_number = true;
    element->number = number;
    element->bytes = slice_of(begin, (size_t)(end - begin));
}

static void take_bytes(struct packed_element *element, struct reader *reader, size_t size)
{
    element->is_number = false;
    element->bytes = reader_bytes(reader, size);
}

/* ---- ziplists ---- */

static void read_ziplist_element(struct reader *reader, struct packed_element *element)
{
    if (reader_u8(reader) == LONG_SIZE) {
        (void)reader_u32(reader);
    }
    const uint8_t kind = reader_u8(reader);
    switch (kind >> 6) {
    case 0:
        take_bytes(element, reader, kind);
        return;
    case 1:
        take_bytes(element, reader, (size_t)(kind & 0x3f) << 8 | reader_u8(reader));
        return;
    case 2: {
        const struct slice size = reader_bytes(reader, sizeof(uint32_t));
        take_bytes(element, reader,
                   size.size == 0 ? 0
                                  : (size_t)size.data[0] << 24 | (size_t)size.data[1] << 16 |
                                        (size_t)size.data[2] << 8 | size.data[3]);
        return;
    }
    default:
        break;
    }
    switch (kind) {
    case 0xc0:
        take_number(element, read_number(reader, 2));
        return;
    case 0xd0:
        take_number(element, read_number(reader, 4));
        return;
    case 0xe0:
        take_number(element, read_number(reader, 8));
        return;
    case 0xf0:
        take_number(element, read_number(reader, 3));
        return;
    case 0xfe:
        take_number(element, read_number(reader, 1));
        return;
    default:
        take_number(element, (kind & 0x0f) - 1);
        reader->failed = reader->failed || kind < 0xf1 || kind > 0xfd;
    }
}

/* ---- listpacks ---- */

size_t listpack_backward_size(size_t size)
{
    return size <= 127 ? 1 : size < 16383 ? 2 : size < 2097151 ? 3 : size < 268435455 ? 4 : 5;
}

static void read_listpack_kind(struct reader *reader, struct packed_element *element)
{
    const uint8_t kind = reader_u8(reader);
    if (kind < 0x80) {
        take_number(element, kind);
    } else if (kind < 0xc0) {
        take_bytes(element, reader, kind & 0x3f);
    } else if (kind < 0xe0) {
        const int64_t number = (int64_t)(kind & 0x1f) << 8 | reader_u8(reader);
        take_number(element, number < 4096 ? number : number - 8192);
    } else if (kind < 0xf0) {
        take_bytes(element, reader, (size_t)(kind & 0x0f) << 8 | reader_u8(reader));
    } else if (kind == 0xf0) {
        take_bytes(element, reader, reader_u32(reader));
    } else if (kind <= 0xf4) {
        static const uint8_t sizes[] = {2, 3, 4, 8};
        take_number(element, read_number(reader, sizes[kind - 0xf1]));
    } else {
        reader->failed = true;
    }
}

static void read_listpack_element(struct reader *reader, struct packed_element *element)
{
    const size_t before = reader->left;
    read_listpack_kind(reader, element);
    (void)reader_bytes(reader, listpack_backward_size(before - reader->left));
}

/* ---- zipmaps ---- */

static void read_zipmap_element(struct packed *packed, struct packed_element *element)
{
    struct reader *reader = &packed->reader;
    size_t size = reader_u8(reader);
    size = size == LONG_SIZE ? reader_u32(reader) : size;
    const size_t unused = packed->is_value ? reader_u8(reader) : 0;
    take_bytes(element, reader, size);
    (void)reader_bytes(reader, unused);
    packed->is_value = !packed->is_value;
}

/* ---- all ---- */

void packed_begin(struct packed *packed, enum packed_kind kind, struct slice bytes)
{
    *packed = (struct packed){.kind = kind, .reader = reader_of(bytes)};
    struct reader *reader = &packed->reader;
    if (kind == PACKED_INTEGERS) {
        packed->width = reader_u32(reader);
        packed->left = reader_u32(reader);
        const uint32_t width = packed->width;
        reader->failed = reader->failed || (width != 2 && width != 4 && width != 8) ||
                         reader->left != (uint64_t)width * packed->left;
    } else if (kind == PACKED_ZIPMAP) {
        (void)reader_u8(reader);
    } else {
        const uint32_t size = reader_u32(reader);
        (void)reader_bytes(reader, (kind == PACKED_ZIPLIST ? ZIPLIST_HEADER : LISTPACK_HEADER) - 4);
        reader->failed = reader->failed || size != bytes.size;
    }
}

bool packed_next(struct packed *packed, struct packed_element *ret_element)
{
    struct reader *reader = &packed->reader;
    if (packed->kind == PACKED_INTEGERS) {
        if (reader->failed || packed->left == 0) {
            return false;
        }
        packed->left--;
        take_number(ret_element, read_number(reader, packed->width));
        return true;
    }
    if (!reader->failed && reader->left > 0 && *reader->at == PACKED_END) {
        reader->failed = reader->left != 1 || packed->is_value;
        return false;
    }
    if (packed->kind == PACKED_ZIPLIST) {
        read_ziplist_element(reader, ret_element);
    } else if (packed->kind == PACKED_LISTPACK) {
        read_listpack_element(reader, ret_element);
    } else {
        read_zipmap_element(packed, ret_element);
    }
    return !reader->failed;
}
