/*
 * A folder in a bucket of S3, or of any server with its protocol: the objects whose keys are the
 * prefix, a slash and a name. All calls wait. After a failure they return false, and the struct
 * says why.
 *
 * This client exists because Debian's libcurl cannot be linked statically, and would load some
 * thirty libraries into every server. The cost is that proxies work only by CONNECT, and that
 * instance role credentials are not supported.
 *
 * A `struct s3` may live for any time, since it renews its credentials. It belongs to one thread
 * at a time, and shares only its keys with other ones.
 */
#ifndef TOOLS_BACKUP_S3_S3_H
#define TOOLS_BACKUP_S3_S3_H

#include "base/bytes.h"
#include "tools/backup/s3/settings.h"

/* Larger objects go in parts, of which only one is sent again after a failure. A part is read from
 * its file, and is never in memory. */
enum { S3_PART_SIZE = 16 * 1024 * 1024 };

enum s3_failure {
    S3_REFUSED,
    S3_PASSING,    /* The server was not reached, or is in trouble. */
    S3_MISSING,    /* There is no such object. */
    S3_DENIED,     /* The key lacks the right. */
    S3_FULL,       /* The bucket has reached its quota, or the server has no space. */
    S3_EXISTS,     /* Another object has that name. */
    S3_ARCHIVED,   /* The object is in an archive such as Glacier, and cannot be read. */
    S3_PATH_STYLE, /* The server wants the bucket's name in the host name. */
};

struct s3 {
    bool (*interrupted)(void);                      /* the caller may set these two */
    void (*progress)(uint64_t done, uint64_t size); /* bytes of an object that is sent or fetched */
    enum s3_failure failure;
    char error[640];        /* the cause and the remedy */
    uint64_t retry_after_s; /* how long the server has asked to be left alone; 0: it has not */
    bool keeps_versions;    /* A deleted object still takes space, as s3_delete has learned. */

    struct s3_settings settings;
    struct s3_credentials *credentials;
    char *prefix; /* without slashes at its ends; may be empty */
    struct io *io;
    struct io_tls *tls; /* NULL: plain HTTP */
    uint64_t upload_size;
};

/* Whether the user's word begins with s3://. */
bool s3_is_url(const char *word);

/* Reads s3://BUCKET/PREFIX and the settings, but asks no server yet. There is nothing to release
 * after a failure. */
bool s3_init(struct s3 *s3, const char *url);
void s3_done(struct s3 *s3);

/* Stores the first `size` bytes of the file. The object appears whole or not at all. A server
 * with conditional writes does not replace another object: the failure is S3_EXISTS. */
bool s3_put(struct s3 *s3, const char *name, int file, uint64_t size);

/* Writes an object into the file, and resumes after a broken connection. The name "" stands for the
 * object whose key is the prefix. */
bool s3_get(struct s3 *s3, const char *name, int file);

/* Appends the first `size` bytes of an object, or all if it is shorter. */
bool s3_get_first(struct s3 *s3, const char *name, size_t size, struct buf *out);

bool s3_delete(struct s3 *s3, const char *name);

/* Calls `each` for the objects whose names begin with `start`, and have no slash. */
bool s3_list(struct s3 *s3, const char *start,
             void (*each)(void *context, const char *name, uint64_t size), void *context);

/* A program that is killed in s3_put leaves parts, which no list shows and yet cost money. Deletes
 * those of the objects whose names begin with `start`, and for which `is_stale` is true. */
void s3_delete_parts(struct s3 *s3, const char *start, bool (*is_stale)(const char *name));

#endif
