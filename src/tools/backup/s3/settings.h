/* The validated settings for a bucket, and its server's address. Messages never contain keys. */
#ifndef TOOLS_BACKUP_S3_SETTINGS_H
#define TOOLS_BACKUP_S3_SETTINGS_H

#include "tools/backup/s3/identity.h"
#include "tools/connection/proxy.h"

/* ---- profile.c ---- */

enum s3_setting {
    S3_REGION,
    S3_ENDPOINT,
    S3_STS_ENDPOINT,
    S3_AUTHORITIES,
    S3_ADDRESSING_STYLE,
    S3_ENCRYPTION,
    S3_KMS_KEY,
    /* These are set only if they are true. */
    S3_IGNORES_ENDPOINTS,
    S3_FIPS,
    S3_DUALSTACK,
    S3_STS_DUALSTACK,
    S3_ACCELERATE,
    S3_SETTING_COUNT,
};

/*
 * Fills `values` with strings, or NULL for what is not set. With `is_reload`, also fails if a file
 * named by an environment variable is missing, since the file may be in the middle of an update.
 * After a failure there is nothing to release.
 */
bool s3_profile_read(char *values[S3_SETTING_COUNT], struct s3_identity *identity, bool is_reload,
                     char *error, size_t error_size);
void s3_profile_done(char *values[S3_SETTING_COUNT], struct s3_identity *identity);

/* ---- settings.c ---- */

struct s3_settings {
    char *values[S3_SETTING_COUNT]; /* NULL: not set. There always is a region. */
    struct s3_identity identity;
    bool is_for_sts;
    bool uses_tls;
    char host[ADDRESS_SIZE_MAX];      /* without port and brackets */
    char address[ADDRESS_SIZE_MAX];   /* "host:port" */
    char authority[ADDRESS_SIZE_MAX]; /* the value of the Host header */
    char *root;                       /* the path of the bucket, without a slash at its end */
    bool may_change_style;            /* Path style is in use, and the user has not requested it. */
    struct proxy proxy;
};

/* Reads the settings for a bucket. Returns false with a message in `error`; there is nothing to
 * release then. */
bool s3_settings_init(struct s3_settings *settings, const char *bucket, char *error,
                      size_t error_size);

/* Makes the settings for the STS server that belongs to a bucket. Call s3_settings_done even after
 * a failure. */
bool s3_settings_init_sts(struct s3_settings *sts, const struct s3_settings *bucket, char *error,
                          size_t error_size);
void s3_settings_done(struct s3_settings *settings);

/* Returns the name of the environment variable that sets the endpoint, for messages. */
const char *s3_settings_endpoint_variable(const struct s3_settings *settings);

/* Switches from path style to virtual-hosted style, for a server that requires it. Returns false if
 * that style is already in use, or if the user has chosen path style. */
bool s3_settings_try_virtual_host(struct s3_settings *settings);

#endif
