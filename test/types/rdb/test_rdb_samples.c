/*
 * Reads RDB files of many versions of Redis and Valkey, and compares what is in them with the
 * recorded text. Each file of this folder has lines with
 *
 *     #        how it was made: make_sample.py
 *     <        the bytes of the RDB file
 *     other    what the program reads there; rewritten with --rewrite
 *
 * Every sample is also cut at each byte, and each byte is changed. That must give an error or
 * another content, but no crash.
 *
 * Usage: test_rdb_samples FILE... [--rewrite]
 */
#include "base/memory.h"
#include "types/rdb/file.h"

#include <ctype.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- what is in a file ---- */

struct listing {
    struct rdb_visitor visitor;
    struct rdb_sink sink;
    enum rdb_kind kind;
    struct buf text;
};

static void put_text(struct buf *out, struct slice bytes)
{
    buf_print(out, " \"");
    for (size_t i = 0; i < bytes.size; i++) {
        const uint8_t byte = bytes.data[i];
        const bool is_plain = isprint(byte) && byte != '"' && byte != '\\';
        buf_print(out, is_plain ? "%c" : "\\x%02x", byte);
    }
    buf_print(out, "\"");
}

static void put_id(struct buf *out, struct reader *reader)
{
    const uint64_t ms = reader_u64(reader);
    buf_print(out, " %" PRIu64 "-%" PRIu64, ms, reader_u64(reader));
}

static void put_stream_part(struct buf *out, struct slice part)
{
    struct reader reader = reader_of(part);
    const uint8_t kind = reader_u8(&reader);
    buf_print(out, "\n    %c", kind);
    if (kind != STREAM_PART_CONSUMER) {
        put_id(out, &reader);
    }
    switch (kind) {
    case STREAM_PART_ENTRY:
        while (reader.left > 0 && !reader.failed) {
            put_text(out, reader_sized(&reader));
        }
        break;
    case STREAM_PART_FACTS:
        put_id(out, &reader);
        buf_print(out, " %" PRIu64, reader_u64(&reader));
        break;
    case STREAM_PART_PENDING: /* The time of the delivery is that of the sample. */
        (void)reader_u64(&reader);
        buf_print(out, " %" PRIu64, reader_u64(&reader));
        break;
    case STREAM_PART_GROUP:
        buf_print(out, " %" PRIi64, (int64_t)reader_u64(&reader));
        put_text(out, slice_of(reader.at, reader.left));
        break;
    default:
        (void)reader_bytes(&reader, 2 * sizeof(uint64_t));
        put_text(out, slice_of(reader.at, reader.left));
    }
    assert_false(reader.failed);
}

static bool take(struct rdb_sink *sink, const struct slice *strings, size_t count)
{
    struct listing *listing = CONTAINER_OF(sink, struct listing, sink);
    if (listing->kind == RDB_KIND_STREAM) {
        put_stream_part(&listing->text, strings[0]);
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        if (listing->kind == RDB_KIND_SORTED_SET && i == 1) {
            const uint64_t bits = get_u64(strings[i].data);
            double score;
            memcpy(&score, &bits, sizeof score);
            buf_print(&listing->text, " %.17g", score);
        } else if (listing->kind == RDB_KIND_HASH_EXPIRING && i == 2) {
            buf_print(&listing->text, " %" PRIu64, get_u64(strings[i].data));
        } else {
            put_text(&listing->text, strings[i]);
        }
    }
    return true;
}

static bool on_key(struct rdb_visitor *visitor, struct rdb_input *input, const struct rdb_key *key)
{
    struct listing *listing = CONTAINER_OF(visitor, struct listing, visitor);
    listing->kind = key->kind;
    buf_print(&listing->text, "%u %s", key->database, rdb_kind_name(key->kind));
    put_text(&listing->text, key->name);
    if (key->expires_ms != 0) {
        buf_print(&listing->text, " until %" PRIu64, key->expires_ms);
    }
    buf_print(&listing->text, " type %u:", key->type);
    const bool goes_on = rdb_read_value(input, key->type, &listing->sink);
    buf_print(&listing->text, "\n");
    return goes_on;
}

static bool on_function(struct rdb_visitor *visitor, struct slice text)
{
    struct listing *listing = CONTAINER_OF(visitor, struct listing, visitor);
    buf_print(&listing->text, "function");
    put_text(&listing->text, text);
    buf_print(&listing->text, "\n");
    return true;
}

static void on_fact(struct rdb_visitor *visitor, struct slice name, struct slice value)
{
    struct listing *listing = CONTAINER_OF(visitor, struct listing, visitor);
    if (slice_equal(name, slice_of_string("redis-ver")) ||
        slice_equal(name, slice_of_string("valkey-ver"))) {
        buf_print(&listing->text, "version");
        put_text(&listing->text, value);
        buf_print(&listing->text, "\n");
    }
}

static void on_module_data(struct rdb_visitor *visitor, const char *module)
{
    struct listing *listing = CONTAINER_OF(visitor, struct listing, visitor);
    buf_print(&listing->text, "data of the module %s\n", module);
}

/* Returns the next few bytes, so that values are spread over several pieces. */
struct pieces {
    struct rdb_input input;
    struct slice left;
    uint8_t piece[7];
};

static struct slice next_piece(struct rdb_input *input)
{
    struct pieces *pieces = CONTAINER_OF(input, struct pieces, input);
    struct slice *left = &pieces->left;
    const size_t size = left->size < sizeof pieces->piece ? left->size : sizeof pieces->piece;
    memcpy(pieces->piece, left->data, size);
    *left = slice_of(left->data + size, left->size - size);
    return slice_of(pieces->piece, size);
}

/* Returns the content of a file, or the error behind what was read before it. */
static struct buf list(struct slice file, bool in_pieces)
{
    struct listing listing = {
        .visitor = {.key = on_key,
                    .function = on_function,
                    .fact = on_fact,
                    .module_data = on_module_data},
        .sink = {.take = take},
    };
    struct pieces pieces = {.left = file};
    if (in_pieces) {
        rdb_input_begin(&pieces.input, slice_of(pieces.piece, 0), next_piece);
    } else {
        rdb_input_begin(&pieces.input, file, NULL);
    }
    const bool is_read = rdb_read_file(&pieces.input, &listing.visitor);
    assert_int_not_equal(is_read, pieces.input.has_error);
    if (!is_read) {
        buf_print(&listing.text, "error: %s\n", pieces.input.error);
    }
    return listing.text;
}

/* ---- samples ---- */

struct sample {
    const char *path;
    bool rewrite;
    struct buf text;
    struct buf file;
};

static void read_hex(struct slice line, struct buf *out)
{
    char byte[3] = "";
    for (size_t i = 0; i + 1 < line.size; i += 2) {
        memcpy(byte, line.data + i, 2);
        buf_put_u8(out, (uint8_t)strtoul(byte, NULL, 16));
    }
}

/* Reads the sample, and appends its first lines to `given`. */
static void sample_read(struct sample *sample, struct buf *given)
{
    FILE *file = fopen(sample->path, "r");
    char line[4096];
    assert_non_null(file);
    while (fgets(line, sizeof line, file) != NULL) {
        const struct slice text = slice_of_string(line);
        buf_append_slice(&sample->text, text);
        if (line[0] == '<') {
            read_hex(slice_of(text.data + 2, text.size - 3), &sample->file);
        }
        if (line[0] == '<' || line[0] == '#') {
            buf_append_slice(given, text);
        }
    }
    assert_int_equal(fclose(file), 0);
}

static void a_sample_has_the_recorded_content(void **state)
{
    struct sample *sample = *state;
    struct buf expected = {0};
    sample_read(sample, &expected);
    struct buf whole = list(buf_slice(&sample->file), false);
    struct buf pieces = list(buf_slice(&sample->file), true);
    assert_true(slice_equal(buf_slice(&whole), buf_slice(&pieces)));
    buf_append_slice(&expected, buf_slice(&whole));
    if (sample->rewrite) {
        FILE *file = fopen(sample->path, "w");
        assert_non_null(file);
        assert_int_equal(fwrite(expected.data, 1, expected.size, file), expected.size);
        assert_int_equal(fclose(file), 0);
    } else if (!slice_equal(buf_slice(&expected), buf_slice(&sample->text))) {
        fail_msg("%s: the file now contains\n%.*s", sample->path, (int)whole.size,
                 (const char *)whole.data);
    }
    buf_done(&whole);
    buf_done(&pieces);
    buf_done(&expected);
}

/* A file that ends early is always noticed. */
static void a_cut_sample_is_an_error(void **state)
{
    const struct sample *sample = *state;
    for (size_t size = 0; size < sample->file.size; size++) {
        uint8_t *copy = memory_new(size + 1, 1); /* so that a sanitizer sees its end */
        memcpy(copy, sample->file.data, size);
        struct buf text = list(slice_of(copy, size), false);
        buf_put_u8(&text, 0);
        assert_non_null(strstr((const char *)text.data, "error: "));
        buf_done(&text);
        free(copy);
    }
}

/* The checksum notices what the decoder does not. */
static void a_changed_sample_is_an_error(void **state)
{
    struct sample *sample = *state;
    for (size_t i = 0; i < sample->file.size; i++) {
        const uint8_t before = sample->file.data[i];
        sample->file.data[i] = (uint8_t)(before ^ (1u << i % 8));
        struct buf text = list(buf_slice(&sample->file), false);
        buf_put_u8(&text, 0);
        assert_non_null(strstr((const char *)text.data, "error: "));
        buf_done(&text);
        sample->file.data[i] = before;
    }
}

int main(int argc, char **argv)
{
    const bool rewrite = argc > 1 && strcmp(argv[argc - 1], "--rewrite") == 0;
    int failed = 0;
    for (int i = 1; i < argc - rewrite; i++) {
        struct sample sample = {.path = argv[i], .rewrite = rewrite};
        const struct CMUnitTest tests[] = {
            cmocka_unit_test_prestate(a_sample_has_the_recorded_content, &sample),
            cmocka_unit_test_prestate(a_cut_sample_is_an_error, &sample),
            cmocka_unit_test_prestate(a_changed_sample_is_an_error, &sample),
        };
        failed += cmocka_run_group_tests_name(argv[i], tests, NULL, NULL);
        buf_done(&sample.text);
        buf_done(&sample.file);
    }
    return failed;
}
