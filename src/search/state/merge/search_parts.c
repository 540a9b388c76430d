#include "search/state/merge/search_parts.h"

#include "base/amounts.h"
#include "base/number.h"
#include "store/encoding/reply_value.h"

/* ---- dropping an index with its documents ---- */

struct deletion deletion_of(struct slice arguments)
{
    struct reader words = reader_of(arguments);
    struct deletion deletion;
    (void)reader_sized(&words);
    (void)reader_sized(&words);
    const bool has_version = number_parse_digits(reader_sized(&words), &deletion.version);
    deletion.user = reader_sized(&words);
    return has_version && reader_finished(&words) ? deletion : (struct deletion){0};
}

/* ---- steps ---- */

void search_step_encode(struct command command, const struct step_arguments *added, struct buf *out)
{
    const int64_t step = added == NULL                ? SEARCH_MERGE
                         : added->choice.size > 0     ? SEARCH_CHOSEN
                         : added->statistics.size > 0 ? SEARCH_SCORED
                                                      : SEARCH_FIRST;
    struct buf arguments = {0};
    command.database = 0; /* Indexes cover only this database, and most shards have no other. */
    command.last = (command.last & SEARCH_PROTOCOL_MASK) | step << SEARCH_STEP_SHIFT;
    if (step == SEARCH_SCORED || step == SEARCH_CHOSEN) {
        buf_append_slice(&arguments, command.arguments);
        buf_put_sized(&arguments, added->statistics);
        if (step == SEARCH_CHOSEN) {
            buf_put_sized(&arguments, added->choice);
        }
        command.arguments = buf_slice(&arguments);
    }
    buf_clear(out);
    command_encode(&command, out);
    buf_done(&arguments);
}

static struct slice take_last_argument(struct reader *arguments)
{
    struct slice last = {0};
    size_t size_before = 0;
    for (struct reader rest = *arguments; rest.left > 0 && !rest.failed;) {
        size_before = arguments->left - rest.left;
        last = reader_sized(&rest);
    }
    arguments->left = size_before;
    return last;
}

struct step_arguments search_step_take_arguments(uint64_t step, struct reader *arguments)
{
    struct step_arguments added = {0};
    if (step == SEARCH_CHOSEN) {
        added.choice = take_last_argument(arguments);
    }
    if (step == SEARCH_CHOSEN || step == SEARCH_SCORED) {
        added.statistics = take_last_argument(arguments);
    }
    return added;
}

/* ---- parts ---- */

enum { PART_STATISTICS = 1, PART_CURSOR = 2 };

void search_part_set_header(const struct search_part *part, struct buf *encoded)
{
    CHECK(encoded->size >= PART_HEADER_SIZE);
    if (part->cursor != 0) {
        buf_put_u64(encoded, part->cursor);
    }
    uint8_t *at = encoded->data;
    at[0] = VALUE_BYTES;
    put_u32(at + 1, (uint32_t)(encoded->size - 5));
    at[5] = (part->has_statistics ? PART_STATISTICS : 0) | (part->cursor != 0 ? PART_CURSOR : 0);
    at[6] = part->omits_new_text;
    put_u64(at + 7, part->definition);
    put_u64(at + 15, part->total);
    put_u64(at + 23, double_to_bits(part->highest_score));
    memcpy(at + 31, part->slots, PART_SLOTS_SIZE);
}

bool search_part_decode(struct slice bytes, struct search_part *ret_part)
{
    struct reader outer = reader_of(bytes);
    const uint8_t kind = reader_u8(&outer);
    struct reader reader = reader_of(reader_sized(&outer));
    const uint8_t flags = reader_u8(&reader);
    const size_t cursor_size = (flags & PART_CURSOR) != 0 ? sizeof(uint64_t) : 0;
    struct search_part part = {.has_statistics = (flags & PART_STATISTICS) != 0};
    part.omits_new_text = reader_u8(&reader) != 0;
    part.definition = reader_u64(&reader);
    part.total = reader_u64(&reader);
    part.highest_score = double_from_bits(reader_u64(&reader));
    part.slots = reader_bytes(&reader, PART_SLOTS_SIZE).data;
    part.body = reader_bytes(&reader, minus(reader.left, cursor_size));
    part.cursor = cursor_size > 0 ? reader_u64(&reader) : 0;
    if (kind != VALUE_BYTES || !reader_finished(&outer) || reader.failed ||
        (part.has_statistics && !statistics_size_is_valid(part.body.size))) {
        return false;
    }
    *ret_part = part;
    return true;
}

bool search_parts_cover_slots(const struct search_parts *parts)
{
    for (size_t at = 0; at < PART_SLOTS_SIZE; at += sizeof(uint64_t)) {
        uint64_t covered = 0;
        for (size_t i = 0; i < parts->count; i++) {
            const uint64_t owned = get_u64(parts->at[i].slots + at);
            if ((covered & owned) != 0) {
                return false;
            }
            covered |= owned;
        }
        if (covered != UINT64_MAX) {
            return false;
        }
    }
    return true;
}

bool search_parts_agree(const struct search_parts *parts)
{
    for (size_t i = 1; i < parts->count; i++) {
        if (parts->at[i].definition != parts->at[0].definition ||
            parts->at[i].has_statistics != parts->at[0].has_statistics) {
            return false;
        }
    }
    return true;
}

/* Returns false if no reader has another term. */
static bool find_lowest_term(const struct reader terms[], size_t count, uint64_t *ret_hash)
{
    bool is_found = false;
    uint64_t lowest = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        if (terms[i].left > 0) {
            lowest = least(lowest, get_u64(terms[i].at));
            is_found = true;
        }
    }
    *ret_hash = lowest;
    return is_found;
}

bool search_parts_add_statistics(const struct search_parts *parts, size_t size_max, struct buf *out)
{
    struct reader terms[SHARDS_MAX];
    uint64_t documents = 0;
    uint64_t length = 0;
    for (size_t i = 0; i < parts->count; i++) {
        terms[i] = reader_of(parts->at[i].body);
        documents += reader_u64(&terms[i]);
        length += reader_u64(&terms[i]);
    }
    buf_put_u64(out, documents);
    buf_put_u64(out, length);
    for (uint64_t hash; out->size <= size_max && find_lowest_term(terms, parts->count, &hash);) {
        uint64_t sum = 0;
        for (size_t i = 0; i < parts->count; i++) {
            if (terms[i].left > 0 && get_u64(terms[i].at) == hash) {
                (void)reader_u64(&terms[i]);
                sum += reader_u32(&terms[i]);
            }
        }
        buf_put_u64(out, hash);
        buf_put_u32(out, (uint32_t)least(sum, UINT32_MAX));
    }
    return out->size <= size_max;
}

/* ---- follow-ups ---- */

void follow_up_encode(const struct follow_up *follow_up, struct buf *out)
{
    buf_clear(out);
    buf_put_u8(out, VALUE_BYTES);
    buf_put_u32(out, 0);
    buf_put_u64(out, follow_up->cursor);
    for (size_t shard = 0; shard < follow_up->count; shard++) {
        buf_put_u64(out, follow_up->at[shard].member);
        buf_put_sized(out, follow_up->at[shard].choice);
    }
    put_u32(out->data + 1, (uint32_t)(out->size - 5));
}

/* No search command replies with a single string. */
bool follow_up_decode(struct slice reply, struct follow_up *ret_follow_up)
{
    struct reader outer = reader_of(reply);
    if (reply.size == 0 || reader_u8(&outer) != VALUE_BYTES) {
        return false;
    }
    struct reader reader = reader_of(reader_sized(&outer));
    struct follow_up follow_up = {.cursor = reader_u64(&reader)};
    for (; reader.left > 0 && follow_up.count < SHARDS_MAX; follow_up.count++) {
        follow_up.at[follow_up.count].member = reader_u64(&reader);
        follow_up.at[follow_up.count].choice = reader_sized(&reader);
    }
    CHECK(reader_finished(&reader));
    *ret_follow_up = follow_up;
    return true;
}
