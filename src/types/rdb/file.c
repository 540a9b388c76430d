/*
 *     REDIS │ version, 4 digits │ records │ 255 │ checksum u64, since version 5; 0: none
 *     VALKEY │ version, 3 digits │ …
 *
 * Records are of two kinds. An opcode tells something about the file, or about the next key: when
 * it expires, or how often it was used. A type begins a key: its name and value follow.
 *
 *     DUMP returns    type │ value │ version u16 │ checksum u64
 */
#include "types/rdb/file.h"

#include "base/number.h"
#include "types/rdb/crc64.h"
#include "types/rdb/module.h"
#include "types/rdb/template.h"

/* What is known of the next key. */
struct file_reading {
    struct rdb_input *input;
    struct rdb_visitor *visitor;
    struct rdb_key key;
    struct buf rooms[2];
};

/* Reads the first nine bytes. Returns the version, or 0 after an error. */
static uint64_t read_version(struct rdb_input *input)
{
    char magic[9];
    uint64_t version = 0;
    rdb_read(input, magic, sizeof magic);
    input->is_valkey = memcmp(magic, "VALKEY", 6) == 0;
    const size_t size = input->is_valkey ? 6 : 5;
    if (input->has_error || (!input->is_valkey && memcmp(magic, "REDIS", 5) != 0) ||
        !number_parse_digits(slice_of(magic + size, sizeof magic - size), &version)) {
        input->has_error = false;
        rdb_cure(input, "run BGSAVE on the source server to create one");
        rdb_fail(input, magic[0] == '*'
                            ? "this is an append-only file, not an RDB file"
                            : "this is not an RDB file: it does not begin with REDIS or VALKEY");
        return 0;
    }
    if (version == 0 || version > RDB_VERSION_MAX) {
        rdb_cure(input, "a newer kvapp may be able to read it");
        rdb_fail(input,
                 "the file has RDB version %llu, which this version of kvapp does not support",
                 (unsigned long long)version);
    }
    return version;
}

static void read_fact(struct file_reading *reading)
{
    const struct slice name = rdb_read_string(reading->input, &reading->rooms[0]);
    const struct slice value = rdb_read_string(reading->input, &reading->rooms[1]);
    if (!reading->input->has_error) {
        reading->visitor->fact(reading->visitor, name, value);
    }
}

static void read_module_data(struct file_reading *reading)
{
    char name[MODULE_NAME_SIZE];
    const unsigned version = rdb_read_module_name(reading->input, name);
    if (reading->visitor->search_data != NULL && strcmp(name, "ft_index0") == 0) {
        struct buf *fields = &reading->rooms[0];
        buf_clear(fields);
        rdb_read_module_data(reading->input, fields);
        if (!reading->input->has_error) {
            reading->visitor->search_data(reading->visitor, version, buf_slice(fields));
        }
        return;
    }
    rdb_skip_module_data(reading->input);
    if (!reading->input->has_error) {
        reading->visitor->module_data(reading->visitor, name);
    }
}

static bool read_function(struct file_reading *reading)
{
    reading->input->skipped = 0;
    const struct slice text = rdb_read_string(reading->input, &reading->rooms[0]);
    return !reading->input->has_error && reading->visitor->function(reading->visitor, text);
}

/* Reads sizes that only help a server to prepare its memory, or concern a cluster of Redis. */
static void skip_lengths(struct rdb_input *input, size_t count)
{
    for (; count > 0; count--) {
        (void)rdb_read_length(input);
    }
}

/* Modules may note something of any key: a name of 32 bits and their data, for each of them. */
static void skip_key_facts(struct rdb_input *input)
{
    if (input->is_valkey) {
        rdb_cure(input, "save it again when the slot migration has finished");
        rdb_fail(input, "the file was written during a cluster slot migration");
    }
    uint64_t count = rdb_read_length(input);
    for (; count > 0 && !input->has_error; count--) {
        (void)rdb_read_u32(input);
        rdb_skip_module_data(input);
    }
}

static void read_template(struct rdb_input *input)
{
    if (input->is_valkey) {
        rdb_cure(input, "unless the file is damaged, a newer kvapp may be able to read it");
        rdb_fail(input, "the file contains a Valkey 9.2 command instead of a value");
    } else {
        rdb_read_template(input);
    }
}

static bool read_key(struct file_reading *reading, uint8_t type)
{
    struct rdb_key *key = &reading->key;
    struct rdb_input *input = reading->input;
    key->type = type;
    key->kind = rdb_kind_of(input, type);
    input->skipped = 0;
    key->name = rdb_read_string(input, &reading->rooms[0]);
    key->kind = key->kind == RDB_KIND_MODULE ? rdb_open_module_value(input) : key->kind;
    const bool goes_on = !input->has_error && reading->visitor->key(reading->visitor, input, key);
    key->expires_ms = 0;
    return goes_on;
}

/* Reads what follows the first byte of a record. */
static bool read_record(struct file_reading *reading, uint8_t kind)
{
    struct rdb_input *input = reading->input;
    switch (kind) {
    case RDB_DATABASE:
        reading->key.database = (unsigned)rdb_read_length(input);
        break;
    case RDB_EXPIRES_MS:
        reading->key.expires_ms = rdb_read_u64(input);
        break;
    case RDB_EXPIRES_SECONDS:
        reading->key.expires_ms = (uint64_t)rdb_read_u32(input) * 1000;
        break;
    case RDB_FACT:
        read_fact(reading);
        break;
    case RDB_SIZES:
        skip_lengths(input, 2);
        break;
    case RDB_SLOT_INFO:
        skip_lengths(input, 3);
        break;
    case RDB_IDLE:
        skip_lengths(input, 1);
        break;
    case RDB_FREQUENCY:
        (void)rdb_read_u8(input);
        break;
    case RDB_MODULE_DATA:
        read_module_data(reading);
        break;
    case RDB_FUNCTION:
        return read_function(reading);
    case RDB_FUNCTION_EARLY:
        rdb_cure(input,
                 "delete them on the source server with FUNCTION FLUSH, and save the file again");
        rdb_fail(input, "the file contains functions from a Redis 7.0 prerelease");
        break;
    case RDB_KEY_FACTS:
        skip_key_facts(input);
        break;
    case RDB_TEMPLATE:
        read_template(input);
        break;
    case RDB_NO_EVICTION:
        rdb_cure(input, "remove these marks on the source server, and save the file again");
        rdb_fail(input, "a key is marked NO-EVICT by Redis 8.12, which kvapp does not support");
        break;
    default:
        return read_key(reading, kind);
    }
    return !input->has_error;
}

static void check_end(struct rdb_input *input, uint64_t version)
{
    const uint64_t expected = rdb_checksum(input);
    if (version < 5) {
        return;
    }
    const uint64_t checksum = rdb_read_u64(input);
    if (!input->has_error && checksum != 0 && checksum != expected) {
        rdb_fail(input, "the file's checksum does not match");
    }
}

bool rdb_read_file(struct rdb_input *input, struct rdb_visitor *visitor)
{
    struct file_reading reading = {.input = input, .visitor = visitor};
    const uint64_t version = read_version(input);
    bool goes_on = !input->has_error;
    while (goes_on) {
        const uint8_t kind = rdb_read_u8(input);
        if (kind == RDB_END || input->has_error) {
            break;
        }
        goes_on = read_record(&reading, kind);
    }
    if (goes_on && !input->has_error) {
        check_end(input, version);
    }
    rdb_templates_done(&input->templates);
    buf_done(&reading.rooms[0]);
    buf_done(&reading.rooms[1]);
    return goes_on && !input->has_error;
}

bool rdb_open_dump(struct rdb_input *input, struct slice bytes, uint8_t *ret_type)
{
    if (bytes.size <= RDB_FOOTER_SIZE) {
        return false;
    }
    const size_t size = bytes.size - RDB_FOOTER_SIZE;
    const unsigned version = get_u16(bytes.data + size);
    const uint64_t checksum = get_u64(bytes.data + bytes.size - RDB_CHECKSUM_SIZE);
    const struct slice summed = slice_of(bytes.data, bytes.size - RDB_CHECKSUM_SIZE);
    /* Redis 8.10 replicates compact hashes as RESTORE without a checksum. */
    const bool has_checksum =
        checksum != 0 || version < RDB_VERSION_TEMPLATES || version >= RDB_VERSION_VALKEY;
    if (version > RDB_VERSION_MAX || (has_checksum && checksum != crc64(0, summed))) {
        return false;
    }
    rdb_input_begin(input, slice_of(bytes.data + 1, size - 1), NULL);
    input->is_valkey = version >= RDB_VERSION_VALKEY;
    *ret_type = bytes.data[0];
    return true;
}
