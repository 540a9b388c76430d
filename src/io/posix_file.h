/*
 * File operations as blocking system calls. The libuv backend runs them in worker threads. The
 * io_uring backend uses them for operations that io_uring does not support.
 */
#ifndef IO_POSIX_FILE_H
#define IO_POSIX_FILE_H

#include "io/backend.h"
#include "io/uring_direct.h"

/* An open file, in both the libuv and the io_uring backend. */
struct io_file {
    int fd;
    bool directory;
    struct uring_direct direct; /* only with io_uring */
};

/* io_map and io_unmap: crash/mapping.c. */
int posix_map(struct io *io, const char *path, size_t size, struct io_mapping *ret_mapping);
void posix_unmap(struct io *io, struct io_mapping *mapping);

/* Returns the O_ flags for io_open_flags. */
int posix_file_open_flags(unsigned flags);

/* Makes a file from an open descriptor, which it then owns. */
struct io_file *posix_file_new(int fd, unsigned flags);

/* Functions of io_calls for both kernel backends. */
int posix_file_lock(struct io *io, struct io_file *file);
void posix_file_forget(struct io *io, struct io_file *file);
uint32_t posix_file_sector_size(struct io *io, struct io_file *file);
struct io_file_id posix_file_id(struct io *io, struct io_file *file);
void posix_file_close(struct io *io, struct io_file *file);

/* Normalizes the result of mkdir. NFS and other file systems may check the permissions on the
 * parent first, and so return -EACCES for a directory that exists. That is converted to -EEXIST. */
int posix_file_directory_made(const char *path, int result);

/* Executes the whole operation, on any thread: continues short reads and writes, and retries
 * interrupted calls. */
void posix_file_task_run(struct io_file_task *task);

#endif
