/*
 * Gives table_requests.py the rows of the command table, and requests from the generator in
 * src/sim/generated. Every message is a sized string, like its strings (base/bytes.h).
 *
 *     first output   for each row: name, group, syntax, flags
 *     each input     u64 seed, now_ms, key_number, cursor │ u8 is_tame │ name, syntax, dump
 *     its output     the words of a request
 */
#include "base/assert.h"
#include "redis/connection.h"
#include "server/feature.h"
#include "sim/generated/requests.h"

#include <stdio.h>

static void put_flags(const struct command_row *row, struct buf *out)
{
    const struct {
        const char *name;
        bool is_set;
    } flags[] = {
        {"write", (row->flags & ROW_WRITES) != 0},
        {"readonly", (row->flags & ROW_READS) != 0},
        {"denyoom", (row->flags & ROW_DENYOOM) != 0},
        {"admin", (row->flags & ROW_ADMIN) != 0},
        {"noscript", (row->flags & ROW_NOSCRIPT) != 0},
        {"no_multi", (row->flags & ROW_NO_MULTI) != 0},
        {"pubsub", (row->flags & ROW_PUBSUB) != 0},
        {"blocking", (row->flags & ROW_BLOCKING) != 0},
        {"container", (row->flags & ROW_CONTAINER) != 0},
        {"random", (row->flags & ROW_USES_RANDOM) != 0},
        {"shows_revision", (row->flags & ROW_SHOWS_REVISION) != 0},
        {"reads_index", (row->traits & READS_INDEX) != 0},
        {"keys", command_row_fixed_keys(row).first != 0 || (row->flags & ROW_MOVABLE_KEYS) != 0},
        {"store", row->redis == NULL},
        {"refused", row->redis != NULL && row->redis->refusal != NULL},
    };
    struct buf names = {0};
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flags[i].is_set) {
            buf_print(&names, "%s ", flags[i].name);
        }
    }
    buf_put_sized(out, buf_slice(&names));
    buf_done(&names);
}

static void put_rows(const struct redis_index *index, struct buf *out)
{
    for (size_t i = 0; i < index->count; i++) {
        const struct command_row *row = redis_row(index, i);
        buf_put_sized(out, slice_of_string(row->name));
        buf_put_sized(out, slice_of_string(row->group));
        buf_put_sized(out, slice_of_string(row->syntax != NULL ? row->syntax : ""));
        put_flags(row, out);
    }
}

static void put_request(const struct redis_index *index, struct generator *generator,
                        struct reader input, struct buf *out)
{
    prng_init(generator->random, reader_u64(&input));
    generator->now_ms = reader_u64(&input);
    generator->key_number = (size_t)reader_u64(&input);
    generator->cursor = (int64_t)reader_u64(&input);
    generator->is_tame = reader_u8(&input) != 0;
    const struct command_row *row = redis_find_name(index, reader_sized(&input));
    CHECK(row != NULL);
    struct buf syntax = {0};
    buf_append_slice(&syntax, reader_sized(&input));
    buf_put_u8(&syntax, '\0');
    buf_clear(&generator->dump);
    buf_append_slice(&generator->dump, reader_sized(&input));
    generate_request(generator, row, syntax.size > 1 ? (const char *)syntax.data : NULL, out);
    buf_done(&syntax);
}

/* Replaces the contents of `message`. Returns false at the end of the input. */
static bool read_message(struct buf *message)
{
    uint8_t size[sizeof(uint32_t)];
    buf_clear(message);
    return fread(size, sizeof size, 1, stdin) == 1 &&
           fread(buf_extend(message, get_u32(size)), get_u32(size), 1, stdin) == 1;
}

/* Empties `message`. */
static bool write_message(struct buf *message)
{
    uint8_t size[sizeof(uint32_t)];
    put_u32(size, (uint32_t)message->size);
    const bool is_written = fwrite(size, sizeof size, 1, stdout) == 1 &&
                            fwrite(message->data, message->size, 1, stdout) == 1;
    buf_clear(message);
    return is_written && fflush(stdout) == 0;
}

int main(int argc, char **argv)
{
    if (argc > 1) {
        printf("usage: %s\nDraws requests for test/lib/table_requests.py.\n", argv[0]);
        return strcmp(argv[1], "--help") == 0 ? 0 : 2;
    }
    static struct redis_index index;
    struct prng random;
    struct generator generator = {.random = &random};
    struct buf input = {0};
    struct buf output = {0};
    features_index_commands(&index);
    put_rows(&index, &output);
    while (write_message(&output) && read_message(&input)) {
        put_request(&index, &generator, reader_of(buf_slice(&input)), &output);
    }
    buf_done(&generator.dump);
    buf_done(&output);
    buf_done(&input);
    return 0;
}
