/*
 *     1  keys in the environment               5  keys in the credentials file
 *     2  role_arn with source_profile          6  login_session: refused
 *     3  a web identity token                  7  credential_process
 *     4  single sign-on: refused               8  keys in the config file
 *
 * For a source profile, only sources 2 to 8 apply, and environment variables are ignored. If a
 * source profile has keys, its own role is ignored, so a profile can be its own source.
 */
#include "tools/backup/s3/identity.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "tools/backup/s3/keys.h"

#include <stdlib.h>

#define USE_THE_CLI                                                                                \
    "in another profile, set credential_process = aws configure export-credentials --profile NAME"

struct search {
    struct s3_files *files;
    const char *profile; /* the present one */
    bool is_first;       /* It is the one that the user has chosen. */
    struct s3_source *source;
    char *error;
    size_t error_size;
};

enum outcome { NOT_SET, FOUND, REFUSED };

#define REFUSE(search, ...)                                                                        \
    EXPLAINED((enum outcome)REFUSED, (search)->error, (search)->error_size, __VA_ARGS__)

static char *get_from(struct search *search, enum s3_file_id file, const char *name)
{
    const struct s3_scope scope = {file, S3_SECTION_PROFILE, search->profile, NULL};
    return s3_files_get(search->files, scope, name);
}

static char *get(struct search *search, const char *name)
{
    return get_from(search, S3_BOTH_FILES, name);
}

static bool has(struct search *search, const char *name)
{
    char *value = get(search, name);
    const bool is_set = value != NULL;
    free(value);
    return is_set;
}

static char *get_variable_or(struct search *search, const char *variable, const char *name)
{
    char *value = search->is_first ? s3_variable(variable) : NULL;
    return value != NULL ? value : get(search, name);
}

static bool has_variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0';
}

/* ---- sources ---- */

static enum outcome check_keys(struct search *search)
{
    char *const *values = search->source->values;
    if (!s3_fits_header(values[S3_KEY_ID]) || !s3_fits_header(values[S3_TOKEN])) {
        return REFUSE(search, "AWS_ACCESS_KEY_ID or AWS_SESSION_TOKEN contains a line break, a "
                              "no-break space or another invalid character");
    }
    return FOUND;
}

static enum outcome try_variables(struct search *search)
{
    char **values = search->source->values;
    values[S3_KEY_ID] = search->is_first ? s3_variable("AWS_ACCESS_KEY_ID") : NULL;
    if (values[S3_KEY_ID] == NULL) {
        return NOT_SET;
    }
    values[S3_SECRET] = s3_variable("AWS_SECRET_ACCESS_KEY");
    values[S3_TOKEN] = s3_variable("AWS_SECURITY_TOKEN");
    values[S3_TOKEN] =
        values[S3_TOKEN] != NULL ? values[S3_TOKEN] : s3_variable("AWS_SESSION_TOKEN");
    return values[S3_SECRET] != NULL
               ? check_keys(search)
               : REFUSE(search, "the S3 credentials are incomplete; set AWS_ACCESS_KEY_ID and "
                                "AWS_SECRET_ACCESS_KEY, or neither");
}

/* The three keys belong together, so they come from the same file. */
static enum outcome try_file(struct search *search, enum s3_file_id file)
{
    char **values = search->source->values;
    values[S3_KEY_ID] = get_from(search, file, "aws_access_key_id");
    if (values[S3_KEY_ID] == NULL) {
        return NOT_SET;
    }
    values[S3_SECRET] = get_from(search, file, "aws_secret_access_key");
    values[S3_TOKEN] = get_from(search, file, "aws_security_token");
    if (values[S3_TOKEN] == NULL) {
        values[S3_TOKEN] = get_from(search, file, "aws_session_token");
    }
    return values[S3_SECRET] != NULL ? check_keys(search)
                                     : REFUSE(search,
                                              "the profile [%.100s] has aws_access_key_id without "
                                              "aws_secret_access_key",
                                              search->profile);
}

static enum outcome try_credentials_file(struct search *search)
{
    return try_file(search, S3_CREDENTIALS_FILE);
}

static enum outcome try_config_file(struct search *search)
{
    return try_file(search, S3_CONFIG_FILE);
}

static enum outcome refuse_if_set(struct search *search, const char *name)
{
    return has(search, name) ? REFUSE(search,
                                      "the profile [%.100s] has %s, which kvapp does not "
                                      "support; " USE_THE_CLI,
                                      search->profile, name)
                             : NOT_SET;
}

static enum outcome try_role(struct search *search)
{
    const bool has_source = has(search, "source_profile");
    const bool has_other_source = has(search, "credential_source");
    if (!has(search, "role_arn") || has(search, "web_identity_token_file") ||
        (search->is_first
             ? !has_source && !has_other_source && has_variable("AWS_WEB_IDENTITY_TOKEN_FILE")
             : has(search, "aws_access_key_id") || has(search, "aws_secret_access_key"))) {
        return NOT_SET;
    }
    if (refuse_if_set(search, "credential_source") == REFUSED ||
        refuse_if_set(search, "mfa_serial") == REFUSED) {
        return REFUSED;
    }
    char **values = search->source->values;
    values[S3_ROLE] = get(search, "role_arn");
    values[S3_SESSION_NAME] = get(search, "role_session_name");
    values[S3_EXTERNAL_ID] = get(search, "external_id");
    values[S3_DURATION] = get(search, "duration_seconds");
    return has_source ? FOUND
                      : REFUSE(search,
                               "role_arn in the profile [%.100s] needs source_profile or "
                               "web_identity_token_file",
                               search->profile);
}

static enum outcome try_web_identity(struct search *search)
{
    char **values = search->source->values;
    values[S3_TOKEN_FILE] =
        get_variable_or(search, "AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file");
    if (values[S3_TOKEN_FILE] == NULL) {
        return NOT_SET;
    }
    values[S3_ROLE] = get_variable_or(search, "AWS_ROLE_ARN", "role_arn");
    values[S3_SESSION_NAME] = get_variable_or(search, "AWS_ROLE_SESSION_NAME", "role_session_name");
    return values[S3_ROLE] != NULL
               ? FOUND
               : REFUSE(search,
                        "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN, the role to assume");
}

static enum outcome try_single_sign_on(struct search *search)
{
    return refuse_if_set(search, "sso_account_id") == REFUSED
               ? REFUSED
               : refuse_if_set(search, "sso_role_name");
}

static enum outcome try_login(struct search *search)
{
    return refuse_if_set(search, "login_session");
}

static enum outcome try_process(struct search *search)
{
    search->source->values[S3_PROCESS] = get(search, "credential_process");
    return search->source->values[S3_PROCESS] != NULL ? FOUND : NOT_SET;
}

static enum outcome explain_nothing(struct search *search)
{
    if (!search->is_first) {
        return REFUSE(search, "the source_profile [%.100s] does not exist or has no credentials",
                      search->profile);
    }
    for (size_t i = 0; i < S3_BOTH_FILES; i++) {
        const struct s3_file *file = &search->files->at[i];
        if (file->is_named && file->is_missing) {
            return REFUSE(search, "no S3 credentials; %s", file->error);
        }
    }
    if (has_variable("AWS_ROLE_ARN")) {
        return REFUSE(search, "AWS_ROLE_ARN needs AWS_WEB_IDENTITY_TOKEN_FILE; to assume a role in "
                              "another way, use a profile with role_arn and source_profile");
    }
    if (has_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") ||
        has_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")) {
        return REFUSE(search, "kvapp does not support container credentials "
                              "(AWS_CONTAINER_CREDENTIALS_*); " USE_THE_CLI);
    }
    return REFUSE(
        search,
        "no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE, or put keys or a credential_process "
        "in the profile [%.100s] (AWS_PROFILE) of AWS_SHARED_CREDENTIALS_FILE or "
        "AWS_CONFIG_FILE, which default to the files in ~/.aws",
        search->profile);
}

typedef enum outcome (*attempt_fn)(struct search *search);

static bool find_source(struct search *search)
{
    static const attempt_fn attempts[] = {
        try_variables, try_role,    try_web_identity, try_single_sign_on, try_credentials_file,
        try_login,     try_process, try_config_file,  explain_nothing,
    };
    enum outcome outcome = NOT_SET;
    for (size_t i = 0; outcome == NOT_SET; i++) {
        outcome = attempts[i](search);
    }
    return outcome == FOUND;
}

/* ---- identities ---- */

bool s3_identity_find(struct s3_identity *identity, struct s3_files *files, const char *profile,
                      char *error, size_t error_size)
{
    struct search search = {.files = files, .error = error, .error_size = error_size};
    char *name = memory_copy_string(profile);
    bool is_found = true;
    while (is_found && name != NULL && identity->count < S3_SOURCES_MAX) {
        search.profile = name;
        search.is_first = identity->count == 0;
        search.source = &identity->sources[identity->count++];
        is_found = find_source(&search);
        char *const *values = search.source->values;
        char *next = values[S3_ROLE] != NULL && values[S3_TOKEN_FILE] == NULL
                         ? get(&search, "source_profile")
                         : NULL;
        free(name);
        name = next;
    }
    const bool has_end = name == NULL;
    free(name);
    return is_found &&
           (has_end || EXPLAINED(false, error, error_size,
                                 "source_profile leads from the profile [%.100s] into a "
                                 "loop, or through more than %d profiles",
                                 profile, S3_SOURCES_MAX));
}

void s3_identity_done(struct s3_identity *identity)
{
    (void)s3_identity_assign(identity, &(struct s3_identity){0});
}

bool s3_identity_assign(struct s3_identity *to, const struct s3_identity *from)
{
    bool has_changed = false;
    for (size_t i = 0; i < S3_SOURCES_MAX; i++) {
        for (size_t field = 0; field < S3_SOURCE_FIELDS; field++) {
            char **old = &to->sources[i].values[field];
            const char *value = from->sources[i].values[field];
            if (*old == NULL || value == NULL ? *old != value : strcmp(*old, value) != 0) {
                free(*old);
                *old = value == NULL ? NULL : memory_copy_string(value);
                has_changed = true;
            }
        }
    }
    to->count = from->count;
    return has_changed;
}
