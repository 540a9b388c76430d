/*
 * Encodes and decodes commands. command.h shows the format.
 *
 * The encoder sets the flag of each part that the operation needs, and of each optional part that
 * is not empty. So an empty optional part means the same as a missing one.
 */
#include "store/encoding/command.h"

#include "base/assert.h"
#include "base/limits.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/plain_command.h"

/* ---- parts ---- */

static void put_session(const struct command *command, struct buf *out)
{
    buf_put_u64(out, command->session);
    buf_put_u64(out, command->sequence);
    buf_put_u64(out, command->acknowledged);
}

static void read_session(struct reader *reader, struct command *command)
{
    command->session = reader_u64(reader);
    command->sequence = reader_u64(reader);
    command->acknowledged = reader_u64(reader);
}

static void read_expected(struct reader *reader, struct command *command)
{
    command->has_expected = true;
    command->expected_revision = reader_u64(reader);
}

static void put_expiry(const struct expiry *expiry, struct buf *out)
{
    buf_put_u8(out, (uint8_t)expiry->kind);
    buf_put_u64(out, (uint64_t)expiry->ms);
}

/* The kind may be any number here; command_check rejects unknown ones. */
static void read_expiry(struct reader *reader, struct expiry *expiry)
{
    expiry->kind = (enum expiry_kind)reader_u8(reader);
    expiry->ms = (int64_t)reader_u64(reader);
}

enum { MODE_HAS_CAPACITY = 0x80 }; /* a bit in the byte of budget_mode */

static void put_budget(const struct entry_budget *budget, struct buf *out)
{
    buf_put_u64(out, budget->weight_max);
    buf_put_u64(out, budget->evictable);
    if (budget->work_max != 0) {
        buf_put_u64(out, budget->work_max);
        buf_put_u8(out, budget_mode(budget) | (budget->capacity != 0 ? MODE_HAS_CAPACITY : 0));
        if (budget->scratch != 0) {
            buf_put_u64(out, budget->scratch);
        }
        if (budget->capacity != 0) {
            buf_put_u64(out, budget->capacity);
        }
    }
}

static void read_budget(struct reader *reader, struct entry_budget *budget)
{
    budget->weight_max = reader_u64(reader);
    budget->evictable = reader_u64(reader);
    reader->failed = reader->failed || budget->weight_max == 0;
    bool has_capacity = false;
    if (reader->left > 0) { /* The budget is the last part. */
        budget->work_max = reader_u64(reader);
        const uint8_t mode = reader_u8(reader);
        has_capacity = (mode & MODE_HAS_CAPACITY) != 0;
        budget_set_mode(budget, (uint8_t)(mode & ~MODE_HAS_CAPACITY));
        reader->failed = reader->failed || budget->work_max == 0 || budget->replies >= REPLY_MODES;
    }
    if (reader->left > (has_capacity ? sizeof budget->capacity : 0)) {
        budget->scratch = reader_u64(reader);
        reader->failed = reader->failed || budget->scratch == 0;
    }
    if (has_capacity) {
        budget->capacity = reader_u64(reader);
        reader->failed = reader->failed || budget->capacity == 0;
    }
}

/*
 * The parts in the order of their bytes, for the encoder and the decoder:
 *
 *     PART(flag, whether the command has it, how it is written, how it is read)
 *
 * The expressions use the variables `command`, `out` and `reader` of the functions below. A
 * plain GET or SET has none of the later parts, so one comparison skips them all.
 */
#define SLICE_PART(PART, flag, field)                                                              \
    PART(flag, command->field.size != 0, buf_put_sized(out, command->field),                       \
         command->field = reader_sized(reader))
#define NUMBER_PART(PART, flag, field)                                                             \
    PART(flag, command->field != 0, buf_put_u64(out, (uint64_t)command->field),                    \
         command->field = (int64_t)reader_u64(reader))
#define U32_PART(PART, flag, field)                                                                \
    PART(flag, command->field != 0, buf_put_u32(out, command->field),                              \
         command->field = reader_u32(reader))

#define FIRST_PARTS(PART)                                                                          \
    PART(COMMAND_SESSION, command->session != 0, put_session(command, out),                        \
         read_session(reader, command))                                                            \
    PART(COMMAND_EXPECT, command->has_expected, buf_put_u64(out, command->expected_revision),      \
         read_expected(reader, command))                                                           \
    U32_PART(PART, COMMAND_LIMIT, limit)                                                           \
    SLICE_PART(PART, COMMAND_KEY, key)                                                             \
    SLICE_PART(PART, COMMAND_VALUE, value)
#define LATER_PARTS(PART)                                                                          \
    SLICE_PART(PART, COMMAND_END, end)                                                             \
    SLICE_PART(PART, COMMAND_PREFIX, prefix)                                                       \
    U32_PART(PART, COMMAND_OPTIONS, options)                                                       \
    PART(COMMAND_EXPIRY, command->expiry.kind != EXPIRY_NEVER || command->expiry.ms != 0,          \
         put_expiry(&command->expiry, out), read_expiry(reader, &command->expiry))                 \
    NUMBER_PART(PART, COMMAND_NUMBER, number)                                                      \
    NUMBER_PART(PART, COMMAND_LAST, last)                                                          \
    SLICE_PART(PART, COMMAND_TARGET, target)                                                       \
    SLICE_PART(PART, COMMAND_PATTERN, pattern)                                                     \
    SLICE_PART(PART, COMMAND_COMMANDS, commands)                                                   \
    SLICE_PART(PART, COMMAND_ARGUMENTS, arguments)                                                 \
    PART(COMMAND_BUDGET, command->budget.weight_max != 0, put_budget(&command->budget, out),       \
         read_budget(reader, &command->budget))

/* A command has few of the parts, so branches take fewer instructions than arithmetic. */
#define PART_FLAG(flag, is_set, put, read)                                                         \
    if (__builtin_expect_with_probability((is_set), 0, 0.999)) {                                   \
        parts |= (unsigned)(flag);                                                                 \
    }
#define PART_PUT(flag, is_set, put, read)                                                          \
    if ((parts & (flag)) != 0) {                                                                   \
        put;                                                                                       \
    }
#define PART_READ(flag, is_set, put, read)                                                         \
    if ((parts & (flag)) != 0) {                                                                   \
        read;                                                                                      \
    }

unsigned command_parts(const struct command *command)
{
    unsigned parts = 0;
    FIRST_PARTS(PART_FLAG)
    LATER_PARTS(PART_FLAG)
    return parts;
}

static void put_parts(const struct command *command, unsigned parts, struct buf *out)
{
    FIRST_PARTS(PART_PUT)
    if (parts >= COMMAND_END) {
        LATER_PARTS(PART_PUT)
    }
}

/* Parts that are missing stay empty. */
static inline __attribute__((always_inline)) void read_parts(struct reader *reader, unsigned parts,
                                                             struct command *command)
{
    FIRST_PARTS(PART_READ)
    if (parts >= COMMAND_END) {
        LATER_PARTS(PART_READ)
    }
}

/* ---- commands ---- */

const struct command command_barrier = {.operation = OPERATION_COUNT};

struct slice command_encoded_purge(void)
{
    static const uint8_t header[COMMAND_HEADER_SIZE] = {OPERATION_PURGE};
    return slice_of(header, sizeof header);
}

void command_encode(const struct command *command, struct buf *out)
{
    CHECK((unsigned)command->operation < OPERATIONS);
    const struct operation_parts *rules = &operation_parts[command->operation];
    unsigned parts = command_parts(command) | rules->required;
    CHECK((parts & ~((unsigned)rules->required | rules->optional)) == 0);
    buf_put_u8(out, (uint8_t)command->operation);
    buf_put_u16(out, (uint16_t)parts);
    buf_put_u8(out, command->database);
    put_parts(command, parts, out);
}

size_t command_begin_arguments(const struct command *call, struct buf *out)
{
    CHECK((operation_parts[call->operation].required & COMMAND_ARGUMENTS) != 0);
    CHECK(call->arguments.size == 0 && call->budget.weight_max == 0);
    command_encode(call, out);
    return out->size;
}

void command_end_arguments(struct buf *out, size_t mark)
{
    put_u32(out->data + mark - sizeof(uint32_t), (uint32_t)(out->size - mark));
}

bool command_takes_budget(struct slice bytes)
{
    const unsigned parts = get_u16(bytes.data + 1);
    return (operation_parts[bytes.data[0]].optional & ~parts & COMMAND_BUDGET) != 0;
}

void command_encode_with_budget(struct slice bytes, const struct entry_budget *budget,
                                struct buf *out)
{
    CHECK(command_takes_budget(bytes) && budget->weight_max != 0);
    const size_t at = out->size;
    buf_append_slice(out, bytes);
    put_u16(out->data + at + 1, get_u16(bytes.data + 1) | COMMAND_BUDGET);
    put_budget(budget, out);
}

/* Whether a command with this operation may name this database. Only operations that a batch can
 * contain use keys, so only these have a database. CLEAR may also name all of them. */
static bool has_database(unsigned operation, unsigned database)
{
    return database == 0 || (operation_parts[operation].is_batched && database < DATABASES) ||
           (operation == OPERATION_CLEAR && database == ALL_DATABASES);
}

static inline int decode_into(struct slice bytes, struct command *command)
{
    struct reader reader = reader_of(bytes);
    unsigned operation = reader_u8(&reader);
    unsigned flags = reader_u16(&reader);
    unsigned database = reader_u8(&reader);
    if (reader.failed) {
        return KV_ERR_MALFORMED;
    }
    if (operation >= OPERATIONS) {
        return KV_ERR_COMMAND_UNKNOWN;
    }
    const struct operation_parts *rules = &operation_parts[operation];
    bool allowed = (flags & ~((unsigned)rules->required | rules->optional)) == 0;
    bool complete = (flags & rules->required) == rules->required;
    if (!has_database(operation, database) || !allowed || !complete) {
        return KV_ERR_MALFORMED;
    }
    *command =
        (struct command){.operation = (enum operation)operation, .database = (uint8_t)database};
    read_parts(&reader, flags, command);
    return reader_finished(&reader) ? 0 : KV_ERR_MALFORMED;
}

int command_decode_into(struct slice bytes, struct command *command)
{
    return decode_into(bytes, command);
}

int command_decode(struct slice bytes, struct command *ret_command)
{
    struct command command;
    const int err = decode_into(bytes, &command);
    if (err == 0) {
        *ret_command = command;
    }
    return err;
}

STATIC_CHECK(sizeof(struct command) <= 256, "gcc would call memset for each command");

void command_decode_checked(struct slice bytes, struct command *ret_command)
{
    struct slice key;
    struct slice value;
    if (command_decode_plain(bytes, &key, &value)) {
        *ret_command = (struct command){.operation = (enum operation)bytes.data[0],
                                        .database = bytes.data[DATABASE_OFFSET],
                                        .key = key,
                                        .value = value};
    } else {
        CHECK(decode_into(bytes, ret_command) == 0);
    }
}

struct slice command_key(struct slice bytes, struct slice *ret_element)
{
    const unsigned until_key = COMMAND_SESSION | COMMAND_EXPECT | COMMAND_LIMIT | COMMAND_KEY;
    struct reader reader = reader_of(bytes);
    struct command command;
    if (command_decode_plain(bytes, &command.key, &command.value)) {
        *ret_element = slice_of(NULL, 0);
        return command.key;
    }
    command.key = slice_of(NULL, 0);
    command.arguments = slice_of(NULL, 0);
    const bool is_call = command_is_call(reader_u8(&reader));
    const unsigned parts = reader_u16(&reader);
    (void)reader_u8(&reader); /* the database */
    read_parts(&reader, is_call ? parts : parts & until_key, &command);
    struct reader arguments = reader_of(command.arguments);
    const struct slice first = reader_sized(&arguments);
    *ret_element = reader_sized(&arguments);
    return is_call ? first : command.key;
}

bool command_has_key(const struct command *command)
{
    return command->key.size > 0 ||
           (operation_parts[command->operation].required & COMMAND_KEY) != 0;
}

bool command_has_target(const struct command *command)
{
    return command->target.size > 0 || (command->options & OPTION_EMPTY_TARGET) != 0 ||
           (operation_parts[command->operation].required & COMMAND_TARGET) != 0;
}

int64_t command_call_number(struct slice bytes)
{
    struct reader reader = reader_of(bytes);
    struct command command;
    command.number = 0;
    if (command_is_call(reader_u8(&reader))) {
        const unsigned parts = reader_u16(&reader);
        (void)reader_u8(&reader); /* the database */
        read_parts(&reader, parts & (2 * COMMAND_NUMBER - 1), &command);
    }
    return command.number;
}

/* ---- batches ---- */

void command_encode_into_batch(const struct command *command, struct buf *commands)
{
    size_t at = commands->size;
    buf_put_u32(commands, 0);
    command_encode(command, commands);
    put_u32(commands->data + at, (uint32_t)(commands->size - at - 4));
}

struct slice command_encode_around(bool writes, uint32_t options, uint8_t *commands, size_t size)
{
    const unsigned parts = COMMAND_COMMANDS | (options != 0 ? COMMAND_OPTIONS : 0);
    uint8_t *at = commands - (options != 0 ? BATCH_HEADER_MAX : BATCH_HEADER_MAX - 4);
    at[0] = writes ? OPERATION_BATCH : OPERATION_READ_BATCH;
    put_u16(at + 1, (uint16_t)parts);
    at[DATABASE_OFFSET] = 0;
    if (options != 0) {
        put_u32(at + 4, options);
    }
    put_u32(commands - 4, (uint32_t)size);
    return slice_of(at, (size_t)(commands - at) + size);
}

struct slice command_batch_content(struct slice bytes)
{
    struct command batch;
    return command_decode_into(bytes, &batch) == 0 ? batch.commands : slice_of(NULL, 0);
}

struct command command_first(const struct command *command)
{
    struct command first = *command;
    struct command_iterator commands = command_iterator_of_batch(command->commands);
    (void)command_next(&commands, &first);
    return first;
}

/* ---- replies ---- */

enum {
    REPLY_MORE = 1 << 0,
    REPLY_LOAN = 1 << 1,
    REPLY_HAS_LOANS = 1 << 2,
    REPLY_CONTINUED = 1 << 3
};
enum { REPLY_HEADER_SIZE = BATCH_EMPTY_REPLY_SIZE - 4 };

void key_stat_encode(const struct key_stat *stat, struct buf *out)
{
    buf_put_u64(out, stat->create);
    buf_put_u64(out, stat->modify);
    buf_put_u64(out, stat->version);
    buf_put_u64(out, stat->expires_ms);
    buf_put_u64(out, stat->now_ms);
}

int key_stat_decode(struct slice bytes, struct key_stat *ret_stat)
{
    struct reader reader = reader_of(bytes);
    struct key_stat stat;
    stat.create = reader_u64(&reader);
    stat.modify = reader_u64(&reader);
    stat.version = reader_u64(&reader);
    stat.expires_ms = reader_u64(&reader);
    stat.now_ms = reader_u64(&reader);
    if (!reader_finished(&reader)) {
        return KV_ERR_MALFORMED;
    }
    *ret_stat = stat;
    return 0;
}

struct slice key_stat_later(struct slice bytes, uint64_t now_ms, uint8_t out[KEY_STAT_SIZE])
{
    struct key_stat stat;
    int err = key_stat_decode(bytes, &stat);
    CHECK(err == 0);
    memcpy(out, bytes.data, KEY_STAT_SIZE);
    if (now_ms > stat.now_ms) {
        put_u64(out + KEY_STAT_SIZE - 8, now_ms);
    }
    return slice_of(out, KEY_STAT_SIZE);
}

void lcs_match_encode(const struct lcs_match *match, struct buf *out)
{
    for (size_t side = 0; side < 2; side++) {
        buf_put_u32(out, match->first[side]);
        buf_put_u32(out, match->last[side]);
    }
}

bool lcs_match_next(struct reader *reader, struct lcs_match *ret_match)
{
    if (reader->left == 0) {
        return false;
    }
    for (size_t side = 0; side < 2; side++) {
        ret_match->first[side] = reader_u32(reader);
        ret_match->last[side] = reader_u32(reader);
    }
    return !reader->failed;
}

void reply_encode(const struct reply *reply, struct buf *out)
{
    CHECK(reply->status <= 0 && reply->data.size <= UINT32_MAX);
    uint8_t *at = buf_extend(out, REPLY_HEADER_SIZE + reply->data.size);
    put_u32(at, (uint32_t)reply->status);
    put_u32(at + 4, (reply->more ? REPLY_MORE : 0) | (reply->is_loan ? REPLY_LOAN : 0) |
                        (reply->has_loans ? REPLY_HAS_LOANS : 0) |
                        (reply->is_continued ? REPLY_CONTINUED : 0));
    put_u64(at + 8, reply->revision);
    put_u64(at + 16, reply->count);
    put_u32(at + 24, (uint32_t)reply->data.size);
    slice_copy(at + REPLY_HEADER_SIZE, reply->data);
}

int reply_decode(struct slice bytes, struct reply *ret_reply)
{
    const uint8_t *at = bytes.data;
    if (bytes.size < REPLY_HEADER_SIZE || (int32_t)get_u32(at) > 0 ||
        get_u32(at + 4) > REPLY_CONTINUED || get_u32(at + 24) != bytes.size - REPLY_HEADER_SIZE) {
        return KV_ERR_MALFORMED;
    }
    *ret_reply = (struct reply){
        .status = (int32_t)get_u32(at),
        .more = (at[4] & REPLY_MORE) != 0,
        .is_loan = (at[4] & REPLY_LOAN) != 0,
        .has_loans = (at[4] & REPLY_HAS_LOANS) != 0,
        .is_continued = at[4] == REPLY_CONTINUED,
        .revision = get_u64(at + 8),
        .count = get_u64(at + 16),
        .data = slice_of(at + REPLY_HEADER_SIZE, bytes.size - REPLY_HEADER_SIZE),
    };
    return 0;
}
