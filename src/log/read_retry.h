/*
 * Tolerates transient disk errors by retrying a failed read for two seconds. Data that is still
 * unreadable is treated as damaged.
 *
 *     read ──fails──► pause ─► read ──fails──► ... ─► last try fails ─► done with the error
 *                                                          └─salvages─► page by page; pages that
 *                                                                       cannot be read are filled
 *
 * The caller's usual checks then detect the filled pages as damage. Files are opened in the same
 * way, without the last step.
 */
#ifndef LOG_READ_RETRY_H
#define LOG_READ_RETRY_H

#include "io/io.h"

/* An unreadable page is filled with READ_FILLER. */
enum { READ_PAGE_SIZE = 4096, READ_FILLER = 0xee };

/* Whether the error is a fault of the disk or its file system, and not of this process or its
 * limits. */
bool read_error_is_damage(int64_t result);

struct read_retry {
    struct io *io;
    /* `result` is that of io_read or io_open. */
    void (*on_done)(struct read_retry *retry, int64_t result);
    bool salvages;
    bool once; /* does not repeat a failed read */

    int64_t error; /* error of the first page that could not be read; 0: every page was read */
    uint64_t error_offset;

    struct io_file_op op;
    struct io_timer timer;
    struct io_file *file;
    char *path; /* path of the file that is being opened */
    unsigned flags;
    uint64_t offset;
    uint8_t *bytes;
    size_t size;
    size_t salvaged; /* bytes that were read page by page */
    unsigned tries;  /* number of failed tries */
};

/* Like io_open. The open file is in retry->file. Copies the path. */
void read_retry_open(struct read_retry *retry, const char *path, unsigned flags);

/* Like io_read. The struct must stay in place until `on_done`. The caller sets the fields above
 * `error`. */
void read_retry_start(struct read_retry *retry, struct io_file *file, uint64_t offset, void *bytes,
                      size_t size);

#endif
