/*
 * One object of a log archive: consecutive log entries, compressed, that end at a mark. The bytes
 * are specified in docs/reference/archive-format.md.
 *
 *     header ─ chunk 0 ─ chunk 1 ─ ...
 *
 * A mark has no VOID pending, so a VOID is always in the same object as the entries that it
 * cancels. Each object records the checksum of the entry before it, which links it to its chain.
 */
#ifndef TOOLS_HISTORY_ARCHIVE_OBJECT_H
#define TOOLS_HISTORY_ARCHIVE_OBJECT_H

#include "tools/history/history.h"
#include "wire/native_frames/log.h"

enum { ARCHIVE_HEADER_SIZE = 512 };

/* A log entry, and the cluster time after it. */
struct archive_point {
    uint64_t index;
    uint64_t time_ms;
    uint64_t checksum; /* of the entry; 0: unknown, before the first object of a chain */
};

struct archive_header {
    uint64_t chain;
    uint64_t began_ms; /* when the chain began */
    uint64_t cluster_id;
    uint64_t size;              /* of the whole object */
    uint64_t voided_index;      /* the lowest entry that a VOID in the object cancels; 0: none */
    struct archive_point after; /* precedes the first entry */
    /* The remaining fields describe the mark. */
    struct archive_point last;
    uint64_t term;
    uint64_t digest;
    uint64_t complete_ms; /* The state has all writes that were acknowledged before this time. */
    struct archive_member {
        uint64_t id;
        uint64_t incarnation;
    } members[MEMBERS_MAX];
    uint64_t clock_ms; /* the archiver's own time at `complete_ms`; 0: unknown, as in format 1 */
};

/* Appends ARCHIVE_HEADER_SIZE bytes. The object must have at least one entry. */
void archive_header_encode(const struct archive_header *header, struct buf *out);
/* Decodes the beginning of an object. Returns 0, KV_ERR_DAMAGED or KV_ERR_VERSION. */
int archive_header_decode(struct slice bytes, struct archive_header *ret_header);

/* ---- chains: the header of a chain's newest object is its tail ---- */

/* Makes the tail of a new chain, which has no object yet. The caller sets `chain`. */
void archive_header_begin(struct archive_header *tail, const struct log_mark *mark);

/* Fills in the mark at which the object ends. */
void archive_header_set_mark(struct archive_header *header, const struct log_mark *mark);

/* Records the archiver's clock, given its readings before requesting the mark and after receiving
 * it. Does nothing below the feature level that allows format 2. */
void archive_header_set_clock(struct archive_header *header, const struct log_mark *mark,
                              uint64_t before_ms, uint64_t after_ms);

/* Returns how far cluster time was ahead of the archiver's clock; 0 if that is unknown. */
int64_t archive_header_lead_ms(const struct archive_header *header);

/* Whether a VOID in the object cancels an entry that the state at `index` has executed. */
bool archive_header_voids(const struct archive_header *header, uint64_t index);

/* Returns where the fetch of the next object begins. */
struct log_cursor archive_header_cursor(const struct archive_header *tail);

/* Returns the chain's range, without `first`. */
struct history_range archive_header_range(const struct archive_header *tail);

/* Returns the note for the cluster. `start` is the chain's oldest base; index 0: there is none. */
struct archive_note archive_header_note(const struct archive_header *tail,
                                        struct history_point start, uint64_t every_ms);

/* ---- writing ---- */

/* Produces the chunks. The caller stores `out` and may clear it at any time. Finally it fills in
 * the mark, and stores the header in front of the chunks. */
struct archive_writer {
    struct archive_header header; /* `size`, `voided_index` and `last` follow the entries */
    struct buf out;

    struct ZSTD_CCtx_s *compressor;
    uint64_t chunk_count;
};

/* Uses `chain`, `began_ms`, `cluster_id` and `last` of the previous header. */
void archive_writer_init(struct archive_writer *writer, const struct archive_header *previous);
void archive_writer_done(struct archive_writer *writer);

/* Adds whole, verified entries that follow header.last. If header.voided_index is then not after
 * header.after, the VOID has changed history that is already archived, and the chain must end. */
void archive_writer_add(struct archive_writer *writer, struct slice entries);

/* ---- reading ---- */

struct archive_reader {
    /* Reads exactly `size` bytes of the object, or returns false. */
    bool (*read)(struct archive_reader *reader, uint64_t offset, size_t size, uint8_t *at);
    struct archive_header header; /* set by the caller */
};

/* Visits the entries from `from` on and then the mark, in constant memory. Returns 0,
 * KV_ERR_STOPPED (by the visitor), KV_ERR_DAMAGED or KV_ERR_VERSION. */
int archive_reader_visit(struct archive_reader *reader, uint64_t from,
                         struct history_visitor *visitor);

#endif
