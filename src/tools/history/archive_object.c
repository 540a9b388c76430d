#include "tools/history/archive_object.h"

#include "base/amounts.h"
#include "base/codec.h"
#include "base/feature_level.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "cluster/decisions.h"
#include "kvapp/err.h"
#include "log/snapshot_format.h"

#include <zstd.h>

enum {
    ARCHIVE_MAGIC = 0x6c61564b,
    FIRST_VERSION = 1,
    CLOCK_VERSION = 2, /* adds clock_ms */
    AT_MAGIC = 8,
    AT_VERSION = 12,
    AT_FIELDS = 16,
    FIELDS_SIZE = 8 * (15 + 2 * MEMBERS_MAX),
    /* A chunk ends before the entry that would exceed this, so it fits the CPU's cache. */
    CHUNK_SIZE = LIMIT(256 * 1024, 1024),
};

STATIC_CHECK(ENTRY_HEADER_SIZE + (int)ENTRY_PAYLOAD_MAX <= (int)SNAPSHOT_CHUNK_SIZE_MAX,
             "an entry fits a chunk");

/* ---- the header ---- */

static void point_fields(struct codec *codec, struct archive_point *point)
{
    codec_u64(codec, &point->index);
    codec_u64(codec, &point->time_ms);
    codec_u64(codec, &point->checksum);
}

static void header_fields(struct codec *codec, struct archive_header *header)
{
    codec_u64(codec, &header->chain);
    codec_u64(codec, &header->began_ms);
    codec_u64(codec, &header->cluster_id);
    codec_u64(codec, &header->size);
    codec_u64(codec, &header->voided_index);
    point_fields(codec, &header->after);
    point_fields(codec, &header->last);
    codec_u64(codec, &header->term);
    codec_u64(codec, &header->digest);
    codec_u64(codec, &header->complete_ms);
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        codec_u64(codec, &header->members[i].id);
        codec_u64(codec, &header->members[i].incarnation);
    }
    codec_u64(codec, &header->clock_ms);
    codec_zeros(codec, ARCHIVE_HEADER_SIZE - AT_FIELDS - FIELDS_SIZE);
    CODEC_CHECK(codec, header->chain != 0 && header->after.index < header->last.index &&
                           header->last.index <= INT64_MAX && header->size > ARCHIVE_HEADER_SIZE);
}

static uint32_t version_of(const struct archive_header *header)
{
    return header->clock_ms == 0 ? FIRST_VERSION : CLOCK_VERSION;
}

static uint64_t header_checksum(const uint8_t *at)
{
    return hash_bytes(at + AT_MAGIC, ARCHIVE_HEADER_SIZE - AT_MAGIC);
}

void archive_header_encode(const struct archive_header *header, struct buf *out)
{
    const size_t start = out->size;
    struct archive_header fields = *header;
    struct codec codec = codec_encoder(out);
    buf_put_u64(out, 0);
    buf_put_u32(out, ARCHIVE_MAGIC);
    buf_put_u32(out, version_of(header));
    header_fields(&codec, &fields);
    put_u64(out->data + start, header_checksum(out->data + start));
}

int archive_header_decode(struct slice bytes, struct archive_header *ret_header)
{
    if (bytes.size < ARCHIVE_HEADER_SIZE || get_u32(bytes.data + AT_MAGIC) != ARCHIVE_MAGIC ||
        get_u64(bytes.data) != header_checksum(bytes.data)) {
        return KV_ERR_DAMAGED;
    }
    const uint32_t version = get_u32(bytes.data + AT_VERSION);
    if (version != FIRST_VERSION && version != CLOCK_VERSION) {
        return KV_ERR_VERSION;
    }
    struct archive_header header = {0};
    struct codec codec =
        codec_decoder(slice_of(bytes.data + AT_FIELDS, ARCHIVE_HEADER_SIZE - AT_FIELDS));
    header_fields(&codec, &header);
    if (!reader_finished(&codec.in) || version != version_of(&header)) {
        return KV_ERR_DAMAGED;
    }
    *ret_header = header;
    return 0;
}

static struct snapshot_place chunk_place(const struct archive_header *header, uint64_t offset)
{
    return (struct snapshot_place){.salt = header->chain + header->after.index, .offset = offset};
}

/* ---- chains ---- */

void archive_header_begin(struct archive_header *tail, const struct log_mark *mark)
{
    *tail = (struct archive_header){.last = {.index = mark->index, .time_ms = mark->time_ms}};
    archive_header_set_mark(tail, mark);
    tail->began_ms = tail->complete_ms;
}

void archive_header_set_mark(struct archive_header *header, const struct log_mark *mark)
{
    header->cluster_id = mark->cluster_id;
    header->term = mark->term;
    header->digest = mark->digest;
    header->complete_ms = larger(larger(mark->asked_ms, mark->time_ms), header->last.time_ms);
    for (size_t i = 0, count = 0; i < mark->membership.count; i++) {
        const struct raft_member *member = &mark->membership.members[i];
        if (member->child == 0) { /* The new servers of a split belong to another shard. */
            header->members[count++] = (struct archive_member){member->id, member->incarnation};
        }
    }
}

void archive_header_set_clock(struct archive_header *header, const struct log_mark *mark,
                              uint64_t before_ms, uint64_t after_ms)
{
    /* The nearest possible time, so that a slow fetch does not look like a wrong clock. */
    if (mark->membership.level >= LEVEL_CLOCK_VERSION) {
        header->clock_ms = least(larger(header->complete_ms, before_ms), after_ms);
    }
}

int64_t archive_header_lead_ms(const struct archive_header *header)
{
    const uint64_t ahead_ms = least(minus(header->complete_ms, header->clock_ms), INT64_MAX);
    const uint64_t behind_ms = least(minus(header->clock_ms, header->complete_ms), INT64_MAX);
    return header->clock_ms == 0 ? 0 : (int64_t)ahead_ms - (int64_t)behind_ms;
}

bool archive_header_voids(const struct archive_header *header, uint64_t index)
{
    return header->voided_index != 0 && header->voided_index <= index;
}

struct log_cursor archive_header_cursor(const struct archive_header *tail)
{
    return (struct log_cursor){.cluster_id = tail->cluster_id,
                               .index = tail->last.index,
                               .term = tail->term,
                               .checksum = tail->last.checksum};
}

struct history_range archive_header_range(const struct archive_header *tail)
{
    return (struct history_range){
        .last = {tail->last.index, tail->complete_ms},
        .cluster_id = tail->cluster_id,
        .chain = tail->chain,
    };
}

struct archive_note archive_header_note(const struct archive_header *tail,
                                        struct history_point start, uint64_t every_ms)
{
    struct archive_note note = {
        .chain = tail->chain,
        .every_ms = every_ms,
        .position = tail->last.index,
        .complete_ms = tail->complete_ms,
    };
    if (start.index != 0 && start.index <= tail->last.index) {
        note.first_index = start.index;
        note.first_ms = least(start.time_ms, tail->last.time_ms);
        note.last_index = tail->last.index;
        note.last_ms = tail->last.time_ms; /* The cluster refuses a time ahead of its own. */
    }
    return note;
}

/* ---- writing ---- */

void archive_writer_init(struct archive_writer *writer, const struct archive_header *previous)
{
    *writer = (struct archive_writer){
        .header = {.chain = previous->chain,
                   .began_ms = previous->began_ms,
                   .cluster_id = previous->cluster_id,
                   .size = ARCHIVE_HEADER_SIZE,
                   .after = previous->last,
                   .last = previous->last},
        .compressor = ZSTD_createCCtx(),
    };
    if (writer->compressor == NULL) {
        memory_exhausted("a compressor");
    }
}

void archive_writer_done(struct archive_writer *writer)
{
    ZSTD_freeCCtx(writer->compressor);
    buf_done(&writer->out);
}

static void take_entry(struct archive_header *header, const uint8_t *at)
{
    CHECK(get_u64(at + ENTRY_INDEX_OFFSET) == header->last.index + 1);
    header->last = (struct archive_point){
        .index = header->last.index + 1,
        .time_ms = get_u64(at + ENTRY_TIME_OFFSET),
        .checksum = get_u64(at),
    };
    if (at[ENTRY_KIND_OFFSET] != ENTRY_DECISION) {
        return;
    }
    const struct slice payload = slice_of(at + ENTRY_HEADER_SIZE, get_u32(at + ENTRY_SIZE_OFFSET));
    struct decision decision;
    uint64_t voided = header->last.index; /* A later version's decision: readers must see it. */
    if (decision_decode(payload, header->last.index, &decision) == 0) {
        if (decision.kind != DECISION_VOID) {
            return;
        }
        voided = decision.ranges[0].first;
    }
    header->voided_index = header->voided_index == 0 ? voided : least(header->voided_index, voided);
}

void archive_writer_add(struct archive_writer *writer, struct slice entries)
{
    struct archive_header *header = &writer->header;
    for (size_t start = 0, end = 0; start < entries.size; start = end) {
        do {
            take_entry(header, entries.data + end);
            end += entry_size_at(entries.data + end);
        } while (end < entries.size &&
                 end - start + entry_size_at(entries.data + end) <= CHUNK_SIZE);
        const size_t size = writer->out.size;
        snapshot_chunk_compress(writer->compressor, slice_of(entries.data + start, end - start),
                                writer->chunk_count++, chunk_place(header, header->size),
                                &writer->out);
        header->size += writer->out.size - size;
    }
}

/* ---- reading ---- */

/* One pass over an object. */
struct pass {
    struct archive_reader *reader;
    struct decisions *decisions;
    struct history_visitor *visitor; /* NULL: the pass collects the decisions */
    uint64_t from;
    uint64_t offset;
    struct archive_point last;
    struct buf stored;
    struct buf raw;
};

/* Reads the next chunk into pass->raw. */
static bool read_chunk(struct pass *pass)
{
    struct archive_reader *reader = pass->reader;
    struct snapshot_chunk chunk;
    buf_clear(&pass->stored);
    uint8_t *at = buf_extend(&pass->stored, SNAPSHOT_CHUNK_HEADER_SIZE);
    if (!reader->read(reader, pass->offset, SNAPSHOT_CHUNK_HEADER_SIZE, at) ||
        snapshot_chunk_decode(at, &chunk) != 0 || chunk.end) {
        return false;
    }
    const struct snapshot_place place = chunk_place(&reader->header, pass->offset);
    at = buf_extend(&pass->stored, chunk.stored_size);
    pass->offset += pass->stored.size;
    return reader->read(reader, place.offset + SNAPSHOT_CHUNK_HEADER_SIZE, chunk.stored_size, at) &&
           snapshot_chunk_check(pass->stored.data, chunk.stored_size, place) &&
           snapshot_chunk_decompress(slice_of(at, chunk.stored_size), chunk.raw_size, &pass->raw);
}

static int visit_entry(struct pass *pass, const struct entry *entry)
{
    if (pass->visitor == NULL) {
        const bool is_known = entry->kind != ENTRY_DECISION ||
                              decisions_add(pass->decisions, entry->index, entry->payload) == 0;
        return is_known ? 0 : KV_ERR_VERSION;
    }
    if (entry->index < pass->from) {
        return 0;
    }
    const bool is_void = pass->decisions->count > 0 && !MUTATION(ignore_later_void) &&
                         decisions_find_void(pass->decisions, entry->index, UINT64_MAX) != NULL;
    return pass->visitor->on_entry(pass->visitor, entry, is_void) ? 0 : KV_ERR_STOPPED;
}

static int visit_chunk(struct pass *pass)
{
    int err = 0;
    for (size_t at = 0, size = 0; err == 0 && at < pass->raw.size; at += size) {
        struct entry entry;
        if (entry_decode(slice_after(buf_slice(&pass->raw), at), &entry, &size) != 0 ||
            entry.index != pass->last.index + 1 || entry.index > pass->reader->header.last.index) {
            return KV_ERR_DAMAGED;
        }
        pass->last.index = entry.index;
        pass->last.checksum = get_u64(pass->raw.data + at);
        err = visit_entry(pass, &entry);
    }
    return err;
}

static int run_pass(struct pass *pass)
{
    const struct archive_header *header = &pass->reader->header;
    int err = 0;
    pass->offset = ARCHIVE_HEADER_SIZE;
    pass->last = header->after;
    while (err == 0 && pass->offset < header->size) {
        err = read_chunk(pass) ? visit_chunk(pass) : KV_ERR_DAMAGED;
    }
    const bool is_whole = pass->offset == header->size && pass->last.index == header->last.index &&
                          pass->last.checksum == header->last.checksum;
    return err == 0 && !is_whole ? KV_ERR_DAMAGED : err;
}

int archive_reader_visit(struct archive_reader *reader, uint64_t from,
                         struct history_visitor *visitor)
{
    const struct archive_header *header = &reader->header;
    struct decisions decisions = {0};
    struct pass pass = {.reader = reader, .decisions = &decisions, .from = from};
    int err = header->voided_index != 0 ? run_pass(&pass) : 0;
    if (err == 0) {
        pass.visitor = visitor;
        err = run_pass(&pass);
    }
    if (err == 0 && from <= header->last.index &&
        !visitor->on_mark(visitor, header->last.index, header->digest)) {
        err = KV_ERR_STOPPED;
    }
    buf_done(&pass.stored);
    buf_done(&pass.raw);
    decisions_done(&decisions);
    return err;
}
