/*
 * Reads any bytes as an RDB file, as a whole and in pieces, as an LZ4 frame, and as a value of
 * DUMP. Then gives each element to KV.LOAD, which must create a sound key or refuse it.
 */
#include "base/assert.h"
#include "base/prng.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/kv/kv.h"
#include "tools/import_export/import_lz4.h"
#include "types/dump/load.h"
#include "types/rdb/crc64.h"
#include "types/rdb/file.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
    PIECE_MAX = 24,
    ELEMENTS_SIZE_MAX = 4 * 1024 * 1024, /* A few bytes may become many elements. */
};

/* What was read, and the state machine that gets it. */
struct reading {
    struct rdb_input input;
    struct rdb_visitor visitor;
    struct load_arguments load;
    struct kv *kv; /* NULL: only reads */
    struct lz4_file lz4;
    struct slice left;
    struct prng prng;
    uint8_t piece[PIECE_MAX];
    size_t size;
    struct buf summary; /* what was read, to compare */
};

static bool apply(struct load_arguments *load)
{
    struct reading *reading = CONTAINER_OF(load, struct reading, load);
    const struct command call = {
        .operation = OPERATION_CALL,
        .number = call_number(call_row(LOAD_NUMBER), reader_of(buf_slice(&load->arguments)), 0),
        .arguments = buf_slice(&load->arguments),
    };
    reading->size += load->arguments.size;
    if (reading->kv != NULL && command_check(&call) == 0) {
        struct buf bytes = {0};
        struct reply reply;
        command_encode(&call, &bytes);
        kv_apply(reading->kv, kv_applied_index(reading->kv) + 1, 1000, buf_slice(&bytes), &reply);
        buf_done(&bytes);
    }
    return reading->size < ELEMENTS_SIZE_MAX;
}

static bool read_value(struct reading *reading, uint8_t type, struct slice key)
{
    struct load_arguments *load = &reading->load;
    load->words = (struct load_words){key.size <= KEY_SIZE_MAX ? key : slice_of_string("k"),
                                      slice_of_string("REPLACE"), slice_of_string("0")};
    load->kind = rdb_kind_of(&reading->input, type);
    load->part = apply;
    load_arguments_begin(load);
    const bool is_read = rdb_read_value(&reading->input, type, &load->sink);
    buf_append_slice(&reading->summary, buf_slice(&load->arguments));
    return is_read && (load->count == 0 || apply(load));
}

static bool on_key(struct rdb_visitor *visitor, struct rdb_input *input, const struct rdb_key *key)
{
    (void)input;
    return read_value(CONTAINER_OF(visitor, struct reading, visitor), key->type, key->name);
}

static bool on_function(struct rdb_visitor *visitor, struct slice text)
{
    buf_append_slice(&CONTAINER_OF(visitor, struct reading, visitor)->summary, text);
    return true;
}

static void on_fact(struct rdb_visitor *visitor, struct slice name, struct slice value)
{
    (void)visitor;
    (void)name;
    (void)value;
}

static void on_module_data(struct rdb_visitor *visitor, const char *module)
{
    buf_append(&CONTAINER_OF(visitor, struct reading, visitor)->summary, module, strlen(module));
}

static struct slice next_piece(struct rdb_input *input)
{
    struct reading *reading = CONTAINER_OF(input, struct reading, input);
    size_t size = prng_between(&reading->prng, 1, PIECE_MAX);
    size = size < reading->left.size ? size : reading->left.size;
    memcpy(reading->piece, reading->left.data, size);
    reading->left = slice_of(reading->left.data + size, reading->left.size - size);
    return slice_of(reading->piece, size);
}

static void set_limits(struct rdb_input *input)
{
    input->string_max = VALUE_SIZE_MAX;
    input->packed_max = SERIES_SIZE_MAX;
}

static void done(struct reading *reading)
{
    if (reading->kv != NULL) {
        kv_check(reading->kv);
        kv_free(reading->kv);
    }
    load_arguments_done(&reading->load);
    buf_done(&reading->summary);
}

/* A whole file and one that comes in pieces have the same content. */
static void read_files(struct slice bytes)
{
    const struct rdb_visitor visitor = {
        .key = on_key, .function = on_function, .fact = on_fact, .module_data = on_module_data};
    struct reading whole = {.visitor = visitor, .kv = kv_new(&kv_options_default)};
    struct reading pieces = {.visitor = visitor, .left = bytes};
    prng_init(&pieces.prng, bytes.size);
    rdb_input_begin(&whole.input, bytes, NULL);
    set_limits(&whole.input);
    rdb_input_begin(&pieces.input, slice_of(pieces.piece, 0), next_piece);
    set_limits(&pieces.input);
    const bool is_read = rdb_read_file(&whole.input, &whole.visitor);
    CHECK(rdb_read_file(&pieces.input, &pieces.visitor) == is_read);
    CHECK(!is_read || slice_equal(buf_slice(&whole.summary), buf_slice(&pieces.summary)));
    CHECK(is_read || whole.input.has_error || whole.size >= ELEMENTS_SIZE_MAX);
    done(&whole);
    done(&pieces);
}

static struct slice next_lz4(struct rdb_input *input)
{
    return lz4_file_read(&CONTAINER_OF(input, struct reading, input)->lz4, input);
}

static void read_lz4(struct slice bytes)
{
    struct reading reading = {.left = bytes};
    reading.visitor = (struct rdb_visitor){
        .key = on_key, .function = on_function, .fact = on_fact, .module_data = on_module_data};
    prng_init(&reading.prng, bytes.size);
    CHECK(lz4_file_init(&reading.lz4, slice_of("VCS\1\1\0\1", 7), next_piece));
    rdb_input_begin(&reading.input, slice_of(reading.piece, 0), next_lz4);
    set_limits(&reading.input);
    if (rdb_read_file(&reading.input, &reading.visitor)) {
        CHECK(lz4_file_finish(&reading.lz4, &reading.input) == reading.lz4.has_ended);
    }
    lz4_file_done(&reading.lz4);
    done(&reading);
}

/* Gives the bytes the end that they need to be a value of DUMP. */
static void read_dump(struct slice bytes)
{
    struct reading reading = {.kv = kv_new(&kv_options_default)};
    struct buf value = {0};
    uint8_t type;
    buf_append_slice(&value, bytes);
    buf_put_u16(&value, bytes.size % 2 == 0 ? RDB_VERSION_USUAL : RDB_VERSION_VALKEY);
    buf_put_u64(&value, crc64(0, buf_slice(&value)));
    if (rdb_open_dump(&reading.input, buf_slice(&value), &type)) {
        set_limits(&reading.input);
        (void)read_value(&reading, type, slice_of_string("key"));
    }
    done(&reading);
    buf_done(&value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_files(slice_of(data, size));
    read_lz4(slice_of(data, size));
    read_dump(slice_of(data, size));
    return 0;
}
