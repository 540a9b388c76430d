/*
 * Opens a backup named on the command line. Commands read it more than once, so bytes from a pipe,
 * from standard input ("-") or from a bucket (s3://) are first stored in a temporary file
 * (tools/common/spool.h). A directory or bucket of scheduled backups resolves to its newest backup.
 */
#ifndef TOOLS_BACKUP_BACKUP_FILE_H
#define TOOLS_BACKUP_BACKUP_FILE_H

#include "tools/common/spool.h"

struct backup_place;

struct backup_file {
    const char *name; /* the name for messages, borrowed */
    const char *path; /* the path to open */
    char *chosen;     /* the URL in a bucket, or the newest file of a directory; NULL: neither */
    bool spooled;
    bool is_set; /* why backup_file_open has failed: the place's newest backup has shards */
    struct spool spool;
};

/* Returns false with a message in `error` if the file cannot be read. The caller must not call
 * backup_file_close then. */
bool backup_file_open(struct backup_file *file, const char *word, char *error, size_t error_size);
/* The same for a backup in a place. Only a bucket can fail, with place->error and s3.failure. */
bool backup_file_open_in(struct backup_file *file, struct backup_place *place, const char *name);
/* If opening or reading the file has failed because it is a set, appends the command's own advice.
 */
void backup_file_advise(const struct backup_file *file, const char *advice, char *error,
                        size_t error_size);
void backup_file_close(struct backup_file *file);

/* If a message begins with the path, replaces the path by the user's name for the file. */
void backup_file_name_it(const struct backup_file *file, char *sentence, size_t size);

#endif
