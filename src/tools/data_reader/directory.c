/*
 * Lists a data directory, reads LOCK, IDENTITY and VOTE, and provides chunked file reads.
 *
 * Opens every file read-only. To detect a running server, it takes a shared lock and releases it
 * immediately, because a server cannot start while the lock is held.
 */
#include "tools/data_reader/inspection.h"

#include "base/amounts.h"
#include "base/escape.h"
#include "base/memory.h"
#include "cluster/quarantine/crash_record.h"
#include "io/io.h"
#include "log/read_retry.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- what was found ---- */

void inspection_find(struct inspection *inspection, enum verdict verdict, const char *file,
                     uint64_t offset, const char *format, ...)
{
    if (inspection->finding_count++ >= FINDINGS_MAX) {
        return;
    }
    struct finding *finding = &inspection->findings[inspection->finding_count - 1];
    *finding = (struct finding){
        .verdict = verdict,
        .has_offset = offset != UINT64_MAX,
        .offset = offset,
    };
    (void)snprintf(finding->file.text, sizeof finding->file.text, "%s", file);
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    (void)vsnprintf(finding->what, sizeof finding->what, format, arguments);
    va_end(arguments);
}

const struct finding *inspection_refusal(const struct inspection *inspection)
{
    for (size_t i = 0; i < inspection->finding_count && i < FINDINGS_MAX; i++) {
        if (inspection->findings[i].verdict == VERDICT_REFUSED) {
            return &inspection->findings[i];
        }
    }
    return NULL;
}

void inspection_note(struct inspection *inspection, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&inspection->notes, format, arguments);
    va_end(arguments);
    buf_put_u8(&inspection->notes, 0);
}

/* ---- files, in pieces ---- */

int pieces_open(struct pieces *pieces, const struct inspection *inspection, const char *name)
{
    pieces->file = -1;
    pieces->held = 0;
    pieces->error = 0;
    /* Without O_NONBLOCK, opening a named pipe would block. */
    int file = openat(inspection->folder, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat about;
    if (file < 0 || fstat(file, &about) != 0) {
        int error = errno;
        if (file >= 0) {
            (void)close(file);
        }
        return error;
    }
    if (!S_ISREG(about.st_mode)) {
        (void)close(file);
        return EINVAL;
    }
    if (pieces->bytes == NULL) {
        pieces->bytes = memory_new(1, BATCH_SIZE_MAX);
    }
    pieces->file = file;
    pieces->size = (uint64_t)about.st_size;
    return 0;
}

void pieces_close(struct pieces *pieces)
{
    if (pieces->file >= 0) {
        (void)close(pieces->file);
        pieces->file = -1;
    }
}

void pieces_done(struct pieces *pieces)
{
    pieces_close(pieces);
    free(pieces->bytes);
    pieces->bytes = NULL;
}

/* A part that the disk cannot read counts as damaged, as in a server: fills the rest of its page
 * with wrong bytes. */
static size_t fill_unreadable(struct pieces *pieces, int error, size_t wanted)
{
    uint64_t at = pieces->offset + pieces->held;
    size_t page = READ_PAGE_SIZE - (size_t)(at % READ_PAGE_SIZE);
    size_t size = least(least(wanted - pieces->held, page), minus(pieces->size, at));
    memset(pieces->bytes + pieces->held, READ_FILLER, size);
    if (pieces->unreadable == 0) {
        pieces->unreadable = error;
        pieces->unreadable_at = at;
    }
    return size;
}

const uint8_t *pieces_at(struct pieces *pieces, uint64_t offset, size_t size)
{
    CHECK(pieces->bytes != NULL && size <= BATCH_SIZE_MAX);
    if (offset >= pieces->offset && offset + size <= pieces->offset + pieces->held) {
        return pieces->bytes + (offset - pieces->offset);
    }
    size_t wanted = size < PIECE_SIZE ? PIECE_SIZE : size;
    pieces->offset = offset;
    pieces->held = 0;
    pieces->error = 0;
    while (pieces->held < wanted) {
        ssize_t got = pread(pieces->file, pieces->bytes + pieces->held, wanted - pieces->held,
                            (off_t)(offset + pieces->held));
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0 && read_error_is_damage(-errno)) {
            got = (ssize_t)fill_unreadable(pieces, errno, wanted);
        }
        if (got <= 0) {
            pieces->error = got < 0 ? errno : 0;
            break;
        }
        pieces->held += (size_t)got;
    }
    return pieces->held >= size ? pieces->bytes : NULL;
}

/* ---- names ---- */

static int list_names(struct inspection *inspection)
{
    struct dirent **entries = NULL;
    int count = scandirat(inspection->folder, ".", &entries, NULL, alphasort);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0) {
            buf_append(&inspection->dir.names, name, strlen(name) + 1);
        }
        free(entries[i]);
    }
    free(entries);
    return count < 0 ? errno : 0;
}

/* Returns the size of a file, or 0 if it is gone. Adds it to the bytes that will be read. */
static uint64_t count_bytes(struct inspection *inspection, const char *name)
{
    struct stat about;
    if (fstatat(inspection->folder, name, &about, 0) != 0) {
        return 0;
    }
    inspection->bytes_total += (uint64_t)about.st_size;
    return (uint64_t)about.st_size;
}

/* Lists the files that will be read. */
static void add_files(struct inspection *inspection)
{
    struct data_dir *dir = &inspection->dir;
    inspection->segment_count = dir->segment_count - dir->log_begin;
    inspection->segments = memory_new(inspection->segment_count, sizeof inspection->segments[0]);
    for (size_t i = 0; i < inspection->segment_count; i++) {
        inspection->segments[i].number = dir->segments[dir->log_begin + i];
        (void)count_bytes(inspection, segment_name(inspection->segments[i].number).text);
    }
    for (size_t i = 0; i < dir->snapshot_count; i++) {
        dir->snapshots[i].walk.size =
            count_bytes(inspection, snapshot_name(dir->snapshots[i].index).text);
    }
}

static void note_unknown(struct inspection *inspection, const char *name)
{
    struct buf shown = {0};
    escape_text(slice_of_string(name), &shown);
    inspection_note(inspection, "%.*s: not a kvapp file; the server ignores it", SLICE_ARGS(shown));
    buf_done(&shown);
}

/* Notes what the file is if it is not read. */
static void note_name(struct inspection *inspection, const char *name)
{
    const struct data_file file = data_file_of(name);
    switch (file.kind) {
    case DATA_FILE_LOCK:
    case DATA_FILE_IDENTITY:
    case DATA_FILE_VOTE:
    case DATA_FILE_CRASH_RECORD:
    case DATA_FILE_FACTS:
    case DATA_FILE_MACHINE:
    case DATA_FILE_GRAPH:
    case DATA_FILE_INDEX:
    case DATA_FILE_SNAPSHOT:
        break;
    case DATA_FILE_SEGMENT:
        if (file.number < inspection->dir.vote.first_segment) {
            inspection_note(inspection,
                            "%s: lies below the log's first segment; the next start removes it",
                            name);
        }
        break;
    case DATA_FILE_PARTIAL_SNAPSHOT:
        inspection_note(inspection, "%s: a partially received snapshot", name);
        break;
    case DATA_FILE_UNFINISHED:
        if (!inspection->server_running) {
            inspection_note(inspection,
                            "%s: an incomplete temporary file; the next start removes it", name);
        }
        break;
    case DATA_FILE_DAMAGED_SNAPSHOT:
    case DATA_FILE_QUARANTINE:
        inspection_note(inspection, "%s: damaged data that an earlier start set aside", name);
        break;
    case DATA_FILE_REPLACEMENT:
        inspection_note(
            inspection,
            "%s: left over from an interrupted restore or recovery; run that command again", name);
        break;
    case DATA_FILE_REPLACED:
        inspection_note(inspection, "%s: contains the data from before a recovery", name);
        break;
    case DATA_FILE_UNKNOWN:
        note_unknown(inspection, name);
        break;
    }
}

/* ---- LOCK ---- */

static void look_at_lock(struct inspection *inspection)
{
    int file = openat(inspection->folder, "LOCK", O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) {
        if (errno != ENOENT) {
            inspection_note(inspection, "LOCK: cannot be opened: %s; a server may be running",
                            strerror(errno));
        }
        return;
    }
    inspection->server_running = flock(file, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    (void)close(file);
}

/* ---- IDENTITY and VOTE ---- */

/* Returns the content of a small file. If it is larger than `size_max`, returns one byte more. */
static struct slice read_whole(struct pieces *pieces, size_t size_max)
{
    size_t size = pieces->size <= size_max ? (size_t)pieces->size : size_max + 1;
    const uint8_t *bytes = pieces_at(pieces, 0, size);
    return slice_of(bytes, bytes == NULL ? 0 : size);
}

/* Opens a small file, and adds a finding if that fails. */
static bool open_small(struct inspection *inspection, const char *name, struct pieces *pieces)
{
    int error = pieces_open(pieces, inspection, name);
    if (error != 0) {
        inspection_find(inspection, VERDICT_REFUSED, name, UINT64_MAX, "cannot be opened: %s",
                        strerror(error));
        return false;
    }
    inspection->bytes_total += pieces->size;
    inspection->bytes_read += pieces->size;
    return true;
}

static void read_identity(struct inspection *inspection)
{
    struct pieces pieces = {.file = -1};
    if (!open_small(inspection, "IDENTITY", &pieces)) {
        return;
    }
    int err = data_dir_take_identity(&inspection->dir, read_whole(&pieces, IDENTITY_SIZE_MAX));
    if (err != 0) {
        inspection_find(inspection, VERDICT_REFUSED, "IDENTITY", 0, "%s",
                        err == KV_ERR_VERSION
                            ? "has a format that this version does not support"
                            : "does not match its checksum, so the directory's node id is unknown");
    }
    pieces_done(&pieces);
}

/* Adds the findings for one slot and for the space behind it; in a wide file, for that space only
 * up to the former offset of the second slot. */
static void judge_slot(struct inspection *inspection, unsigned slot, struct slice file)
{
    uint64_t offset = vote_slot_offset(slot, file.size);
    int err = inspection->dir.votes.errs[slot];
    const char *what = err == KV_ERR_VERSION    ? "has a format that this version does not support"
                       : err == KV_ERR_MISMATCH ? "belongs to another server"
                                                : "does not match its checksum";
    bool refused = inspection->dir.votes.newest < 0;
    if (err != 0) {
        inspection_find(inspection, refused ? VERDICT_REFUSED : VERDICT_REPAIRED, "VOTE", offset,
                        "copy %u of the vote record %s", slot, what);
    }
    uint64_t space = offset + VOTE_MARKED_SIZE;
    size_t rest = minus(least(offset + VOTE_SLOT_SPACING, file.size), space);
    size_t wrong = slice_first_nonzero(slice_of(file.data + (rest > 0 ? space : 0), rest));
    if (wrong < rest) {
        inspection_find(inspection, VERDICT_UNUSED, "VOTE", space + wrong,
                        "nonzero byte in the padding");
    }
}

static void read_votes(struct inspection *inspection)
{
    struct pieces pieces = {.file = -1};
    if (!open_small(inspection, "VOTE", &pieces)) {
        return;
    }
    struct slice file = read_whole(&pieces, VOTE_FILE_SIZE_MAX);
    (void)data_dir_take_votes(&inspection->dir, file);
    if (inspection->dir.votes.file_size == 0) {
        inspection_find(inspection, VERDICT_REFUSED, "VOTE", UINT64_MAX,
                        "has %" PRIu64 " bytes instead of %d", pieces.size, VOTE_FILE_SIZE);
    }
    for (unsigned slot = 0; slot < 2 && inspection->dir.votes.file_size != 0; slot++) {
        judge_slot(inspection, slot, file);
    }
    pieces_done(&pieces);
}

void inspection_reread_vote(struct inspection *inspection)
{
    struct pieces pieces = {.file = -1};
    if (pieces_open(&pieces, inspection, "VOTE") == 0) {
        (void)data_dir_take_votes(&inspection->dir, read_whole(&pieces, VOTE_FILE_SIZE_MAX));
    }
    pieces_done(&pieces);
}

/* Reads one field, because the crash records of older versions are shorter. */
static bool read_crash_record(const struct inspection *inspection, off_t offset, size_t size,
                              void *ret_field)
{
    const int file =
        openat(inspection->folder, CRASH_RECORD_NAME, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) {
        return false;
    }
    const bool is_read = pread(file, ret_field, size, offset) == (ssize_t)size;
    (void)close(file);
    return is_read;
}

struct replay_mark inspection_read_mark(const struct inspection *inspection)
{
    const struct identity *identity = data_dir_owner(&inspection->dir);
    struct replay_mark mark;
    const bool is_valid =
        identity != NULL &&
        read_crash_record(inspection, offsetof(struct crash_record, mark), sizeof mark, &mark) &&
        replay_mark_is_valid(&mark, identity->cluster_id, identity->incarnation);
    return is_valid ? mark : (struct replay_mark){0};
}

struct dispute_mark inspection_read_dispute(const struct inspection *inspection)
{
    const struct identity *identity = data_dir_owner(&inspection->dir);
    struct dispute_mark mark;
    const bool is_valid =
        identity != NULL &&
        read_crash_record(inspection, offsetof(struct crash_record, dispute), sizeof mark, &mark) &&
        dispute_mark_is_valid(&mark, identity->cluster_id, identity->incarnation);
    return is_valid ? mark : (struct dispute_mark){0};
}

/* ---- the whole ---- */

static void look_for_missing(struct inspection *inspection)
{
    const struct data_dir *dir = &inspection->dir;
    const bool has_state = data_dir_has_state(dir);
    if (!dir->has_identity) {
        inspection_find(inspection, VERDICT_REFUSED, "IDENTITY", UINT64_MAX,
                        "is missing, although the directory contains %s",
                        has_state ? "a log" : "votes");
    }
    if (!dir->has_vote && has_state) {
        inspection_find(inspection, VERDICT_REFUSED, "VOTE", UINT64_MAX,
                        "is missing, although the directory contains a log");
    } else if (data_dir_lacks_log(dir)) {
        inspection_find(inspection, VERDICT_REFUSED, "log-*", UINT64_MAX,
                        "the log is missing, although VOTE records batch %" PRIu64,
                        dir->vote.synced_sequence);
    } else if (dir->segment_count == 0 && dir->vote.lost_until == 0) {
        inspection_note(inspection, "the first start did not finish; the next start completes it");
    }
}

/* Reports a lost log and an outdated directory, see src/log/vote.h. */
static void look_for_loss(struct inspection *inspection)
{
    const struct vote *vote = &inspection->dir.vote;
    if (vote->quarantine != 0) {
        inspection_note(inspection,
                        "damaged-%04" PRIu64 ": the log and snapshots are being moved here because "
                        "of damage; the next start completes the move",
                        vote->quarantine);
    }
    if (vote->outdated) {
        inspection_find(inspection, VERDICT_OUTDATED, "VOTE", UINT64_MAX,
                        "a leader has detected that this directory is an outdated copy");
    }
    if (vote->lost_until != 0) {
        inspection_note(inspection,
                        "the log was lost in term %" PRIu64
                        "; this server does not vote until the leader has repaired it",
                        vote->lost_term);
    }
}

int inspection_open(struct inspection *inspection, const char *path, char *error, size_t error_size)
{
    *inspection = (struct inspection){.path = path};
    inspection->folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int failed = inspection->folder < 0 ? errno : list_names(inspection);
    if (failed != 0) {
        char owner[512];
        io_explain_refusal(-failed, path, path, owner, sizeof owner);
        (void)snprintf(error, error_size, "%s: cannot read the directory: %s%s", path,
                       strerror(failed),
                       owner[0] == '\0' ? "; specify a server's --data-dir" : owner);
        inspection_done(inspection);
        return KV_ERR_INVALID;
    }
    struct data_dir *dir = &inspection->dir;
    data_dir_take_names(dir);
    if (!dir->has_identity && !dir->has_vote && !data_dir_has_state(dir)) {
        (void)snprintf(error, error_size,
                       "%s: not a kvapp data directory (no IDENTITY, VOTE or log-* file); specify "
                       "a server's --data-dir",
                       path);
        inspection_done(inspection);
        return KV_ERR_INVALID;
    }
    inspection->findings = memory_new(FINDINGS_MAX, sizeof inspection->findings[0]);
    look_at_lock(inspection);
    if (dir->has_identity) {
        read_identity(inspection);
    }
    if (dir->has_vote) {
        read_votes(inspection);
    }
    inspection->mark = inspection_read_mark(inspection);
    look_for_missing(inspection);
    look_for_loss(inspection);
    add_files(inspection);
    const char *name;
    for (size_t at = 0; (name = data_dir_next(&inspection->dir.names, &at)) != NULL;) {
        note_name(inspection, name);
    }
    return 0;
}

bool inspection_is_possible(const char *path)
{
    struct inspection inspection;
    if (inspection_open(&inspection, path, NULL, 0) != 0) {
        return false;
    }
    inspection_done(&inspection);
    return true;
}

static void print_progress(const struct inspection *inspection)
{
    (void)fprintf(stderr, "\r%" PRIu64 " of %" PRIu64 " MiB ", inspection->bytes_read >> 20,
                  inspection->bytes_total >> 20);
    (void)fflush(stderr);
}

void inspection_read_with_progress(struct inspection *inspection)
{
    enum { PROGRESS_SIZE_MIN = 64 * 1024 * 1024 };
    const bool shows = isatty(STDERR_FILENO) && inspection->bytes_total >= PROGRESS_SIZE_MIN;
    inspection->progress = shows ? print_progress : NULL;
    inspection_read(inspection);
    if (shows) {
        (void)fprintf(stderr, "\r\033[K");
    }
}

void inspection_done(struct inspection *inspection)
{
    if (inspection->folder >= 0) {
        (void)close(inspection->folder);
    }
    data_dir_done(&inspection->dir);
    buf_done(&inspection->notes);
    free(inspection->segments);
    free(inspection->replacements);
    log_terms_done(&inspection->terms);
    decisions_done(&inspection->decisions);
    free(inspection->snapshot_times_ms);
    free(inspection->findings);
}
