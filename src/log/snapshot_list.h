/*
 * The complete snapshots in the data directory, and the snapshot operations in progress. Internal
 * to src/log; snapshot.h is the interface.
 */
#ifndef LOG_SNAPSHOT_LIST_H
#define LOG_SNAPSHOT_LIST_H

#include "base/list.h"
#include "io/io.h"
#include "log/snapshot.h"
#include "log/snapshot_format.h"

struct storage;

/* The common part of all work on snapshots: writing, receiving, reading. */
struct snapshot_work {
    struct list node;
    struct storage *storage;
    bool busy; /* a call is in flight */
    void (*free)(struct snapshot_work *work);
};

struct snapshot_file {
    uint64_t index; /* 0: none */
    uint64_t size;
};

struct snapshot_list {
    struct snapshot_header newest; /* index 0: there is none */
    uint64_t newest_size;          /* size of the newest snapshot's file */
    struct buf membership;         /* the membership in the newest snapshot */
    uint64_t older;                /* index of the second newest snapshot; 0: there is none */
    uint64_t older_size;
    struct snapshot_file kept[SNAPSHOTS_KEPT]; /* storage_snapshot_keep */
    bool keeps_one;                            /* storage_snapshot_keep_one */
    bool is_discarding;                        /* storage_snapshot_is_discarding */
    bool is_missing;                           /* storage_snapshot_is_missing */
    struct list works;
    struct snapshot_tempfile *renaming; /* the file that is being renamed */
    struct snapshot_tempfile *waiting;  /* the file that is renamed next */
    struct snapshot_writer *writer;
    struct snapshot_receiver *receiver; /* waits while old_receiver_is_busy */
    bool old_receiver_is_busy; /* an interrupted transfer still has an operation in flight */
};

void snapshot_list_init(struct snapshot_list *snapshots);
/* Also frees all work; none may be busy. */
void snapshot_list_done(struct snapshot_list *snapshots);
bool snapshot_list_is_busy(const struct snapshot_list *snapshots);

/* Adds a snapshot that is durable under its name. Returns the index of the snapshot that is not
 * needed any more, or 0. */
uint64_t snapshot_list_add(struct snapshot_list *snapshots, const struct snapshot_header *header,
                           uint64_t size, struct slice membership);

/* Whether storage_snapshot_keep has named this snapshot. */
bool snapshot_list_keeps(const struct snapshot_list *snapshots, uint64_t index);
/* Call it before the file of a snapshot is removed, whether it is kept or not. */
void snapshot_list_forget(struct snapshot_list *snapshots, uint64_t index);
/* Recovery: keeps a snapshot from before the newest two, if it is a base and there is room. */
bool snapshot_list_adopt(struct storage *storage, uint64_t index);

void snapshot_work_begin(struct snapshot_work *work, struct storage *storage,
                         void (*free_work)(struct snapshot_work *work));
/* Removes the work from the list and frees it. */
void snapshot_work_end(struct snapshot_work *work);

/* Whether files may be written: the storage is open, and has neither failed nor lost its log. */
bool snapshot_may_write(const struct storage *storage);

/* Formats an error message that begins with "DIR/name". */
__attribute__((format(printf, 5, 6))) void snapshot_sentence(char *text, size_t size,
                                                             const struct storage *storage,
                                                             const char *name, const char *format,
                                                             ...);

#endif
