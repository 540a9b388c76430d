/*
 * Parses AWS's config and credentials files as the AWS CLI does, and files that set variables.
 * Pure.
 *
 *     [profile section]
 *     name = value
 *       that continues on an indented line
 *     name: value
 *     block =
 *       name = value
 *
 * Lenient mode is for files that were written for kvapp alone. In that mode, "profile" is optional
 * in the section headers of both files, and only credential_process may continue on the next line.
 */
#ifndef TOOLS_BACKUP_S3_CONFIG_FILE_H
#define TOOLS_BACKUP_S3_CONFIG_FILE_H

#include "base/bytes.h"

enum s3_section_kind {
    S3_SECTION_NONE, /* before the first header */
    S3_SECTION_PROFILE,
    S3_SECTION_SERVICES,
    S3_SECTION_DEFAULTS, /* [DEFAULT] */
    S3_SECTION_OTHER,
};

/* An assignment, or a header. The slices point into the text. Those that do not apply are empty. */
struct s3_config_entry {
    enum s3_section_kind kind;
    struct slice header; /* between the brackets */
    struct slice section;
    struct slice block;
    struct slice name;
    struct slice value; /* with its quotes, comments and line breaks */
};

/* The caller sets the first three fields, and leaves the rest zero. */
struct s3_config_file {
    struct slice text; /* the lines that have not been read */
    bool is_config;    /* Otherwise it is a credentials file. */
    bool is_lenient;
    struct s3_config_entry entry;
    size_t block_indent;
};

/* Reads the next entry into file->entry. Returns false at the end. */
bool s3_config_file_next(struct s3_config_file *file);

/* Appends the lines of a value, separated by spaces, and skips comment lines. With `uncomments`,
 * also removes trailing comments. Returns the number of lines appended. */
size_t s3_config_join_lines(struct slice value, bool uncomments, struct buf *out);

/* All three strip leading and trailing whitespace. The second also removes enclosing quotes, and
 * the third a trailing comment. */
struct slice s3_config_trimmed(struct slice text);
struct slice s3_config_unquoted(struct slice text);
struct slice s3_config_uncommented(struct slice text);

/* Splits a command as a POSIX shell does, without expansions, and appends each word with a zero
 * byte. Returns the number of words; 0 if a quote is not closed. */
size_t s3_config_split_command(const char *command, struct buf *out);

#endif
