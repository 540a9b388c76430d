/*
 * Each chain with a base is one range. A listing does not show where an object ends, so a missing
 * or damaged object is only found when it is needed. The range is then split, so that the error
 * names what can really be restored.
 *
 * Threads download the next objects while the present one is replayed.
 */
#include "tools/archive/archive_history.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "kvapp/err.h"
#include "tools/archive/catalog.h"
#include "tools/backup/backup_file.h"
#include "tools/rewind/history_place.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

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

struct archive_history {
    struct history history;
    struct backup_place place;
    struct catalog catalog;
    struct download downloads[DOWNLOADS_MAX];
    bool is_split;
};

static struct archive_history *archive_of(struct history *history)
{
    return CONTAINER_OF(history, struct archive_history, history);
}

/* ---- downloads ---- */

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

static void end_download(struct download *download)
{
    await_download(download);
    if (download->result == OBJECT_DONE) {
        object_input_close(&download->input);
    }
}

/* ---- reading entries ---- */

struct reading {
    struct history_visitor own; /* tracks `last`, and passes everything on */
    struct history_visitor *visitor;
    struct archive_history *archive;
    size_t range;
    struct history_point last; /* the last entry that was visited; time 0: none yet */
    uint64_t checksum;         /* of the last entry of the previous object; 0: unknown */
    bool has_failed;
};

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    struct reading *reading = CONTAINER_OF(visitor, struct reading, own);
    reading->last = (struct history_point){entry->index, entry->time_ms};
    return reading->visitor->on_entry(reading->visitor, entry, is_void);
}

static bool on_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest)
{
    struct reading *reading = CONTAINER_OF(visitor, struct reading, own);
    return reading->visitor->on_mark(reading->visitor, index, digest);
}

/* Ends the range at the last good entry. Its later bases form a new range, for which add_ranges
 * has left room, because callers hold pointers into the list. */
static void split_range(const struct reading *reading)
{
    struct history *history = &reading->archive->history;
    struct history_range *range = &history->ranges[reading->range];
    struct history_range rest = *range;
    bool has_rest = false;
    range->last = reading->last;
    for (size_t i = 0; i < history->base_count; i++) {
        struct history_base *base = &history->bases[i];
        const bool is_own = base->range == reading->range;
        if (is_own && base->at.index <= reading->last.index) {
            range->last.time_ms = larger(range->last.time_ms, base->at.time_ms);
        } else if (is_own && !has_rest) {
            rest.first = base->at;
            has_rest = true;
        }
        base->range += has_rest ? 1 : 0;
    }
    if (has_rest) {
        memmove(range + 1, range, (history->range_count++ - reading->range) * sizeof *range);
        range[1] = rest;
    }
}

/* Reports that the entry after reading->last is lost. Returns false. */
static bool fail_at_gap(struct reading *reading, const char *cause)
{
    struct archive_history *archive = reading->archive;
    if (!archive->is_split) {
        split_range(reading);
        archive->is_split = true;
    }
    reading->has_failed = true;
    return history_fail(&archive->history, "%s, so the archive has a gap after revision %" PRIu64,
                        cause, reading->last.index);
}

/* Returns whether to continue with the next object. */
static bool read_object(struct reading *reading, struct download *download)
{
    struct backup_place *place = &download->place;
    if (download->result == OBJECT_FAILED) {
        reading->has_failed = true;
        return history_fail(&reading->archive->history, "%s", place->error);
    }
    if (download->object.first > reading->last.index + 1) {
        const struct log_object next = {download->object.chain, reading->last.index + 1, 0};
        char name[BACKUP_NAME_SIZE];
        (void)snprintf(place->error, sizeof place->error, "%.200s/%s is missing", place->name,
                       log_object_name(next, name));
        return fail_at_gap(reading, place->error);
    }
    if (download->result != OBJECT_DONE) {
        return fail_at_gap(reading, place->error);
    }
    const struct archive_header *header = &download->input.reader.header;
    const bool is_foreign = header->after.index == reading->last.index && reading->checksum != 0 &&
                            header->after.checksum != reading->checksum;
    const int err = is_foreign ? KV_ERR_DAMAGED
                               : archive_reader_visit(&download->input.reader,
                                                      reading->last.index + 1, &reading->own);
    if (err != 0 && err != KV_ERR_STOPPED) {
        (void)log_object_explain(place, download->object, err);
        return fail_at_gap(reading, place->error);
    }
    if (header->last.index == reading->last.index) {
        reading->checksum = header->last.checksum;
    }
    return err == 0;
}

static bool read_entries(struct history *history, const struct history_range *range, uint64_t from,
                         struct history_visitor *visitor)
{
    struct archive_history *archive = archive_of(history);
    struct reading reading = {
        .own = {.on_entry = on_entry, .on_mark = on_mark},
        .visitor = visitor,
        .archive = archive,
        .range = (size_t)(range - history->ranges),
        .last.index = from - 1,
    };
    const struct archive_chain *chain = archive->catalog.chains;
    while (chain->tail.chain != range->chain) {
        chain++;
    }
    const size_t end = archive_chain_find(chain, range->last.index) + 1;
    size_t at = from > range->last.index ? end : archive_chain_find(chain, from);
    size_t started = at;
    for (bool continues = true; at < (continues ? end : started); at++) {
        for (; continues && started < least(end, at + DOWNLOADS_MAX); started++) {
            start_download(&archive->downloads[started % DOWNLOADS_MAX], history->name,
                           chain->objects[started]);
        }
        struct download *download = &archive->downloads[at % DOWNLOADS_MAX];
        await_download(download);
        continues = continues && read_object(&reading, download);
        end_download(download);
    }
    return !reading.has_failed;
}

/* ---- the source ---- */

static bool load_base(struct history *history, const struct history_base *base,
                      struct history_state *ret_state)
{
    char *word = backup_place_path(&archive_of(history)->place, base->name);
    struct backup_file file;
    bool is_loaded = backup_file_open(&file, word, history->error, sizeof history->error);
    if (is_loaded) {
        is_loaded = history_load_file(history, file.path, ret_state);
        backup_file_name_it(&file, history->error, sizeof history->error);
        backup_file_close(&file);
    }
    free(word);
    return is_loaded;
}

static void free_archive(struct history *history)
{
    struct archive_history *archive = archive_of(history);
    for (size_t i = 0; i < DOWNLOADS_MAX; i++) {
        if (archive->downloads[i].has_place) {
            backup_place_done(&archive->downloads[i].place);
        }
    }
    catalog_done(&archive->catalog);
    backup_place_done(&archive->place);
    free(archive);
}

static const struct history_source source = {
    .load = load_base, .read = read_entries, .free = free_archive};

static void add_ranges(struct history *history, const struct catalog *catalog)
{
    for (size_t i = 0; i < catalog->chain_count; i++) {
        const struct archive_header *tail = &catalog->chains[i].tail;
        const struct history_range range = archive_header_range(tail);
        const size_t count = history->base_count;
        for (size_t j = 0; j < catalog->base_count; j++) {
            const struct archive_base *base = &catalog->bases[j];
            if (base->chain != &catalog->chains[i]) {
                continue;
            }
            if (history->base_count == count) {
                history_add_range(history, &range);
            }
            history_add_base(history, (struct history_point){base->backup.index, base->time_ms},
                             base->backup.name);
        }
    }
    history->ranges =
        memory_grow(history->ranges, (history->range_count + 1) * sizeof *history->ranges);
}

static void explain_nothing(const struct archive_history *archive, char *error, size_t error_size)
{
    const struct catalog *catalog = &archive->catalog;
    const char *name = archive->place.name;
    if (catalog->damage[0] != '\0') {
        (void)snprintf(error, error_size,
                       "%.700s, so no range can be restored; `kvapp restore` can still use the "
                       "intact backups",
                       catalog->damage);
    } else if (catalog->chain_count > 0) {
        (void)snprintf(error, error_size,
                       "%.200s has an archived log, but no backup to apply it to; the archiver "
                       "takes one when it runs",
                       name);
    } else {
        (void)snprintf(error, error_size,
                       "%.200s has no archived log; `kvapp client backup --every 1h --log-every "
                       "10s` writes one, and `kvapp restore` restores plain backups",
                       name);
    }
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

struct history *archive_history_open(const char *word, char *error, size_t error_size)
{
    struct archive_history *archive = memory_new(1, sizeof *archive);
    struct backup_place *place = &archive->place;
    struct catalog *catalog = &archive->catalog;
    if (!backup_place_init(place, word)) {
        (void)snprintf(error, error_size, "%s", place->error);
        free(archive);
        return NULL;
    }
    archive->history.source = &source;
    archive->history.name = word;
    if (!catalog_init(catalog, place) || !catalog_find_bases(catalog, place)) {
        (void)snprintf(error, error_size, "%s", place->error);
    } else if (catalog->base_count == 0) {
        explain_nothing(archive, error, error_size);
    } else {
        if (catalog->damage[0] != '\0') {
            (void)fprintf(stderr, "kvapp: warning: %s\n", catalog->damage);
        }
        add_ranges(&archive->history, catalog);
        return &archive->history;
    }
    history_free(&archive->history);
    return NULL;
}
