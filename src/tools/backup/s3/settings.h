/* The checked settings for a bucket, and the address of its server. No message has a key. */
#ifndef TOOLS_BACKUP_S3_SETTINGS_H
#define TOOLS_BACKUP_S3_SETTINGS_H

#include "tools/backup/s3/profile.h"
#include "tools/connection/proxy.h"

struct s3_settings {
    char *values[S3_SETTING_COUNT]; /* NULL: not set. There always is a region. */
    struct s3_identity identity;
    bool is_for_sts;
    bool uses_tls;
    char host[ADDRESS_SIZE_MAX];      /* without port and brackets */
    char address[ADDRESS_SIZE_MAX];   /* "host:port" */
    char authority[ADDRESS_SIZE_MAX]; /* as the header Host has it */
    char *root;                       /* the path of the bucket, without a slash at its end */
    bool
        may_change_style; /* The bucket's name is in `root`, and the user has not asked for that. */
    struct proxy proxy;
};

/* Reads the settings for a bucket. Returns false with a message in `error`; there is nothing to
 * release then. */
bool s3_settings_init(struct s3_settings *settings, const char *bucket, char *error,
                      size_t error_size);

/* Makes the settings for the STS server that belongs to a bucket. The caller releases them after a
 * failure, too. */
bool s3_settings_init_sts(struct s3_settings *sts, const struct s3_settings *bucket, char *error,
                          size_t error_size);
void s3_settings_done(struct s3_settings *settings);

/* The variable that names the server, for messages. */
const char *s3_settings_endpoint_variable(const struct s3_settings *settings);

/* Moves the bucket's name from the path into the host name, for a server that demands it. Returns
 * false if it is there already, or if the user has chosen the path. */
bool s3_settings_try_virtual_host(struct s3_settings *settings);

#endif
