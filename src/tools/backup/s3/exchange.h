/* One attempt of a request to S3: connects (with proxy and TLS), sends and receives. */
#ifndef TOOLS_BACKUP_S3_EXCHANGE_H
#define TOOLS_BACKUP_S3_EXCHANGE_H

#include "tools/backup/s3/request.h"

/* Computes the checksums of the request's body. Returns false if its file cannot be read. */
bool s3_exchange_checksum(struct s3 *s3, const struct s3_request *request,
                          struct s3_checksums *sums);

/* Sends the request, and waits. Returns whether a complete response has arrived, with any status.
 */
bool s3_exchange_run(struct s3 *s3, struct s3_request *request, const struct s3_checksums *sums);

#endif
