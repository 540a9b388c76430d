/* Reports a failed S3 request: sets s3->failure, and writes the cause and remedy to s3->error. */
#ifndef TOOLS_BACKUP_S3_FAILURE_H
#define TOOLS_BACKUP_S3_FAILURE_H

#include "tools/backup/s3/request.h"

/* Returns false. */
bool s3_fail(struct s3 *s3, enum s3_failure failure, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The server has responded with an error. */
void s3_fail_by_response(struct s3 *s3, struct s3_request *request);

/* The proxy has not opened a tunnel. */
void s3_fail_by_proxy(struct s3 *s3, const struct http_response *response);

/* The status is a success, but the response is not in S3's format. Returns false. */
bool s3_fail_as_other_server(struct s3 *s3);

#endif
