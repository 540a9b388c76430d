/*
 * The credentials file and the config file, and the settings of their profiles. As in the AWS CLI,
 * a profile is the union of its sections in both files, and the credentials file wins.
 */
#ifndef TOOLS_BACKUP_S3_FILES_H
#define TOOLS_BACKUP_S3_FILES_H

#include "tools/backup/s3/config_file.h"

enum s3_file_id { S3_CREDENTIALS_FILE, S3_CONFIG_FILE, S3_BOTH_FILES };
enum { S3_FILE_ERROR_SIZE = 400 };

struct s3_files {
    struct s3_file {
        struct buf text;
        struct s3_config_entry *entries;
        size_t count;
        bool is_named;                  /* An environment variable names it. */
        bool is_missing;                /* The AWS CLI ignores a missing file. */
        char error[S3_FILE_ERROR_SIZE]; /* why it was not read, or empty */
    } at[S3_BOTH_FILES];
    const char *multiline; /* a setting whose value wrongly spans several lines, or NULL */
};

/* Reads the files. A pipe is read only once in a process. */
void s3_files_init(struct s3_files *files);
void s3_files_done(struct s3_files *files);

/* Parses the files, replacing any earlier result. config_file.h explains `is_lenient`. */
void s3_files_parse(struct s3_files *files, bool is_lenient);

/* Where to look for a setting. */
struct s3_scope {
    enum s3_file_id file;
    enum s3_section_kind kind;
    const char *section;
    const char *block; /* NULL: outside of any block */
};

bool s3_files_have(const struct s3_files *files, struct s3_scope scope);

/* Returns a value, which the caller frees, or NULL. If the name is not there, it is also tried with
 * or without the prefix aws_. */
char *s3_files_get(struct s3_files *files, struct s3_scope scope, const char *name);

/* Returns the value of an environment variable, without surrounding spaces and quotes, or NULL if
 * it is empty. The caller frees it. */
char *s3_variable(const char *name);

/* Appends a small text file as UTF-8. Returns NULL, or the cause of the failure. */
const char *s3_files_read_text(const char *path, struct buf *out);

#endif
