#include "tools/import_export/fingerprint.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/limits.h"
#include "types/dump/load.h"
#include "types/rdb/file.h"
#include "types/transfer.h"

enum { ID_SIZE = 16, COUNTER_CACHE_AT = 8, COUNTER_HEADER_SIZE = 16 };

/* kvapp shortens the later expiries that Valkey allows for fields. */
static const uint64_t FIELD_EXPIRY_MAX_MS = (UINT64_C(1) << 46) - 1;

static uint64_t mix(uint64_t context, struct slice bytes)
{
    return hash_bytes_seeded(bytes.data, bytes.size, context);
}

static uint64_t add_to(uint64_t *part, uint64_t hash)
{
    *part += hash;
    return hash;
}

static uint64_t hash_stream_part(struct hashing *hashing, struct slice part)
{
    struct reader reader = reader_of(part);
    const uint8_t kind = reader_u8(&reader);
    const struct slice id = reader_bytes(&reader, ID_SIZE);
    switch (kind) {
    case STREAM_PART_FACTS:
        return mix(kind, id);
    case STREAM_PART_GROUP: {
        const uint64_t previous = hashing->group; /* A KV.LOAD call may repeat it. */
        (void)reader_u64(&reader);
        hashing->group = mix(kind, slice_of(reader.at, reader.left));
        return hashing->group == previous ? 0 : mix(hashing->group, id);
    }
    case STREAM_PART_CONSUMER:
        /* Redis 7.0 does not replicate the creation of a consumer that has read nothing. */
        hashing->consumer = mix(hashing->group, slice_of(reader.at, reader.left));
        return 0;
    case STREAM_PART_PENDING:
        return mix(hashing->consumer, id);
    case STREAM_PART_WINDOW:
        hashing->window_seconds = get_u64(id.data);
        return add_to(&hashing->producer_ids, mix(kind, part));
    case STREAM_PART_MESSAGE: {
        const uint64_t seconds =
            hashing->window_seconds == 0 ? WINDOW_DEFAULT : hashing->window_seconds;
        const bool has_expired = minus(hashing->now_ms, get_u64(id.data)) > seconds * 1000;
        return has_expired ? 0 : add_to(&hashing->producer_ids, mix(kind, part));
    }
    default:
        return mix(kind, part);
    }
}

/* PFCOUNT caches its result in the header of a HyperLogLog, but not on kvapp. */
static uint64_t hash_string(struct slice string)
{
    if (string.size < COUNTER_HEADER_SIZE || !slice_has_prefix(string, slice_of_string("HYLL"))) {
        return mix(RDB_KIND_STRING, string);
    }
    return mix(mix(RDB_KIND_STRING, slice_of(string.data, COUNTER_CACHE_AT)),
               slice_after(string, COUNTER_HEADER_SIZE));
}

static uint64_t hash_element(struct hashing *hashing, const struct slice *strings, size_t count)
{
    switch (hashing->kind) {
    case RDB_KIND_STREAM:
        return hash_stream_part(hashing, strings[0]);
    case RDB_KIND_STRING:
        return hash_string(strings[0]);
    case RDB_KIND_LIST:
        return mix(RDB_KINDS + hashing->count, strings[0]);
    case RDB_KIND_HASH:
    case RDB_KIND_HASH_EXPIRING: {
        const uint64_t expires_ms = hashing->kind == RDB_KIND_HASH
                                        ? 0
                                        : least(get_u64(strings[2].data), FIELD_EXPIRY_MAX_MS);
        if (expires_ms != 0 && expires_ms <= hashing->now_ms) {
            return 0;
        }
        return mix(mix(RDB_KIND_HASH, strings[0]), strings[1]) +
               (expires_ms == 0 ? 0 : add_to(&hashing->field_ttls, mix(expires_ms, strings[0])));
    }
    case RDB_KIND_SORTED_SET: {
        const uint64_t score = get_u64(strings[1].data);
        const bool is_zero = score << 1 == 0; /* kvapp has no -0 */
        return mix(mix(hashing->kind, strings[0]) + (is_zero ? 0 : score), strings[0]);
    }
    default: {
        const struct value_transfer *transfer =
            hashing->kind < RDB_KIND_KNOWN_MODULE
                ? NULL
                : value_transfer(hashing->kind - RDB_KIND_KNOWN_MODULE);
        if (transfer != NULL && transfer->fingerprint != NULL) {
            return transfer->fingerprint(strings[0]);
        }
        uint64_t hash = hashing->kind;
        for (size_t i = 0; i < count; i++) {
            hash = mix(hash, strings[i]);
        }
        return hash;
    }
    }
}

static bool on_element(struct rdb_sink *sink, const struct slice *strings, size_t count)
{
    struct hashing *hashing = CONTAINER_OF(sink, struct hashing, sink);
    hashing->sum += hash_element(hashing, strings, count);
    hashing->count++;
    return true;
}

void fingerprint_add_load(struct hashing *hashing, struct slice arguments)
{
    enum value_type type;
    struct reader reader = reader_of(arguments);
    (void)reader_sized(&reader); /* the key */
    (void)reader_sized(&reader); /* the mode */
    const size_t width = load_form_named(reader_sized(&reader), &type)->width;
    (void)reader_sized(&reader); /* the expiry */
    while (reader.left > 0) {
        struct slice strings[3];
        CHECK(width <= sizeof strings / sizeof strings[0]);
        for (size_t i = 0; i < sizeof strings / sizeof strings[0]; i++) {
            strings[i] = i < width ? reader_sized(&reader) : slice_of_string("");
        }
        (void)on_element(&hashing->sink, strings, width);
    }
}

bool fingerprint_add_dump(struct hashing *hashing, struct slice dump)
{
    struct rdb_input input = {0};
    uint8_t type;
    if (!rdb_open_dump(&input, dump, &type)) {
        return false;
    }
    input.string_max = STRING_SIZE_MAX;
    input.packed_max = STRING_SIZE_MAX;
    hashing->sink.take = on_element;
    hashing->kind = rdb_open_value(&input, type);
    return !input.has_error && rdb_read_value(&input, type, &hashing->sink);
}

bool fingerprint_of_dump(struct slice dump, uint64_t now_ms, uint64_t *ret_fingerprint)
{
    struct hashing hashing = {.now_ms = now_ms};
    if (!fingerprint_add_dump(&hashing, dump)) {
        return false;
    }
    *ret_fingerprint = hashing.sum;
    return true;
}
