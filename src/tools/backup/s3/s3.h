/*
 * A client for one directory in a bucket of S3 or an S3-compatible server: the objects whose keys
 * are PREFIX/NAME. All calls block. After a failure they return false, and set `failure` and
 * `error`.
 *
 * This client exists because Debian's libcurl cannot be linked statically, and would load some
 * thirty libraries into every server. The cost is that proxies work only by CONNECT, and that
 * instance role credentials are not supported.
 *
 * A `struct s3` renews its credentials, so it can be used indefinitely. Only one thread may use it
 * at a time. Instances share nothing but the cached keys.
 */
#ifndef TOOLS_BACKUP_S3_S3_H
#define TOOLS_BACKUP_S3_S3_H

#include "base/bytes.h"
#include "tools/backup/s3/settings.h"

/* Larger objects use a multipart upload, so a failure resends only one part. Parts are streamed
 * from the file, and never held in memory. */
enum { S3_PART_SIZE = 16 * 1024 * 1024 };

enum s3_failure {
    S3_REFUSED,
    S3_PASSING,    /* Transient: the server is unreachable or failing. */
    S3_MISSING,    /* There is no such object. */
    S3_DENIED,     /* The access key lacks permission. */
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
    uint64_t retry_after_s; /* the delay that the server requested (Retry-After); 0: none */
    bool keeps_versions;    /* Set by s3_delete: deleted objects still take up space. */

    struct s3_settings settings;
    struct s3_credentials *credentials;
    char *prefix; /* without slashes at its ends; may be empty */
    struct io *io;
    struct io_tls *tls; /* NULL: plain HTTP */
    uint64_t upload_size;
};

/* Whether the argument begins with s3://. */
bool s3_is_url(const char *word);

/* Reads s3://BUCKET/PREFIX and the settings, but does not contact the server. There is nothing to
 * release after a failure. */
bool s3_init(struct s3 *s3, const char *url);
void s3_done(struct s3 *s3);

/* Stores the first `size` bytes of the file. The object is created atomically. If it exists and the
 * server supports conditional writes, fails with S3_EXISTS. */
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

/* Aborts the incomplete multipart uploads whose names begin with `start` and satisfy `is_stale`. A
 * process that is killed in s3_put leaves such parts, which are billed but do not appear in
 * listings. */
void s3_delete_parts(struct s3 *s3, const char *start, bool (*is_stale)(const char *name));

#endif
