/*
 * An output file named on the command line. "-" is standard output. Pipes and devices are written
 * to directly. A regular file is replaced by renaming, so that its name never refers to an
 * incomplete file.
 */
#ifndef CONFIG_PROGRAM_DESTINATION_H
#define CONFIG_PROGRAM_DESTINATION_H

#include "base/bytes.h"

#include <sys/stat.h>

struct destination {
    int stream;           /* write to this descriptor; -1: create a regular file at `path` */
    bool opened;          /* destination_done closes the stream */
    char *path;           /* with symbolic links resolved */
    bool replaces;        /* a file already exists at `path` */
    struct stat replaced; /* the attributes of that file */
};

struct destination_options {
    bool force;                /* overwrite an existing file or a disk */
    bool (*interrupted)(void); /* checked while a pipe has no reader; NULL: wait without a limit */
};

/* Resolves the user's argument. If the destination is not writable, returns false with a message in
 * `error`; there is nothing to release then. */
bool destination_find(struct destination *destination, const char *word,
                      const struct destination_options *options, char *error, size_t error_size);
void destination_done(struct destination *destination);

/* Writes all bytes to a file, pipe or socket, however long that takes. Returns false on an error,
 * with errno set. */
bool destination_write(int file, struct slice bytes);

/* Replaces or creates a small file atomically. It gets the owner and permissions of `old`, or
 * `mode` if that is NULL. Returns false with errno set, and leaves no temporary file. */
bool destination_replace(const char *path, struct slice bytes, const struct stat *old, mode_t mode);

/* Creates the missing directories above `path`, for this user only. It ignores errors, which show
 * when the caller creates `path` itself. */
void destination_make_parents(const char *path);

/* Syncs the directory of the file, so that its name survives a power cut. Returns false on an
 * error, with errno set. */
bool destination_sync_name(const struct destination *destination);

/* Locks a file that is open for writing, until it is closed. Returns false if another program has
 * the lock, and true on a file system without locks. */
bool destination_lock(int file, bool waits);

/* ---- a new regular file ---- */

/* Until it is complete, the file has the suffix ".unfinished" and is locked, so that only one
 * process writes it. A file left by an interrupted process is reused. */
struct unfinished_file {
    const struct destination *destination;
    int file;
    char *path; /* with the suffix; NULL after unfinished_file_finish has succeeded */
    /* Checked after the fsync, which can be slow, and before the rename. May be NULL. */
    bool (*interrupted)(void);
};

/* Creates the file, empty. Returns false with a message in `error`, and with errno set. */
bool unfinished_file_create(struct unfinished_file *unfinished,
                            const struct destination *destination, char *error, size_t error_size);

/* Syncs the file and renames it to the destination. With `name` the file gets that path instead.
 * Returns false with a message in `error`. If errno is EEXIST then, another name may be tried. */
bool unfinished_file_finish(struct unfinished_file *unfinished, const char *name, char *error,
                            size_t error_size);

/* Closes the file, and deletes it unless it was finished. */
void unfinished_file_done(struct unfinished_file *unfinished);

/* ---- a stream ---- */

/*
 * Copies a file to the stream. Checks `interrupted` (unless NULL) while blocked on a full pipe.
 * Returns false on an error, with errno set; it is EINTR after an interruption.
 */
bool destination_send(const struct destination *destination, int file, bool (*interrupted)(void));

#endif
