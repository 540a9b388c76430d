/*
 * Reads the log for an inspection, by the rules of src/log/log_walk.h, so the verdicts match
 * what a server would do at startup. A server stops at the first damage, whereas the inspection
 * continues with the next intact batch.
 *
 * A running server appends to the log during the inspection: a batch that seemed to be missing may
 * have been written a moment later, followed by the next batch. Each gap is therefore read again
 * before it is reported as damage. Likewise, VOTE is read again before reporting that a batch
 * refers to a later VOTE record. The second read is reliable, because a batch is written only after
 * the previous batch has been synced.
 */
#include "tools/data_reader/inspection.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "log/log_walk.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

struct log_inspection {
    struct inspection *inspection;
    struct log_walk log;
    struct pieces pieces;
    struct log_terms terms;
    size_t segment;     /* position in inspection->segments of the segment being read */
    size_t gap_segment; /* position in the same table of the segment with the gap */
    uint64_t gap_wrong; /* offset of the first wrong byte in the batch at the gap; 0: not known */
    bool vote_told;
    /* The gap that was read a second time. */
    uint64_t retried_segment;
    uint64_t retried_offset;
};

static struct log_segment *current_segment(const struct log_inspection *walk)
{
    return &walk->inspection->segments[walk->segment];
}

/* Adds a finding in the segment being read. */
__attribute__((format(printf, 4, 5))) static void find(const struct log_inspection *walk,
                                                       enum verdict verdict, uint64_t offset,
                                                       const char *format, ...)
{
    char what[FINDING_SIZE];
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    (void)vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    inspection_find(walk->inspection, verdict, segment_name(current_segment(walk)->number).text,
                    offset, "%s", what);
}

/* Continues behind damage, with the next undamaged batch, whatever its sequence. */
static void resync(struct log_inspection *walk)
{
    walk->log.gap.open = false;
    walk->log.resyncs = true;
}

/* Returns bytes of the segment at the position. Adds a finding if they cannot be read. */
static const uint8_t *segment_bytes(struct log_walk *log, uint64_t size)
{
    struct log_inspection *walk = CONTAINER_OF(log, struct log_inspection, log);
    struct inspection *inspection = walk->inspection;
    struct pieces *pieces = &walk->pieces;
    uint64_t held = pieces->offset;
    const uint8_t *bytes = pieces_at(pieces, log->position, (size_t)size);
    if (bytes == NULL) {
        find(walk, VERDICT_REFUSED, log->position, "cannot be read: %s",
             pieces->error != 0 ? strerror(pieces->error) : "unexpected end of file");
        resync(walk);
        return NULL;
    }
    if (pieces->unreadable != 0) {
        inspection_note(inspection, "%s: cannot be read at offset %" PRIu64 ": %s",
                        segment_name(current_segment(walk)->number).text, pieces->unreadable_at,
                        strerror(pieces->unreadable));
        pieces->unreadable = 0;
    }
    if (pieces->offset != held && inspection->progress != NULL) {
        struct inspection shown = *inspection;
        shown.bytes_read += log->position;
        inspection->progress(&shown);
    }
    return bytes;
}

/* ---- batches ---- */

static void note_replacement(struct inspection *inspection, const struct batch *batch)
{
    uint64_t first = batch->reset ? 0 : batch->first_index;
    struct replacement *at = inspection->replacements;
    size_t count = inspection->replacement_count;
    /* This batch makes earlier replacements with a higher first index superfluous. */
    while (count > 0 && at[count - 1].first_index >= first) {
        count--;
    }
    at = memory_grow(at, (count + 1) * sizeof at[0]);
    at[count] = (struct replacement){
        .sequence = batch->sequence,
        .first_index = first,
    };
    inspection->replacements = at;
    inspection->replacement_count = count + 1;
}

/* Removes the entries that the current batch replaces from the terms. Behind damage, the batch need
 * not follow the entries before it. */
static void place_batch(struct log_inspection *walk)
{
    struct inspection *inspection = walk->inspection;
    struct log_terms *terms = &walk->terms;
    const struct batch *batch = &walk->log.batch;
    bool is_first = !walk->log.has_first;
    if (batch->reset || batch->first_index <= terms->last) {
        note_replacement(inspection, batch);
    }
    decisions_truncate(&inspection->decisions, batch->reset ? 0 : batch->first_index);
    enum log_order order = log_walk_place_batch(&walk->log, terms);
    if (order == LOG_DISAGREES) {
        if (!walk->log.resyncs) {
            find(walk, VERDICT_REFUSED, walk->log.position,
                 "batch %" PRIu64 " (first entry %" PRIu64 ", previous term %" PRIu64
                 ") does not follow entry %" PRIu64,
                 batch->sequence, batch->first_index, batch->previous_term, terms->last);
        }
        log_terms_reset(terms, (struct log_position){batch->first_index - 1, batch->previous_term});
        walk->log.has_first = true;
    }
    if (is_first || order == LOG_BEGINS) {
        inspection->first_index = batch->first_index;
    }
}

/* Adds the terms of the batch's entries. Adds a finding if a term is lower than the one before. */
static void add_entries(struct log_inspection *walk)
{
    struct log_terms *terms = &walk->terms;
    const struct batch *batch = &walk->log.batch;
    const uint8_t *at = walk->log.entries.data;
    for (uint32_t i = 0; i < batch->count; i++) {
        uint64_t index = batch->first_index + i;
        uint64_t term = get_u64(at + ENTRY_TERM_OFFSET);
        if (!log_terms_append(terms, term, 1)) {
            find(walk, VERDICT_REFUSED, walk->log.position,
                 "entry %" PRIu64 " has term %" PRIu64
                 ", which is lower than the previous entry's term %" PRIu64,
                 index, term, log_terms_at(terms, index - 1));
            log_terms_reset(terms, (struct log_position){.index = index - 1});
            (void)log_terms_append(terms, term, 1);
        }
        const struct slice payload =
            slice_of(at + ENTRY_HEADER_SIZE, get_u32(at + ENTRY_SIZE_OFFSET));
        if (at[ENTRY_KIND_OFFSET] == ENTRY_DECISION &&
            decisions_add(&walk->inspection->decisions, index, payload) != 0) {
            walk->inspection->has_unknown_decision = true;
        }
        at = slice_end(payload);
    }
    walk->inspection->last_index = terms->last;
}

static void check_vote(struct log_inspection *walk)
{
    struct inspection *inspection = walk->inspection;
    const struct batch *batch = &walk->log.batch;
    if (inspection->dir.votes.newest < 0 || walk->vote_told) {
        return;
    }
    if (batch->vote_sequence > inspection->dir.vote.sequence && inspection->server_running) {
        inspection_reread_vote(inspection);
    }
    if (batch->vote_sequence > inspection->dir.vote.sequence) {
        inspection_find(inspection, VERDICT_REFUSED, "VOTE", UINT64_MAX,
                        "contains record %" PRIu64 ", but %s at offset %" PRIu64
                        " refers to record %" PRIu64 "; a vote of this server may have been lost",
                        inspection->dir.vote.sequence,
                        segment_name(current_segment(walk)->number).text, walk->log.position,
                        batch->vote_sequence);
        walk->vote_told = true;
    }
}

static void count_batch(struct log_inspection *walk)
{
    const struct batch *batch = &walk->log.batch;
    struct log_segment *segment = current_segment(walk);
    walk->inspection->batches++;
    segment->batches++;
    segment->entries += batch->count;
    if (batch->count > 0) {
        uint64_t last = batch->first_index + batch->count - 1;
        segment->first_index =
            segment->first_index == 0 ? batch->first_index : segment->first_index;
        segment->last_index = segment->last_index < last ? last : segment->last_index;
    }
}

/* Adds the current batch to the inspection, and steps over it. */
static void take_batch(struct log_inspection *walk)
{
    const struct slice entries = walk->log.entries;
    check_vote(walk);
    place_batch(walk);
    add_entries(walk);
    count_batch(walk);
    size_t used = BATCH_HEADER_SIZE + entries.size;
    size_t padding = (size_t)batch_disk_size(&walk->log.batch) - used;
    size_t wrong = slice_first_nonzero(slice_of(slice_end(entries), padding));
    if (wrong < padding) {
        find(walk, VERDICT_UNUSED, walk->log.position + used + wrong,
             "nonzero byte in the padding between two batches");
    }
    log_walk_skip_batch(&walk->log);
    current_segment(walk)->end = walk->log.position;
}

/* ---- gaps ---- */

/* Returns the offset of the first wrong byte in a batch whose header is undamaged. */
static uint64_t first_wrong(const struct log_walk *log)
{
    struct slice left = log->entries;
    struct entry entry;
    size_t size;
    uint64_t index = log->batch.first_index;
    while (left.size > 0 && entry_decode(left, &entry, &size) == 0 && entry.index == index) {
        left = slice_after(left, size);
        index++;
    }
    /* All entries may be undamaged, but belong to another write than the header. */
    size_t done = left.size > 0 ? log->entries.size - left.size : 0;
    return log->position + BATCH_HEADER_SIZE + done;
}

/* Reports that the batch at which the log ends is damaged, and not a torn tail. `proof` says how it
 * is known that the batch was stored. */
static void call_damaged(struct log_inspection *walk, const char *proof)
{
    const struct log_gap *gap = &walk->log.gap;
    inspection_find(walk->inspection, VERDICT_REFUSED, segment_name(gap->segment.number).text,
                    walk->gap_wrong != 0 ? walk->gap_wrong : gap->offset,
                    "batch %" PRIu64 "%s, after entry %" PRIu64
                    ", does not match its checksum; this is not a torn write, because %s",
                    walk->log.expected, gap->has_header ? " (valid header)" : "",
                    walk->inspection->last_index, proof);
    walk->inspection->segments[walk->gap_segment].remains = 0;
    if (walk->gap_segment == walk->segment) {
        walk->log.stray_begin = 0;
    }
    resync(walk);
}

/* Whether a gap must be read once more, because a server is running. */
static bool must_retry(struct log_inspection *walk)
{
    const struct log_gap *gap = &walk->log.gap;
    if (!walk->inspection->server_running ||
        (walk->retried_segment == gap->segment.number && walk->retried_offset == gap->offset)) {
        return false;
    }
    walk->retried_segment = gap->segment.number;
    walk->retried_offset = gap->offset;
    return true;
}

static void give_proof(struct log_inspection *walk)
{
    char proof[128];
    (void)snprintf(proof, sizeof proof, "batch %" PRIu64 " follows in %s at offset %" PRIu64,
                   walk->log.batch.sequence, segment_name(current_segment(walk)->number).text,
                   walk->log.position);
    call_damaged(walk, proof);
}

/* Handles a log that continues in the segment behind the gap. */
static void close_gap(struct log_inspection *walk)
{
    if (walk->log.gap.segment.sector_size < walk->log.segment.sector_size) {
        /* The server continued in this segment, and left a torn tail in the previous one as it was.
         */
        walk->inspection->segments[walk->gap_segment].remains = 0;
    }
}

/* ---- segments ---- */

/* Whether a running server has made another segment from the file since the file was opened. */
static bool was_recycled(const struct inspection *inspection, const struct log_segment *segment)
{
    return inspection->server_running &&
           faccessat(inspection->folder, segment_name(segment->number).text, F_OK, 0) != 0;
}

/* Checks the header. Returns false if nothing behind it can be read. */
static bool read_header(struct log_inspection *walk)
{
    const struct inspection *inspection = walk->inspection;
    struct log_segment *segment = current_segment(walk);
    walk->log.position = 0;
    const uint8_t *at = segment_bytes(&walk->log, SECTOR_SIZE);
    if (at == NULL) {
        return false;
    }
    int err = data_dir_judge_segment(&inspection->dir, segment->number, at, &segment->header);
    if (err == KV_ERR_MISMATCH) {
        find(walk, VERDICT_REFUSED, 0, "belongs to another server");
    }
    segment->readable =
        err != KV_ERR_VERSION && err != KV_ERR_DAMAGED && segment->header.number == segment->number;
    if (!segment->readable && was_recycled(inspection, segment)) {
        return false;
    }
    if (!segment->readable) {
        find(walk, VERDICT_REFUSED, 0, "%s, so the segment cannot be read",
             err == KV_ERR_VERSION   ? "this version does not support the format"
             : err == KV_ERR_DAMAGED ? "the header does not match its checksum"
                                     : "the header has another segment's number");
        return false;
    }
    at = segment_bytes(&walk->log, segment->header.sector_size);
    if (at == NULL) {
        return false;
    }
    /* The header of a recycled file replaces only SECTOR_SIZE bytes. Old batches may follow. */
    const size_t written =
        segment->header.recycled ? (size_t)SECTOR_SIZE : segment->header.sector_size;
    const size_t rest = written - SEGMENT_HEADER_SIZE;
    size_t wrong = slice_first_nonzero(slice_of(at + SEGMENT_HEADER_SIZE, rest));
    if (wrong < rest) {
        find(walk, VERDICT_UNUSED, SEGMENT_HEADER_SIZE + wrong,
             "nonzero byte in the padding after the segment header");
    }
    return true;
}

static void check_size(struct log_inspection *walk)
{
    const struct log_segment *segment = current_segment(walk);
    uint64_t size = segment->header.size;
    if (segment->file_size < size) {
        find(walk, VERDICT_REFUSED, segment->file_size,
             "the file is truncated; expected %" PRIu64 " bytes", size);
    } else if (segment->file_size > size) {
        find(walk, VERDICT_UNUSED, size, "the file should end here, but has %" PRIu64 " bytes",
             segment->file_size);
    }
}

/* Opens the file of the segment and checks its header. Returns false if its batches cannot be
 * read. */
static bool open_segment(struct log_inspection *walk)
{
    struct log_segment *segment = current_segment(walk);
    pieces_close(&walk->pieces);
    int error = pieces_open(&walk->pieces, walk->inspection, segment_name(segment->number).text);
    if (error != 0) {
        /* A running server may have removed the segment meanwhile. */
        if (error != ENOENT || !walk->inspection->server_running) {
            find(walk, VERDICT_REFUSED, UINT64_MAX, "cannot be opened: %s", strerror(error));
        }
        return false;
    }
    segment->file_size = walk->pieces.size;
    return read_header(walk);
}

/* Reads batches until the segment ends. Returns true if the current gap must be read once more. */
static bool read_batches(struct log_inspection *walk)
{
    struct log_walk *log = &walk->log;
    for (;;) {
        switch (log_walk_next(log)) {
        case LOG_NO_BYTES:
            return false;
        case LOG_BATCH:
            take_batch(walk);
            break;
        case LOG_GAP:
            walk->gap_segment = walk->segment;
            walk->gap_wrong = log->gap.has_header ? first_wrong(log) : 0;
            break;
        case LOG_GAP_CLOSED:
            close_gap(walk);
            break;
        case LOG_LATER_BATCH:
            if (must_retry(walk)) {
                return true;
            }
            give_proof(walk);
            break;
        case LOG_UNKNOWN_VERSION:
            find(walk, VERDICT_REFUSED, log->position,
                 "a batch has a format that this version does not support");
            log->position += log->segment.sector_size;
            resync(walk);
            break;
        case LOG_SEGMENT_END:
            walk->inspection->bytes_read += current_segment(walk)->file_size;
            return false;
        }
    }
}

/* Reads one segment: from the beginning, or from a gap at `offset` on. Returns the same as
 * read_batches. */
static bool read_segment(struct log_inspection *walk, uint64_t offset)
{
    struct log_segment *segment = current_segment(walk);
    size_t found = walk->inspection->finding_count;
    if (!open_segment(walk)) {
        resync(walk);
        return false;
    }
    log_walk_enter(&walk->log, &segment->header, segment->file_size);
    if (offset == 0) {
        check_size(walk);
        segment->end = walk->log.position;
    } else {
        /* The findings in the header were added the first time. */
        walk->inspection->finding_count = found;
        walk->log.position = offset;
    }
    bool retry = read_batches(walk);
    segment->remains = walk->log.stray_begin;
    return retry;
}

/* ---- the end ---- */

/* Decides how the log ends at the last gap: cleanly, with a torn tail, or with damage. */
static void judge_end(struct log_inspection *walk)
{
    struct inspection *inspection = walk->inspection;
    const struct log_gap *gap = &walk->log.gap;
    if (!gap->open) {
        return;
    }
    if (log_walk_lacks_synced(&walk->log, inspection->dir.vote.synced_sequence)) {
        walk->log.expected =
            walk->log.expected == 0 ? inspection->dir.vote.synced_sequence : walk->log.expected;
        call_damaged(walk, "VOTE records that it was synced");
        return;
    }
    for (walk->segment = walk->gap_segment; walk->segment < inspection->segment_count;
         walk->segment++) {
        uint64_t remains = current_segment(walk)->remains;
        bool is_tail = walk->segment == walk->gap_segment;
        if (is_tail && (gap->has_header || remains != 0)) {
            find(walk, VERDICT_TORN, walk->gap_wrong != 0 ? walk->gap_wrong : remains,
                 "torn tail after entry %" PRIu64 ": batch %" PRIu64 " at offset %" PRIu64
                 " was only partly written",
                 inspection->last_index, walk->log.expected, gap->offset);
        } else if (remains != 0) {
            find(walk, VERDICT_TORN, remains,
                 "torn tail after entry %" PRIu64 ": remains of an incomplete write",
                 inspection->last_index);
        }
        current_segment(walk)->remains = 0;
    }
}

/* Adds findings for bytes in the unused ends of segments behind which the log continues. */
static void judge_remains(struct log_inspection *walk)
{
    for (walk->segment = 0; walk->segment < walk->inspection->segment_count; walk->segment++) {
        if (current_segment(walk)->remains != 0) {
            find(walk, VERDICT_UNUSED, current_segment(walk)->remains,
                 "nonzero byte after the segment's last batch");
        }
    }
}

static void find_missing(struct log_inspection *walk, uint64_t number)
{
    inspection_find(walk->inspection, VERDICT_REFUSED, segment_name(number).text, UINT64_MAX,
                    "is missing from the log");
    resync(walk);
}

/* Removes the findings of torn tails, because a running server was just writing there. */
static void drop_torn(struct inspection *inspection)
{
    size_t kept = 0;
    size_t count = least(inspection->finding_count, FINDINGS_MAX);
    for (size_t i = 0; i < count; i++) {
        if (inspection->findings[i].verdict != VERDICT_TORN) {
            inspection->findings[kept++] = inspection->findings[i];
        }
    }
    inspection->finding_count -= count - kept;
}

void inspection_read(struct inspection *inspection)
{
    struct data_dir *dir = &inspection->dir;
    if (dir->votes.newest < 0) {
        /* VOTE does not say where the log begins, so start with its first file. */
        dir->vote.first_segment = dir->segment_count > 0 ? dir->segments[0] : 1;
    }
    struct log_inspection walk = {.inspection = inspection, .pieces = {.file = -1}};
    log_walk_init(&walk.log, dir->vote.first_segment, segment_bytes);
    inspection_read_snapshots(inspection);
    uint64_t offset = 0;
    for (size_t at = 0; at < inspection->segment_count;) {
        uint64_t missing = data_dir_missing_before(dir, dir->log_begin + at);
        if (missing != 0 && offset == 0) {
            find_missing(&walk, missing);
        }
        walk.segment = at;
        if (read_segment(&walk, offset)) {
            at = walk.gap_segment;
            offset = walk.log.gap.offset;
            walk.log.gap.open = false;
            continue;
        }
        offset = 0;
        at++;
    }
    judge_end(&walk);
    judge_remains(&walk);
    inspection->last_term = log_terms_at(&walk.terms, walk.terms.last);
    inspection_judge_snapshots(inspection, &walk.terms);
    if (inspection->server_running) {
        drop_torn(inspection);
    }
    pieces_done(&walk.pieces);
    inspection->terms = walk.terms;
}
