/*
 * Where a bucket is, and the keys for it. They come from the variables that all tools for S3 read,
 * and from the file that AWS_SHARED_CREDENTIALS_FILE names; a variable wins. No other place is
 * asked, and no message has a key.
 */
#ifndef TOOLS_BACKUP_S3_SETTINGS_H
#define TOOLS_BACKUP_S3_SETTINGS_H

#include "tools/connection/proxy.h"

enum s3_setting {
    S3_KEY_ID,
    S3_SECRET,
    S3_TOKEN,
    S3_REGION,
    S3_ENDPOINT,
    S3_AUTHORITIES,
    S3_ADDRESSING_STYLE,
    S3_SETTING_COUNT,
};

struct s3_settings {
    char *values[S3_SETTING_COUNT]; /* NULL: not set. There always are keys and a region. */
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
void s3_settings_done(struct s3_settings *settings);

/* Moves the bucket's name from the path into the host name, for a server that demands it. Returns
 * false if it is there already, or if the user has chosen the path. */
bool s3_settings_try_virtual_host(struct s3_settings *settings);

#endif
