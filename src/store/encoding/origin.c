#include "store/encoding/origin.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/protobuf.h"

enum {
    NAME_FIELD_SIZE_MAX = 2 + ORIGIN_NAME_SIZE_MAX,
    RUN_HEADER_SIZE = 5,
    EMPTY_RUN_SIZE = RUN_HEADER_SIZE + 1,
    READS_SIZE_MAX = ORIGIN_SIZE_MAX / 16,
    READS_RUN_SIZE_MAX = RUN_HEADER_SIZE + 2 + READS_SIZE_MAX,
    /* Leaves room for the user, a run of commands, a script, ORIGIN_UNKNOWN and ORIGIN_READS. */
    RUNS_SIZE_MAX = ORIGIN_SIZE_MAX - 2 * NAME_FIELD_SIZE_MAX - RUN_HEADER_SIZE -
                    2 * EMPTY_RUN_SIZE - READS_RUN_SIZE_MAX,
};

STATIC_CHECK(RUNS_SIZE_MAX > 0, "a script fits");

struct origin_run {
    uint32_t count;
    uint8_t kind;
    struct slice name;
};

static void put_name(struct slice name, struct buf *out)
{
    CHECK(name.size <= ORIGIN_NAME_SIZE_MAX);
    protobuf_put_varint(out, name.size);
    buf_append_slice(out, name);
}

static struct slice read_name(struct reader *reader)
{
    return reader_bytes(reader, protobuf_read_varint(reader));
}

static struct origin_run read_run(struct reader *reader)
{
    struct origin_run run = {.count = reader_u32(reader)};
    run.kind = reader_u8(reader);
    run.name = read_name(reader);
    return run;
}

static void put_run(struct origin_runs *runs, uint64_t count, enum origin_kind kind,
                    struct slice name)
{
    runs->last_at = runs->bytes.size;
    runs->count += count;
    buf_put_u32(&runs->bytes, (uint32_t)count);
    buf_put_u8(&runs->bytes, (uint8_t)kind);
    put_name(name, &runs->bytes);
}

/* Returns false if the last run is not of this script. */
static bool extend_run(struct origin_runs *runs, uint64_t count, enum origin_kind kind,
                       struct slice name)
{
    uint8_t *at = runs->bytes.data + runs->last_at;
    struct reader reader = reader_of(slice_of(at, runs->bytes.size - runs->last_at));
    const struct origin_run last = read_run(&reader);
    if (last.kind != kind || !slice_equal(last.name, name)) {
        return false;
    }
    put_u32(at, (uint32_t)(last.count + count));
    runs->count += count;
    return true;
}

void origin_runs_add(struct origin_runs *runs, uint64_t first, uint64_t end, enum origin_kind kind,
                     struct slice name)
{
    const struct slice none = slice_of(NULL, 0);
    if (first < runs->count) {
        return; /* The ORIGIN_UNKNOWN run covers it. */
    }
    if (first == runs->count && first > 0 && extend_run(runs, end - first, kind, name)) {
        return;
    }
    if (runs->bytes.size > RUNS_SIZE_MAX) {
        put_run(runs, UINT32_MAX, ORIGIN_UNKNOWN, none);
        return;
    }
    if (first > runs->count) {
        put_run(runs, first - runs->count, ORIGIN_COMMAND, none);
    }
    put_run(runs, end - first, kind, name);
}

void origin_runs_add_read(struct origin_runs *runs, uint64_t position)
{
    if (position / 8 >= READS_SIZE_MAX) {
        runs->has_unknown_reads = true;
        return;
    }
    while (runs->reads.size <= position / 8) {
        buf_put_u8(&runs->reads, 0);
    }
    runs->reads.data[position / 8] |= (uint8_t)(1U << position % 8);
}

void origin_runs_end(struct origin_runs *runs)
{
    buf_put_u32(&runs->bytes, runs->has_unknown_reads ? 8 * READS_SIZE_MAX : UINT32_MAX);
    buf_put_u8(&runs->bytes, ORIGIN_READS);
    protobuf_put_varint(&runs->bytes, runs->reads.size);
    buf_append_slice(&runs->bytes, buf_slice(&runs->reads));
}

void origin_runs_clear(struct origin_runs *runs)
{
    buf_clear(&runs->bytes);
    buf_clear(&runs->reads);
    runs->count = 0;
    runs->has_unknown_reads = false;
}

void origin_runs_done(struct origin_runs *runs)
{
    buf_done(&runs->bytes);
    buf_done(&runs->reads);
}

void origin_encode(struct slice user, struct slice runs, struct buf *out)
{
    put_name(user, out);
    buf_append_slice(out, runs);
}

struct write_origin origin_of_write(struct slice origin, uint64_t position)
{
    struct write_origin found = {0};
    if (origin.size == 0) {
        return found;
    }
    struct reader reader = reader_of(origin);
    found.user = read_name(&reader);
    if (reader.failed) {
        return (struct write_origin){.user = origin_unknown_user(), .kind = ORIGIN_UNKNOWN};
    }
    while (reader.left > 0) {
        const struct origin_run run = read_run(&reader);
        if (!reader.failed && run.kind == ORIGIN_READS) {
            break;
        }
        if (reader.failed || run.kind > ORIGIN_UNKNOWN ||
            (run.kind == ORIGIN_SCRIPT && run.name.size != ORIGIN_SHA_SIZE)) {
            found.kind = ORIGIN_UNKNOWN;
            break;
        }
        if (position < run.count) {
            found.kind = (enum origin_kind)run.kind;
            found.script = run.name;
            break;
        }
        position -= run.count;
    }
    return found;
}

bool origin_find_reads(struct slice origin, struct origin_reads *ret_reads)
{
    struct reader reader = reader_of(origin);
    for ((void)read_name(&reader); !reader.failed && reader.left > 0;) {
        const struct origin_run run = read_run(&reader);
        if (!reader.failed && run.kind == ORIGIN_READS) {
            *ret_reads = (struct origin_reads){.bits = run.name, .unknown_from = run.count};
            return true;
        }
    }
    return false;
}

bool origin_reads_have(const struct origin_reads *reads, uint64_t position)
{
    return position >= reads->unknown_from ||
           (position / 8 < reads->bits.size &&
            (reads->bits.data[position / 8] >> position % 8 & 1) != 0);
}
