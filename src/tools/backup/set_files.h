/* Checks the files of a set against its manifest. A failure has a message in `error`. */
#ifndef TOOLS_BACKUP_SET_FILES_H
#define TOOLS_BACKUP_SET_FILES_H

#include "tools/backup/backup_file.h"
#include "tools/backup/set.h"

/* Opens a shard's file, and verifies every byte. Call backup_file_close only after a success. */
bool backup_set_open_file(const struct backup_set *set, size_t shard, struct backup_file *file,
                          char *error, size_t error_size);

/* Reads only the file's header, so it cannot tell what a wrong file holds instead. */
bool backup_set_check_header(const struct backup_set *set, size_t shard, char *error,
                             size_t error_size);

#endif
