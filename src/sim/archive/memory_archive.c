#include "sim/archive/memory_archive.h"

#include "base/assert.h"
#include "base/memory.h"
#include "kvapp/err.h"
#include "store/kv/kv.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct stored_object {
    struct archive_reader reader;
    struct buf bytes;
};

struct stored_base {
    uint64_t chain;
    struct history_point at;
    uint64_t term;
    uint64_t digest;
    struct buf membership;
    struct buf chunks;
};

struct memory_archive {
    struct history history;
    struct stored_object *objects; /* ordered by chain, then by index */
    size_t object_count;
    size_t object_capacity;
    struct stored_base *bases; /* The name of a base is its position here. */
    size_t base_count;
    size_t base_capacity;
};

static struct memory_archive *archive_of(struct history *history)
{
    return CONTAINER_OF(history, struct memory_archive, history);
}

/* ---- the source ---- */

static bool read_bytes(struct archive_reader *reader, uint64_t offset, size_t size, uint8_t *at)
{
    const struct buf *bytes = &CONTAINER_OF(reader, struct stored_object, reader)->bytes;
    if (offset + size > bytes->size) {
        return false;
    }
    memcpy(at, bytes->data + offset, size);
    return true;
}

static bool read_entries(struct history *history, const struct history_range *range, uint64_t from,
                         struct history_visitor *visitor)
{
    struct memory_archive *archive = archive_of(history);
    int err = 0;
    for (size_t i = 0; i < archive->object_count && err == 0; i++) {
        struct archive_reader *reader = &archive->objects[i].reader;
        if (reader->header.chain == range->chain && reader->header.last.index >= from) {
            err = archive_reader_visit(reader, from, visitor);
        }
    }
    return err == 0 || err == KV_ERR_STOPPED ||
           history_fail(history, "an object cannot be read: %s", kvapp_err_name(err));
}

static bool load_base(struct history *history, const struct history_base *base,
                      struct history_state *ret_state)
{
    const struct stored_base *stored = &archive_of(history)->bases[strtoul(base->name, NULL, 10)];
    struct kv_load *load = kv_load_begin(&kv_options_default);
    if (kv_load_chunk(load, buf_slice(&stored->chunks)) != 0 ||
        kv_load_end(load, stored->at.index, stored->digest, &ret_state->kv) != 0) {
        kv_load_free(load);
        return history_fail(history, "the base at %" PRIu64 " cannot be loaded", stored->at.index);
    }
    ret_state->term = stored->term;
    buf_append_slice(&ret_state->membership, buf_slice(&stored->membership));
    return true;
}

static void free_archive(struct history *history)
{
    struct memory_archive *archive = archive_of(history);
    for (size_t i = 0; i < archive->object_count; i++) {
        buf_done(&archive->objects[i].bytes);
    }
    for (size_t i = 0; i < archive->base_count; i++) {
        buf_done(&archive->bases[i].membership);
        buf_done(&archive->bases[i].chunks);
    }
    free(archive->objects);
    free(archive->bases);
    free(archive);
}

/* Adds the range of the chain that ends with this object, if it reaches a base. */
static void add_range(struct memory_archive *archive, const struct archive_header *tail)
{
    struct history *history = &archive->history;
    const size_t count = history->base_count;
    for (size_t i = 0; i < archive->base_count; i++) {
        const struct stored_base *base = &archive->bases[i];
        if (base->chain != tail->chain || base->at.index > tail->last.index) {
            continue;
        }
        if (history->base_count == count) {
            const struct history_range range = archive_header_range(tail);
            history_add_range(history, &range);
        }
        char name[HISTORY_NAME_SIZE];
        (void)snprintf(name, sizeof name, "%zu", i);
        history_add_base(history, base->at, name);
    }
}

struct history *memory_archive_open(struct memory_archive *archive)
{
    for (size_t i = 0; i < archive->object_count; i++) {
        const struct archive_header *header = &archive->objects[i].reader.header;
        if (i + 1 == archive->object_count ||
            archive->objects[i + 1].reader.header.chain != header->chain) {
            add_range(archive, header);
        }
    }
    return &archive->history;
}

/* ---- storing ---- */

struct memory_archive *memory_archive_new(void)
{
    static const struct history_source source = {
        .load = load_base, .read = read_entries, .free = free_archive};
    struct memory_archive *archive = memory_new(1, sizeof *archive);
    archive->history.source = &source;
    archive->history.name = "the archive";
    return archive;
}

void memory_archive_free(struct memory_archive *archive)
{
    history_free(&archive->history);
}

void memory_archive_add_object(struct memory_archive *archive, const struct archive_writer *writer)
{
    struct stored_object object = {.reader.read = read_bytes};
    archive_header_encode(&writer->header, &object.bytes);
    buf_append_slice(&object.bytes, buf_slice(&writer->out));
    CHECK(archive_header_decode(buf_slice(&object.bytes), &object.reader.header) == 0);
    archive->objects = memory_make_room(archive->objects, archive->object_count,
                                        &archive->object_capacity, sizeof object);
    archive->objects[archive->object_count++] = object;
}

void memory_archive_add_base(struct memory_archive *archive, uint64_t chain,
                             const struct history_state *state)
{
    struct stored_base base = {
        .chain = chain,
        .at = {kv_applied_index(state->kv), kv_time_ms(state->kv)},
        .term = state->term,
        .digest = kv_digest(state->kv),
    };
    buf_append_slice(&base.membership, buf_slice(&state->membership));
    struct kv_snapshot *snapshot = kv_freeze(state->kv);
    while (kv_snapshot_next(snapshot, &base.chunks)) {
    }
    CHECK(kv_snapshot_free_step(snapshot, SIZE_MAX));
    archive->bases =
        memory_make_room(archive->bases, archive->base_count, &archive->base_capacity, sizeof base);
    archive->bases[archive->base_count++] = base;
}
