/* The setup of the snapshot tests: a storage on a disk in memory, and its snapshots. */
#ifndef TEST_LOG_BENCH_H
#define TEST_LOG_BENCH_H

#include "disk.h"
#include "scene.h"
#include "shots.h"

struct bench {
    struct disk *disk;
    struct io *io;
    struct scene scene;
    struct shots shots;
    struct buf file;
};

int set_up(void **state);
int tear_down(void **state);

/* Three entries of each term. */
uint64_t term_of(uint64_t index);
/* Appends and stores entries of 1000 bytes up to `last`. */
void fill(struct bench *bench, uint64_t last);
/* Writes a snapshot of this index. */
void take(struct bench *bench, uint64_t index);
void run_some(struct bench *bench);
void reopen(struct bench *bench, struct storage_recovered *ret_restored);
/* Closes the storage if it is open, and continues on `disk`, which it takes over. */
void replace_disk(struct bench *bench, struct disk *disk);
/* Runs until the disk has started `count` more operations. Returns false if it stops earlier. */
bool run_operations(struct bench *bench, uint64_t count);

/* The snapshot that was just received is the newest, and what belongs to its index. */
void check_installed(struct bench *bench, uint64_t index, uint64_t term);

#endif
