/*
 * The restorable ranges come from the catalog. Every file that a replay reads is verified, and
 * damage updates the ranges immediately. A rewind therefore reads only the files that it needs, but
 * can still fall back to an older backup if one of those files is damaged.
 */
#include "tools/history/archive_history.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"
#include "tools/archive/catalog.h"
#include "tools/common/terminal.h"
#include "tools/history/history_place.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    SMALL_BYTES = 256 * 1024 * 1024,
    /* What it costs to open a file, in bytes that could be read in that time. */
    FILE_COST = 16 * 1024,
    REQUEST_COST = 256 * 1024,
};

struct archive_history {
    struct history history;
    struct backup_place place;
    struct catalog catalog;
    struct buf warned; /* the problems that were printed */
    /* How far cluster time was ahead of the archiver's clock, in the last two objects that were
     * read. A clock may have been set between them. */
    int64_t leads_ms[2];
};

static struct archive_history *archive_of(struct history *history)
{
    return CONTAINER_OF(history, struct archive_history, history);
}

static bool fail_with_place(struct archive_history *archive)
{
    return history_fail(&archive->history, "%s", archive->place.error);
}

static void warn_about_problems(struct archive_history *archive)
{
    struct buf *warned = &archive->warned;
    for (struct reader rest = reader_of(buf_slice(&archive->catalog.problems)); rest.left > 0;) {
        const uint8_t *start = slice_end(buf_slice(&archive->catalog.problems)) - rest.left;
        const uint8_t *end = memchr(start, '\n', rest.left);
        const struct slice line = reader_bytes(&rest, (size_t)(end - start) + 1);
        if (warned->size == 0 || memmem(warned->data, warned->size, line.data, line.size) == NULL) {
            (void)fflush(stdout);
            (void)fprintf(stderr, "kvapp: warning: %.*s", SLICE_ARGS(line));
            buf_append_slice(warned, line);
        }
    }
}

/* Gives the history the catalog's ranges. */
static void publish(struct archive_history *archive)
{
    struct history *history = &archive->history;
    const struct catalog *catalog = &archive->catalog;
    history->ranges = catalog->ranges;
    history->range_count = catalog->range_count;
    history->bases = catalog->bases;
    history->base_count = catalog->base_count;
    if (!catalog->wants_all_backups) {
        warn_about_problems(archive);
    }
}

static void show_downloads(struct archive_history *archive, bool is_shown)
{
    struct s3 *s3 = &archive->place.s3;
    if (s3->progress != NULL) {
        backup_progress_end();
    }
    s3->progress = is_shown && isatty(STDERR_FILENO) == 1 ? backup_progress_show : NULL;
}

/* ---- downloads ---- */

/* Opens log objects in order. For a bucket, background threads prefetch the next objects. */

/* Receives an object whose header is recorded in the catalog. `input` is NULL if the object is
 * missing or that header is damaged. Returns false to end the downloads. */
typedef bool (*download_fn)(void *context, struct catalog_object *object,
                            struct object_input *input);

enum { DOWNLOADS_MAX = 4 };

struct download {
    struct backup_place place; /* A client of S3 serves one request at a time. */
    bool has_place;
    bool has_thread;
    pthread_t thread;
    struct log_object object;
    enum object_result result;
    struct object_input input;
};

static void *run_download(void *context)
{
    struct download *download = context;
    download->result = object_input_open(&download->input, &download->place, download->object);
    return NULL;
}

static void start_download(struct download *download, const char *word, struct log_object object)
{
    download->object = object;
    download->result = OBJECT_FAILED;
    download->has_place = download->has_place || backup_place_init(&download->place, word);
    if (download->has_place && download->place.is_bucket) {
        /* The signals that guard the replay must reach the thread that applies entries. */
        sigset_t all;
        sigset_t before;
        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        download->has_thread = pthread_create(&download->thread, NULL, run_download, download) == 0;
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    }
    if (download->has_place && !download->has_thread) {
        (void)run_download(download);
    }
}

static void await_download(struct download *download)
{
    if (download->has_thread) {
        (void)pthread_join(download->thread, NULL);
        download->has_thread = false;
    }
}

/* Calls `each` for `count` objects. Returns false with place->error if the place cannot be
 * accessed. */
static bool downloads_run(struct backup_place *place, struct catalog_object *objects, size_t count,
                          download_fn each, void *context)
{
    struct download *downloads = memory_new(DOWNLOADS_MAX, sizeof *downloads);
    bool has_failed = false;
    bool continues = true;
    for (size_t at = 0, started = 0; at < (continues ? count : started); at++) {
        for (; continues && started < least(count, at + DOWNLOADS_MAX); started++) {
            start_download(&downloads[started % DOWNLOADS_MAX], place->name, objects[started].id);
        }
        struct download *download = &downloads[at % DOWNLOADS_MAX];
        await_download(download);
        const bool is_open = download->result == OBJECT_DONE;
        if (continues && download->result == OBJECT_FAILED) {
            memcpy(place->error, download->place.error, sizeof place->error);
            has_failed = true;
            continues = false;
        } else if (continues) {
            check_opened(&objects[at], &download->place, download->result, &download->input);
            continues = each(context, &objects[at], is_open ? &download->input : NULL);
        }
        if (is_open) {
            object_input_close(&download->input);
        }
    }
    for (size_t i = 0; i < DOWNLOADS_MAX; i++) {
        if (downloads[i].has_place) {
            backup_place_done(&downloads[i].place);
        }
    }
    free(downloads);
    return !has_failed;
}

/* ---- reading entries ---- */

struct reading {
    struct archive_history *archive;
    const struct archive_chain *chain;
    struct history_visitor *visitor;
    uint64_t from;
    uint64_t next;
    bool is_ended; /* by the visitor */
};

static bool read_object(void *context, struct catalog_object *object, struct object_input *input)
{
    struct reading *reading = context;
    struct archive_history *archive = reading->archive;
    if (input == NULL || object->id.first > reading->next ||
        (object->id.first > reading->from &&
         ranges_is_foreign(reading->chain, (size_t)(object - reading->chain->objects)))) {
        return false;
    }
    archive->leads_ms[0] = archive->leads_ms[1];
    archive->leads_ms[1] = archive_header_lead_ms(&input->reader.header);
    reading->is_ended =
        !check_entries(object, &archive->place, input, reading->next, reading->visitor);
    reading->next = larger(reading->next, object->readable.index + 1);
    return !reading->is_ended;
}

static bool read_entries(struct history *history, const struct history_range *range, uint64_t from,
                         struct history_visitor *visitor)
{
    struct archive_history *archive = archive_of(history);
    const uint64_t last = range->last.index;
    const struct archive_chain *chain = catalog_find_chain(&archive->catalog, range->chain);
    if (from > last) {
        archive->leads_ms[0] = archive->leads_ms[1] = archive_header_lead_ms(&chain->tail);
        return true;
    }
    struct reading reading = {archive, chain, visitor, from, from, false};
    const size_t first = archive_chain_find(chain, from);
    archive->leads_ms[1] = 0;
    const bool is_read =
        downloads_run(&archive->place, chain->objects + first,
                      archive_chain_find(chain, last) + 1 - first, read_object, &reading) ||
        fail_with_place(archive);
    (void)catalog_update(&archive->catalog, &archive->place);
    publish(archive);
    if (!is_read || reading.is_ended || reading.next > last) {
        return is_read;
    }
    history->loss_count += range->last.index < last;
    return history_fail(history, "%s has a gap after revision %" PRIu64, history->name,
                        reading.next - 1);
}

static void warn_about_clock(struct history *history)
{
    const int64_t *leads_ms = archive_of(history)->leads_ms;
    const int64_t lead_ms = leads_ms[llabs(leads_ms[0]) > llabs(leads_ms[1]) ? 0 : 1];
    char text[DURATION_TEXT_SIZE];
    if (llabs(lead_ms) > HISTORY_CLOCK_ERROR_MS) {
        (void)fflush(stdout);
        (void)fprintf(stderr,
                      "kvapp: warning: around that time, cluster time was %s %s the archiver's "
                      "clock. The log has cluster time, so this state may be that much %s than you "
                      "mean; find the write with `kvapp inspect`, and use --to-revision\n",
                      number_describe_duration((uint64_t)llabs(lead_ms), text),
                      lead_ms > 0 ? "ahead of" : "behind", lead_ms > 0 ? "older" : "newer");
    }
}

/* ---- loading a base ---- */

struct loading {
    struct history *history;
    struct history_state *state;
};

static bool load_file(void *context, const char *path, char *error, size_t error_size)
{
    struct loading *loading = context;
    show_downloads(archive_of(loading->history), false);
    return history_load_file(loading->history, path, loading->state) ||
           EXPLAINED(false, error, error_size, "%s", loading->history->error);
}

static bool load_base(struct history *history, const struct history_base *base,
                      struct history_state *ret_state)
{
    struct archive_history *archive = archive_of(history);
    struct catalog_backup *backup = archive->catalog.backups;
    while (strcmp(backup->file.name, base->name) != 0) {
        backup++;
    }
    show_downloads(archive, true);
    const bool is_read =
        check_backup(backup, &archive->place, load_file, &(struct loading){history, ret_state});
    show_downloads(archive, false);
    if (!is_read || backup->problem == NULL) {
        return is_read || fail_with_place(archive);
    }
    ranges_find(&archive->catalog, archive->place.name);
    publish(archive);
    history->loss_count++;
    return history_fail(history, "%s", backup->problem);
}

/* ---- checking ---- */

struct checking {
    struct archive_history *archive;
    struct progress progress;
    size_t count; /* of the files that were read */
};

static void show_progress(struct checking *checking)
{
    const struct catalog *catalog = &checking->archive->catalog;
    checking->count++;
    if (progress_is_due(&checking->progress)) {
        (void)fprintf(stderr, "checking: file %zu of %zu", checking->count,
                      catalog->backup_count + catalog->object_count);
    }
}

static bool check_download(void *context, struct catalog_object *object, struct object_input *input)
{
    struct checking *checking = context;
    show_progress(checking);
    return input == NULL || check_entries(object, &checking->archive->place, input, 0, NULL);
}

static bool needs_check(const struct catalog *catalog, const struct catalog_backup *backup)
{
    return !backup->is_checked && backup->has_facts && ranges_cover_backup(catalog, backup);
}

static uint64_t cost_of_check(const struct archive_history *archive)
{
    const struct catalog *catalog = &archive->catalog;
    const uint64_t each = archive->place.is_bucket ? REQUEST_COST : FILE_COST;
    uint64_t cost = 0;
    for (size_t i = 0; i < catalog->object_count; i++) {
        cost += catalog->objects[i].is_checked ? 0 : each + catalog->objects[i].id.size;
    }
    for (size_t i = 0; i < catalog->backup_count; i++) {
        cost +=
            needs_check(catalog, &catalog->backups[i]) ? each + catalog->backups[i].file.size : 0;
    }
    return cost;
}

static bool check_files(struct archive_history *archive)
{
    struct catalog *catalog = &archive->catalog;
    struct checking checking = {.archive = archive, .progress = progress_of(false)};
    bool is_read = true;
    for (size_t i = 0; i < catalog->backup_count && is_read; i++) {
        show_progress(&checking);
        is_read = !needs_check(catalog, &catalog->backups[i]) ||
                  check_backup(&catalog->backups[i], &archive->place, NULL, NULL);
    }
    for (size_t start = 0, end = 0; start < catalog->object_count && is_read; start = ++end) {
        while (end < catalog->object_count && !catalog->objects[end].is_checked) {
            end++;
        }
        is_read = end == start || downloads_run(&archive->place, catalog->objects + start,
                                                end - start, check_download, &checking);
    }
    progress_end(&checking.progress);
    return is_read;
}

static void free_archive(struct history *history)
{
    struct archive_history *archive = archive_of(history);
    archive->catalog.ranges = NULL; /* history_free has freed both lists. */
    archive->catalog.bases = NULL;
    catalog_done(&archive->catalog);
    backup_place_done(&archive->place);
    buf_done(&archive->warned);
    free(archive);
}

static const struct history_source source = {
    .load = load_base, .read = read_entries, .free = free_archive};

bool archive_history_check(struct history *history, enum archive_check check)
{
    if (history->source != &source || check == ARCHIVE_CHECK_LAZILY) {
        return true;
    }
    struct archive_history *archive = archive_of(history);
    if (check == ARCHIVE_CHECK_IF_SMALL && cost_of_check(archive) > SMALL_BYTES) {
        return true;
    }
    /* The listing that confirms a problem may have new files. */
    const bool is_read = check_files(archive) &&
                         catalog_confirm(&archive->catalog, &archive->place) &&
                         check_files(archive) && catalog_update(&archive->catalog, &archive->place);
    history->is_unchecked = !is_read;
    publish(archive);
    return is_read || fail_with_place(archive);
}

bool archive_history_goes_beyond(struct history *history, uint64_t cluster_id,
                                 struct history_point point)
{
    if (history->source != &source) {
        return false;
    }
    const struct catalog *catalog = &archive_of(history)->catalog;
    bool is_beyond = false;
    for (size_t i = 0; i < catalog->object_count && !is_beyond; i++) {
        const struct catalog_object *object = &catalog->objects[i];
        const struct archive_chain *chain = catalog_find_chain(catalog, object->id.chain);
        /* A chain without a readable header may be of any cluster. */
        is_beyond = chain == NULL || chain->tail.cluster_id == cluster_id
                        ? (object->has_header ? object->last_index : object->id.first) > point.index
                        : chain->tail.last.time_ms > point.time_ms;
    }
    return is_beyond;
}

const struct catalog *archive_history_catalog(struct history *history)
{
    CHECK(history->source == &source);
    return &archive_of(history)->catalog;
}

/* ---- opening ---- */

static bool explain_nothing(struct archive_history *archive)
{
    const struct catalog *catalog = &archive->catalog;
    const char *why =
        "has no archived log; `kvapp client backup --every 1h --log-every 10s` writes "
        "one, and `kvapp restore` restores plain backups";
    if (catalog->problem_count > 0) {
        why = "is damaged, and no range can be restored; `kvapp restore` can still use the intact "
              "backups";
    } else if (catalog->chain_count > 0) {
        why = "has an archived log, but no backup to apply it to; the archiver takes one when it "
              "runs";
    }
    return history_fail(&archive->history, "%.200s %s", archive->place.name, why);
}

bool archive_history_is_at(const char *word)
{
    struct backup_place place;
    if (s3_is_url(word) || !backup_place_init(&place, word)) {
        return s3_is_url(word);
    }
    struct placed_backups backups = {0};
    struct log_objects objects = {0};
    const bool has_files = (backup_place_list(&place, &backups) && backups.count > 0) ||
                           (log_objects_list(&place, &objects) && objects.count > 0);
    free(backups.at);
    free(objects.at);
    backup_place_done(&place);
    return has_files;
}

enum archive_log archive_history_find_log(const char *word, char *error, size_t error_size)
{
    struct backup_place place;
    struct log_objects objects = {0};
    bool is_listed = backup_place_init(&place, word);
    if (is_listed) {
        is_listed = log_objects_list(&place, &objects);
        backup_place_done(&place);
    }
    free(objects.at);
    if (!is_listed) {
        return EXPLAINED(ARCHIVE_LOG_UNKNOWN, error, error_size, "%s", place.error);
    }
    return objects.count > 0 ? ARCHIVE_LOG_FOUND : ARCHIVE_LOG_NONE;
}

struct history *archive_history_open_any(const char *word, enum archive_check check, char *error,
                                         size_t error_size)
{
    struct archive_history *archive = memory_new(1, sizeof *archive);
    struct history *history = &archive->history;
    if (!backup_place_init(&archive->place, word)) {
        (void)snprintf(error, error_size, "%s", archive->place.error);
        free(archive);
        return NULL;
    }
    *history = (struct history){
        .source = &source, .name = word, .is_unchecked = true, .on_time_found = warn_about_clock};
    archive->catalog.wants_all_backups = check == ARCHIVE_CHECK_ALL;
    const bool is_listed =
        catalog_refresh(&archive->catalog, &archive->place) || fail_with_place(archive);
    publish(archive);
    if (is_listed && archive_history_check(history, check)) {
        if (history->range_count == 0) {
            (void)explain_nothing(archive);
        }
        return history;
    }
    (void)snprintf(error, error_size, "%s", history->error);
    history_free(history);
    return NULL;
}

struct history *archive_history_open(const char *word, enum archive_check check, char *error,
                                     size_t error_size)
{
    struct history *history = archive_history_open_any(word, check, error, error_size);
    if (history == NULL || history->range_count > 0 || check == ARCHIVE_CHECK_ALL) {
        return history;
    }
    (void)snprintf(error, error_size, "%s", history->error);
    history_free(history);
    return NULL;
}
