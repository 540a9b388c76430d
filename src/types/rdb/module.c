#include "types/rdb/module.h"

#include "base/fixed_text.h"
#include "types/rdb/write.h"
#include "types/transfer.h"

enum { VERSION_BITS = 10, LETTER_BITS = 6 };

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static void decode_name(uint64_t id, char name[MODULE_NAME_SIZE])
{
    id >>= VERSION_BITS;
    for (size_t i = MODULE_NAME_SIZE - 1; i > 0; i--) {
        name[i - 1] = letters[id % (1 << LETTER_BITS)];
        id >>= LETTER_BITS;
    }
    name[MODULE_NAME_SIZE - 1] = '\0';
}

const char *rdb_describe_module_type(struct slice name, char text[MODULE_TEXT_SIZE])
{
    static const struct {
        const char *name;
        const char *noun;
    } known[] = {
        {"CMSk-TYPE", "count-min sketch"}, {"MBbloomCF", "cuckoo filter"},
        {"TDIS-TYPE", "t-digest"},         {"TSDB-TYPE", "time series"},
        {"TopK-TYPE", "top-k list"},       {"bloomfltr", "Valkey's Bloom filter"},
        {"ft_index0", "search index"},     {"scdtype00", "search dictionary"},
        {"vectorset", "vector set"},       {"Vk-Search", "Valkey's search index"},
    };
    text_copy_printable(text, MODULE_TEXT_SIZE, name);
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (slice_equal_string(name, known[i].name)) {
            (void)snprintf(text, MODULE_TEXT_SIZE, "%s (%s)", known[i].name, known[i].noun);
        }
    }
    return text;
}

struct slice rdb_opened_module_name(const struct rdb_input *input, char room[MODULE_NAME_SIZE])
{
    decode_name(input->module_id, room);
    return slice_of_string(room);
}

void rdb_put_module_id(struct buf *out, const char *name, unsigned version)
{
    uint64_t id = 0;
    for (size_t i = 0; i < MODULE_NAME_SIZE - 1; i++) {
        id = id << LETTER_BITS | (uint64_t)(strchr(letters, name[i]) - letters);
    }
    rdb_put_length(out, id << VERSION_BITS | version);
}

unsigned rdb_read_module_name(struct rdb_input *input, char name[MODULE_NAME_SIZE])
{
    const uint64_t id = rdb_read_length(input);
    decode_name(id, name);
    return id % (1 << VERSION_BITS);
}

static uint64_t read_number(struct rdb_input *input, uint64_t opcode)
{
    switch (opcode) {
    case RDB_MODULE_SIGNED:
    case RDB_MODULE_UNSIGNED:
        return rdb_read_length(input);
    case RDB_MODULE_FLOAT:
        return rdb_read_u32(input);
    case RDB_MODULE_DOUBLE:
        return rdb_read_u64(input);
    default:
        rdb_fail(input, "the data of a module is damaged");
        return 0;
    }
}

void rdb_skip_module_data(struct rdb_input *input)
{
    for (uint64_t opcode; (opcode = rdb_read_length(input)) != RDB_MODULE_END;) {
        if (opcode == RDB_MODULE_STRING) {
            rdb_skip_string(input);
        } else {
            (void)read_number(input, opcode);
        }
    }
}

void rdb_read_module_data(struct rdb_input *input, struct buf *fields)
{
    enum { FIELDS_SIZE_MAX = 64 * 1024 * 1024 };
    struct buf room = {0};
    for (uint64_t opcode; (opcode = rdb_read_length(input)) != RDB_MODULE_END;) {
        buf_put_u8(fields, (uint8_t)opcode);
        if (opcode == RDB_MODULE_STRING) {
            buf_put_sized(fields, rdb_read_string(input, &room));
        } else {
            buf_put_u64(fields, read_number(input, opcode));
        }
        if (fields->size >= FIELDS_SIZE_MAX) {
            rdb_skip_module_data(input);
            break;
        }
    }
    buf_done(&room);
}

enum rdb_kind rdb_open_module_value(struct rdb_input *input)
{
    char name[MODULE_NAME_SIZE];
    if (!input->has_module_id) {
        input->module_id = rdb_read_length(input);
        input->has_module_id = true;
    }
    decode_name(input->module_id, name);
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        if (value_kinds[type]->module != NULL && strcmp(value_kinds[type]->module, name) == 0) {
            return RDB_KIND_KNOWN_MODULE + type;
        }
    }
    return RDB_KIND_MODULE;
}

bool rdb_skip_module_value(struct rdb_input *input)
{
    (void)rdb_open_module_value(input);
    input->has_module_id = false;
    rdb_skip_module_data(input);
    return !input->has_error;
}

bool rdb_read_module_value(struct rdb_input *input, struct rdb_sink *sink)
{
    const enum rdb_kind kind = rdb_open_module_value(input);
    if (kind == RDB_KIND_MODULE) {
        return rdb_skip_module_value(input);
    }
    input->has_module_id = false;
    const unsigned version = input->module_id % (1 << VERSION_BITS);
    if (!value_transfer(kind - RDB_KIND_KNOWN_MODULE)->read_module(input, version, sink)) {
        return false;
    }
    if (rdb_read_length(input) != RDB_MODULE_END) {
        rdb_fail(input, "the data of a module is damaged");
    }
    return !input->has_error;
}
