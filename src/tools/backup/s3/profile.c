/*
 * Collects the S3 settings as the AWS CLI does: an environment variable overrides the profile,
 * wherever the credentials come from. If the files are not valid for the AWS CLI, they are read
 * again leniently (config_file.h).
 */
#include "tools/backup/s3/settings.h"

#include "base/fixed_text.h"

#include <stdlib.h>
#include <strings.h>

enum origin { VARIABLE, PROFILE, SERVICES };

/* The first row of a setting that has a value counts. The AWS CLI lacks the rows marked "ours". */
static const struct {
    enum s3_setting setting;
    enum origin origin;
    const char *block;
    const char *name;
} rows[] = {
    {S3_IGNORES_ENDPOINTS, VARIABLE, NULL, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"},
    {S3_IGNORES_ENDPOINTS, PROFILE, NULL, "ignore_configured_endpoint_urls"},
    {S3_REGION, VARIABLE, NULL, "AWS_REGION"},
    {S3_REGION, VARIABLE, NULL, "AWS_DEFAULT_REGION"},
    {S3_REGION, PROFILE, NULL, "region"},
    {S3_REGION, PROFILE, NULL, "default_region"}, /* ours */
    {S3_ENDPOINT, VARIABLE, NULL, "AWS_ENDPOINT_URL_S3"},
    {S3_ENDPOINT, VARIABLE, NULL, "AWS_ENDPOINT_URL"},
    {S3_ENDPOINT, SERVICES, "s3", "endpoint_url"},
    {S3_ENDPOINT, PROFILE, NULL, "endpoint_url_s3"}, /* ours */
    {S3_ENDPOINT, PROFILE, NULL, "endpoint_url"},
    {S3_ENDPOINT, PROFILE, "s3", "endpoint_url"}, /* ours, and that of a common plugin */
    {S3_STS_ENDPOINT, VARIABLE, NULL, "AWS_ENDPOINT_URL_STS"},
    {S3_STS_ENDPOINT, VARIABLE, NULL, "AWS_ENDPOINT_URL"},
    {S3_STS_ENDPOINT, SERVICES, "sts", "endpoint_url"},
    {S3_STS_ENDPOINT, PROFILE, NULL, "endpoint_url_sts"}, /* ours */
    {S3_STS_ENDPOINT, PROFILE, NULL, "endpoint_url"},
    {S3_STS_ENDPOINT, PROFILE, "sts", "endpoint_url"}, /* ours */
    {S3_AUTHORITIES, VARIABLE, NULL, "AWS_CA_BUNDLE"},
    {S3_AUTHORITIES, PROFILE, NULL, "ca_bundle"},
    {S3_ADDRESSING_STYLE, VARIABLE, NULL, "AWS_S3_ADDRESSING_STYLE"}, /* ours */
    {S3_ADDRESSING_STYLE, VARIABLE, NULL, "AWS_ADDRESSING_STYLE"},    /* ours */
    {S3_ADDRESSING_STYLE, PROFILE, "s3", "addressing_style"},
    {S3_ADDRESSING_STYLE, PROFILE, NULL, "s3_addressing_style"}, /* ours */
    {S3_ADDRESSING_STYLE, PROFILE, NULL, "addressing_style"},    /* ours */
    {S3_FIPS, VARIABLE, NULL, "AWS_USE_FIPS_ENDPOINT"},
    {S3_FIPS, PROFILE, NULL, "use_fips_endpoint"},
    {S3_DUALSTACK, PROFILE, "s3", "use_dualstack_endpoint"},
    {S3_DUALSTACK, VARIABLE, NULL, "AWS_USE_DUALSTACK_ENDPOINT"},
    {S3_DUALSTACK, PROFILE, NULL, "use_dualstack_endpoint"},
    {S3_STS_DUALSTACK, VARIABLE, NULL, "AWS_USE_DUALSTACK_ENDPOINT"},
    {S3_STS_DUALSTACK, PROFILE, NULL, "use_dualstack_endpoint"},
    {S3_ACCELERATE, PROFILE, "s3", "use_accelerate_endpoint"},
    /* All the rest are ours. */
    {S3_ENCRYPTION, VARIABLE, NULL, "AWS_S3_SSE"},
    {S3_ENCRYPTION, PROFILE, NULL, "s3_sse"},
    {S3_ENCRYPTION, PROFILE, "s3", "s3_sse"},
    {S3_KMS_KEY, VARIABLE, NULL, "AWS_S3_SSE_KMS_KEY_ID"},
    {S3_KMS_KEY, PROFILE, NULL, "s3_sse_kms_key_id"},
    {S3_KMS_KEY, PROFILE, "s3", "s3_sse_kms_key_id"},
};

struct reading {
    struct s3_files files;
    const char *profile;
    char **values;
    struct s3_identity *identity;
};

static void forget(char **values, enum s3_setting setting)
{
    free(values[setting]);
    values[setting] = NULL;
}

static bool is_true(const char *value)
{
    return value != NULL && strcasecmp(value, "true") == 0;
}

static bool read_settings(struct reading *reading, char *error, size_t error_size)
{
    char **values = reading->values;
    struct s3_scope profile = {S3_BOTH_FILES, S3_SECTION_PROFILE, reading->profile, NULL};
    char *name = s3_files_get(&reading->files, profile, "services");
    struct s3_scope services = {S3_BOTH_FILES, S3_SECTION_SERVICES, name, NULL};
    bool is_valid = true;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0] && is_valid; i++) {
        const enum s3_setting setting = rows[i].setting;
        if (values[setting] != NULL || ((setting == S3_ENDPOINT || setting == S3_STS_ENDPOINT) &&
                                        is_true(values[S3_IGNORES_ENDPOINTS]))) {
            continue;
        }
        profile.block = services.block = rows[i].block;
        if (rows[i].origin == VARIABLE) {
            values[setting] = s3_variable(rows[i].name);
        } else if (rows[i].origin == PROFILE) {
            values[setting] = s3_files_get(&reading->files, profile, rows[i].name);
        } else if (name != NULL) {
            values[setting] = s3_files_get(&reading->files, services, rows[i].name);
            is_valid = s3_files_have(&reading->files, services) ||
                       (setting == S3_STS_ENDPOINT &&
                        reading->identity->sources[0].values[S3_ROLE] == NULL) ||
                       EXPLAINED(false, error, error_size,
                                 "the config file lacks the section [services %.100s]", name);
        }
    }
    for (int setting = S3_IGNORES_ENDPOINTS; setting < S3_SETTING_COUNT; setting++) {
        if (!is_true(values[setting])) {
            forget(values, (enum s3_setting)setting);
        }
    }
    free(name);
    return is_valid;
}

/* Only kvapp knows these settings. A header that the AWS CLI ignores must not turn them off. */
static void read_encryption_leniently(struct reading *reading)
{
    s3_files_parse(&reading->files, true);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct s3_scope scope = {S3_BOTH_FILES, S3_SECTION_PROFILE, reading->profile,
                                       rows[i].block};
        const enum s3_setting setting = rows[i].setting;
        if ((setting == S3_ENCRYPTION || setting == S3_KMS_KEY) && rows[i].origin == PROFILE &&
            reading->values[setting] == NULL) {
            reading->values[setting] = s3_files_get(&reading->files, scope, rows[i].name);
        }
    }
}

static bool read_profile(struct reading *reading, bool is_lenient, char *error, size_t error_size)
{
    struct s3_files *files = &reading->files;
    const struct s3_scope scope = {S3_BOTH_FILES, S3_SECTION_PROFILE, reading->profile, NULL};
    s3_files_parse(files, is_lenient);
    if (strcmp(reading->profile, "default") != 0 && !s3_files_have(files, scope)) {
        return EXPLAINED(false, error, error_size,
                         "the profile [%.100s] (AWS_PROFILE) is not in AWS_CONFIG_FILE or "
                         "AWS_SHARED_CREDENTIALS_FILE, which default to the files in ~/.aws",
                         reading->profile);
    }
    bool is_read =
        s3_identity_find(reading->identity, files, reading->profile, error, error_size) &&
        read_settings(reading, error, error_size);
    if (files->multiline != NULL) {
        is_read = EXPLAINED(false, error, error_size,
                            "the value of %s continues on the next line, which is indented",
                            files->multiline);
    }
    if (!is_read) {
        s3_profile_done(reading->values, reading->identity);
    }
    return is_read;
}

/* The AWS CLI skips a file that it cannot read. That is only safe if the file is not needed. */
static bool check_files(const struct s3_files *files, bool is_reload, char *error,
                        size_t error_size)
{
    char *key = s3_variable("AWS_ACCESS_KEY_ID");
    char *token_file = s3_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    const bool needs_files = key == NULL && token_file == NULL;
    free(key);
    free(token_file);
    for (size_t i = 0; i < S3_BOTH_FILES; i++) {
        const struct s3_file *file = &files->at[i];
        if (file->error[0] != '\0' &&
            (file->is_missing ? is_reload && file->is_named : file->is_named || needs_files)) {
            return EXPLAINED(false, error, error_size, "%s", file->error);
        }
    }
    return true;
}

bool s3_profile_read(char *values[S3_SETTING_COUNT], struct s3_identity *identity, bool is_reload,
                     char *error, size_t error_size)
{
    memset(values, 0, S3_SETTING_COUNT * sizeof values[0]);
    *identity = (struct s3_identity){0};
    char *chosen = s3_variable("AWS_PROFILE");
    char *older = s3_variable("AWS_DEFAULT_PROFILE");
    struct reading reading = {
        .profile = chosen != NULL  ? chosen
                   : older != NULL ? older
                                   : "default",
        .values = values,
        .identity = identity,
    };
    char ignored[S3_FILE_ERROR_SIZE];
    s3_files_init(&reading.files);
    /* AWS's own tools disagree on which of the two variables wins. */
    const bool is_read =
        (older == NULL || strcmp(older, reading.profile) == 0 ||
         EXPLAINED(false, error, error_size,
                   "AWS_PROFILE and AWS_DEFAULT_PROFILE name different profiles; unset one")) &&
        check_files(&reading.files, is_reload, error, error_size) &&
        (read_profile(&reading, false, error, error_size) ||
         read_profile(&reading, true, ignored, sizeof ignored));
    if (is_read) {
        read_encryption_leniently(&reading);
    }
    s3_files_done(&reading.files);
    free(chosen);
    free(older);
    return is_read;
}

void s3_profile_done(char *values[S3_SETTING_COUNT], struct s3_identity *identity)
{
    for (int setting = 0; setting < S3_SETTING_COUNT; setting++) {
        forget(values, (enum s3_setting)setting);
    }
    s3_identity_done(identity);
}
