#include "tools/archive/downloads.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "tools/archive/checks.h"

#include <pthread.h>
#include <signal.h>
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

bool downloads_run(struct backup_place *place, struct catalog_object *objects, size_t count,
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
