/* Gets keys from the program that credential_process names. */
#ifndef TOOLS_BACKUP_S3_CREDENTIAL_PROCESS_H
#define TOOLS_BACKUP_S3_CREDENTIAL_PROCESS_H

#include "tools/backup/s3/keys.h"

/* Runs the command without a shell, and kills it after `timeout_s` or once `interrupted`, which may
 * be NULL, returns true. No message repeats its arguments or output, which may hold secrets. */
bool s3_credential_process_run(const char *command, unsigned timeout_s, bool (*interrupted)(void),
                               char *error, size_t error_size, struct s3_keys *ret_keys);

#endif
