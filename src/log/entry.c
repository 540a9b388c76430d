/* Encodes and decodes entries; entry.h shows the format. The checksum covers every byte after it,
 * so an entry with a valid checksum can be malformed only if its sender has a bug. */
#include "log/entry.h"

#include "base/hash.h"
#include "kvapp/err.h"

STATIC_CHECK((int)ENTRY_PAYLOAD_MAX > (int)ETCD_REQUEST_SIZE_MAX + 1024, "etcd's requests fit");

enum {
    AT_INDEX = ENTRY_INDEX_OFFSET,
    AT_TERM = ENTRY_TERM_OFFSET,
    AT_TIME = ENTRY_TIME_OFFSET,
    AT_SIZE = ENTRY_SIZE_OFFSET,
    AT_KIND = ENTRY_KIND_OFFSET,
    AT_ZERO = 37,
};

STATIC_CHECK(ENTRY_HEADER_SIZE == AT_ZERO + 3, "the reserved bytes end the header");

STATIC_CHECK(ORIGIN_SIZE_MAX <= UINT16_MAX, "the size of an origin has two bytes");

/* Returns the payload without its origin. */
static struct slice inner_payload(enum entry_kind kind, struct slice payload)
{
    if (kind != ENTRY_WITH_ORIGIN) {
        return payload;
    }
    const size_t size = ENTRY_ORIGIN_OFFSET + entry_origin(kind, payload).size;
    return slice_of(payload.data + size, payload.size - size);
}

static bool payload_is_valid(enum entry_kind kind, struct slice payload)
{
    if (kind == ENTRY_WITH_ORIGIN &&
        (payload.size < ENTRY_ORIGIN_OFFSET ||
         entry_origin(kind, payload).size >= payload.size - ENTRY_ORIGIN_OFFSET)) {
        return false;
    }
    const enum entry_kind inner = entry_inner_kind(kind, payload);
    struct forwarded_command forwarded;
    if (entry_is_forwarded(inner)) {
        return forwarded_command_decode(entry_forwarded(kind, payload), &forwarded) == 0;
    }
    return kind != ENTRY_WITH_ORIGIN || inner == ENTRY_COMMAND;
}

void entry_encode(const struct entry *entry, uint8_t *at)
{
    CHECK(entry->payload.size <= ENTRY_PAYLOAD_MAX);
    CHECK(entry->kind < ENTRY_KINDS);
    put_u64(at + AT_INDEX, entry->index);
    put_u64(at + AT_TERM, entry->term);
    put_u64(at + AT_TIME, entry->time_ms);
    put_u32(at + AT_SIZE, (uint32_t)entry->payload.size);
    at[AT_KIND] = (uint8_t)entry->kind;
    memset(at + AT_ZERO, 0, ENTRY_HEADER_SIZE - AT_ZERO);
    if (entry->payload.size > 0 && entry->payload.data != at + ENTRY_HEADER_SIZE) {
        memcpy(at + ENTRY_HEADER_SIZE, entry->payload.data, entry->payload.size);
    }
    size_t covered = entry_encoded_size(entry->payload.size) - AT_INDEX;
    put_u64(at, hash_bytes(at + AT_INDEX, covered));
}

int entry_decode(struct slice bytes, struct entry *ret_entry, size_t *ret_size)
{
    if (bytes.size < ENTRY_HEADER_SIZE) {
        return KV_ERR_INCOMPLETE;
    }
    const uint8_t *at = bytes.data;
    uint32_t payload_size = get_u32(at + AT_SIZE);
    uint8_t kind = at[AT_KIND];
    if (payload_size > ENTRY_PAYLOAD_MAX || kind >= ENTRY_KINDS) {
        return KV_ERR_MALFORMED;
    }
    if (at[AT_ZERO] != 0 || at[AT_ZERO + 1] != 0 || at[AT_ZERO + 2] != 0) {
        return KV_ERR_MALFORMED;
    }
    if (kind == ENTRY_NOOP && payload_size != 0) {
        return KV_ERR_MALFORMED;
    }
    size_t size = entry_encoded_size(payload_size);
    if (bytes.size < size) {
        return KV_ERR_INCOMPLETE;
    }
    if (hash_bytes(at + AT_INDEX, size - AT_INDEX) != get_u64(at)) {
        return KV_ERR_CHECKSUM;
    }
    const struct slice payload = slice_of(at + ENTRY_HEADER_SIZE, payload_size);
    if (kind != ENTRY_COMMAND && !payload_is_valid((enum entry_kind)kind, payload)) {
        return KV_ERR_MALFORMED;
    }
    *ret_entry = (struct entry){
        .index = get_u64(at + AT_INDEX),
        .term = get_u64(at + AT_TERM),
        .time_ms = get_u64(at + AT_TIME),
        .kind = (enum entry_kind)kind,
        .payload = payload,
    };
    *ret_size = size;
    return 0;
}

void forwarded_command_encode(const struct forwarded_command *forwarded, struct buf *out)
{
    buf_put_u64(out, forwarded->tag);
    buf_put_sized(out, forwarded->answer);
    buf_append_slice(out, forwarded->command);
}

int forwarded_command_decode(struct slice payload, struct forwarded_command *ret_forwarded)
{
    struct reader reader = reader_of(payload);
    struct forwarded_command forwarded = {.tag = reader_u64(&reader)};
    forwarded.answer = reader_sized(&reader);
    forwarded.command = reader_bytes(&reader, reader.left);
    if (reader.failed || forwarded.command.size == 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_forwarded = forwarded;
    return 0;
}

struct slice entry_command(enum entry_kind kind, struct slice payload)
{
    if (entry_inner_kind(kind, payload) == ENTRY_COMMAND) {
        return inner_payload(kind, payload);
    }
    struct forwarded_command forwarded = {0};
    (void)forwarded_command_decode(entry_forwarded(kind, payload), &forwarded);
    return forwarded.command;
}

struct slice entry_origin(enum entry_kind kind, struct slice payload)
{
    return kind == ENTRY_WITH_ORIGIN
               ? slice_of(payload.data + ENTRY_ORIGIN_OFFSET, get_u16(payload.data + 1))
               : slice_of(NULL, 0);
}

struct slice entry_messages(enum entry_kind kind, struct slice payload)
{
    struct reader reader = reader_of(inner_payload(kind, payload));
    return entry_inner_kind(kind, payload) == ENTRY_PUBLISHING ? reader_sized(&reader)
                                                               : slice_of(NULL, 0);
}

struct slice entry_forwarded(enum entry_kind kind, struct slice payload)
{
    struct reader reader = reader_of(inner_payload(kind, payload));
    const enum entry_kind inner = entry_inner_kind(kind, payload);
    if (inner == ENTRY_PUBLISHING) {
        (void)reader_sized(&reader);
    }
    return entry_is_forwarded(inner) ? reader_bytes(&reader, reader.left) : slice_of(NULL, 0);
}
