/*
 * A storage under test: opens it on any io, runs the loop until the expected callback has come, and
 * records what the handler was told. Every wait is bounded.
 */
#ifndef TEST_LOG_SCENE_H
#define TEST_LOG_SCENE_H

#include "log/storage.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

struct scene {
    struct io *io;
    struct storage *storage;
    struct storage_options options;
    bool opened;
    int opened_err;
    bool closed;
    int failed_count;
    int failed_err;
    uint64_t stored;       /* newest reported ticket */
    uint64_t stored_count; /* calls */
    uint64_t ticket;       /* newest flushed ticket */
    uint64_t term;
    char sentence[1024];
};

/* Defaults for a directory of node 7 in cluster 0xc1, segments of 16 KiB, a small cache. */
void scene_init(struct scene *scene, struct io *io, const char *path);

/* Starts to open the directory, and does not wait. */
void scene_start(struct scene *scene);
/* Opens the directory and waits. Returns the error of `opened`. */
int scene_open(struct scene *scene);
/* Closes the storage and waits. */
void scene_close(struct scene *scene);

void scene_run_once(struct scene *scene);

/* Returns the kind of an entry of this size: a no-op without payload, memberships for some sizes,
 * else commands. */
enum entry_kind scene_kind(size_t payload_size);

/* Appends the next entry; its payload is a function of index, term and size. */
void scene_append(struct scene *scene, uint64_t term, size_t payload_size);
/* Writes a snapshot of the entries up to `index`, of `term`, so that the log may be compacted. */
void scene_snapshot(struct scene *scene, uint64_t index, uint64_t term);
void scene_flush(struct scene *scene);
/* Waits until everything that was flushed is stored, or storage has failed. */
void scene_settle(struct scene *scene);

/* Fails the test unless this is the entry that scene_append makes. */
void scene_check_entry(struct slice encoded, uint64_t index, uint64_t term, size_t payload_size);
/* The same, but takes term and size from the entry itself. */
void scene_check_made(struct slice encoded, uint64_t index);

/* One read of entries. */
struct scene_read {
    struct storage_read read;
    bool done;
    int err;
    struct buf entries;
    uint64_t count;
    char sentence[1024];
};
void scene_read_start(struct scene *scene, struct scene_read *read, uint64_t first, uint64_t last,
                      uint64_t size_max);
int scene_read(struct scene *scene, struct scene_read *read, uint64_t first, uint64_t last,
               uint64_t size_max);
void scene_read_wait(struct scene *scene, struct scene_read *read);

#endif
