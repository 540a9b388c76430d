/* Parses the format of AWS's config and credentials files, and of files that set variables. Pure.
 */
#ifndef TOOLS_BACKUP_S3_CONFIG_FILE_H
#define TOOLS_BACKUP_S3_CONFIG_FILE_H

#include "base/bytes.h"

/*
 *     [kind section]
 *     name = value
 *     block =
 *       name = value
 *
 * The slices point into the text. Those that do not apply are empty.
 */
struct s3_config_entry {
    struct slice kind; /* "profile" or "services" */
    struct slice section;
    struct slice block;
    struct slice name;
    struct slice value; /* with its quotes and any trailing comment */
};

/* The caller sets `text`, and leaves the rest zero. */
struct s3_config_file {
    struct slice text; /* the lines that have not been read */
    struct s3_config_entry entry;
    size_t block_indent;
};

/* Reads the next assignment into file->entry. Returns false at the end. */
bool s3_config_file_next(struct s3_config_file *file);

/* These remove whitespace at both ends, and also: nothing; enclosing quotes; a trailing comment. */
struct slice s3_config_trimmed(struct slice text);
struct slice s3_config_unquoted(struct slice text);
struct slice s3_config_uncommented(struct slice text);

/* Splits a command as a POSIX shell does, without expansions, and appends each word with a zero
 * byte. Returns the number of words; 0 if a quote is not closed. */
size_t s3_config_split_command(const char *command, struct buf *out);

#endif
