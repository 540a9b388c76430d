/* One run of a storage on a disk in memory, from its start to a crash or its end, with a model of
 * what it must have stored. */
#ifndef TEST_LOG_RUN_H
#define TEST_LOG_RUN_H

#include "disk.h"
#include "model.h"
#include "scene.h"

struct run {
    struct disk *disk;
    struct io *io;
    struct scene scene;
    struct model *model;
    bool sectors;      /* calls storage_use_sector_layout as soon as the storage is open */
    uint64_t stop_at;  /* number of disk operations after which the run ends; 0: no limit */
    uint64_t patience; /* turns after which a full disk has space again; 0: never */
    uint64_t waited;   /* turns that the run has waited for space */
};

/* Starts to open the storage on the disk. Takes over the disk. */
void run_begin(struct run *run, struct disk *disk);
/* Closes the storage, and frees the run and its disk. */
void run_end(struct run *run);
bool run_stopped(const struct run *run);

/* Both wait. They return false when stop_at was reached, or the storage failed. */
bool run_until_opened(struct run *run);
bool run_until_stored(struct run *run);

/* Uses every kind of call once. Returns false when stop_at was reached. */
bool run_run_script(struct run *run);

/* Opens the disk that a crash has left, and checks it against the model of the run before. */
void run_check_found(struct run *before, struct disk *found, struct moment *ret_now);

#endif
