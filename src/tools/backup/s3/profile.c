#include "tools/backup/s3/profile.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/text_encoding.h"
#include "tools/backup/s3/config_file.h"
#include "tools/backup/s3/keys.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define CREDENTIALS_VARIABLE "AWS_SHARED_CREDENTIALS_FILE"
#define CONFIG_VARIABLE "AWS_CONFIG_FILE"

/* In order of precedence. A file may have these names in any case, and without AWS_. */
static const struct {
    const char *name;
    enum s3_setting setting;
    bool is_only_in_files;
} variables[] = {
    {"AWS_ACCESS_KEY_ID", S3_KEY_ID, false},
    {"AWS_SECRET_ACCESS_KEY", S3_SECRET, false},
    {"AWS_SESSION_TOKEN", S3_TOKEN, false},
    {"AWS_WEB_IDENTITY_TOKEN_FILE", S3_TOKEN_FILE, false},
    {"AWS_ROLE_ARN", S3_ROLE, false},
    {"AWS_ROLE_SESSION_NAME", S3_SESSION_NAME, false},
    {"AWS_CREDENTIAL_PROCESS", S3_PROCESS, true},
    {"AWS_REGION", S3_REGION, false},
    {"AWS_DEFAULT_REGION", S3_REGION, false},
    {"AWS_ENDPOINT_URL_S3", S3_ENDPOINT, false},
    {"AWS_ENDPOINT_URL", S3_ENDPOINT, false},
    {"AWS_ENDPOINT_URL_STS", S3_STS_ENDPOINT, false},
    {"AWS_ENDPOINT_URL", S3_STS_ENDPOINT, false},
    {"AWS_CA_BUNDLE", S3_AUTHORITIES, false},
    {"AWS_S3_ADDRESSING_STYLE", S3_ADDRESSING_STYLE, false},
    {"AWS_ADDRESSING_STYLE", S3_ADDRESSING_STYLE, false},
    {"AWS_S3_SSE", S3_ENCRYPTION, false},
    {"AWS_S3_SSE_KMS_KEY_ID", S3_KMS_KEY, false},
    {"AWS_SERVICES", S3_SERVICES, true},
};

enum {
    VARIABLES = sizeof variables / sizeof variables[0],
    FILE_SIZE_MAX = 4 * 1024 * 1024,
    READ_SIZE = 16 * 1024,
    NAME_SIZE = 64,
};

/* Returns NULL for a variable that is empty or not set. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

static const char *profile_name(void)
{
    const char *chosen = variable("AWS_PROFILE");
    return chosen != NULL ? chosen : "default";
}

/* The first value of a setting counts. */
static void offer(char **values, enum s3_setting setting, struct slice text)
{
    if (values[setting] == NULL && text.size > 0) {
        values[setting] = memory_new(1, text.size + 1);
        memcpy(values[setting], text.data, text.size);
    }
}

static void forget(char **values, int first, int last)
{
    for (int i = first; i <= last; i++) {
        free(values[i]);
        values[i] = NULL;
    }
}

static bool has_a_key(char *const *values)
{
    return values[S3_KEY_ID] != NULL || values[S3_SECRET] != NULL;
}

/* ---- files ---- */

const char *s3_profile_read_text(const char *path, struct buf *out)
{
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return strerror(errno);
    }
    struct buf raw = {0};
    ssize_t got;
    do {
        got = read(file, buf_reserve(&raw, READ_SIZE), READ_SIZE);
        raw.size += got > 0 ? (size_t)got : 0;
    } while (got > 0 ? raw.size <= FILE_SIZE_MAX : got < 0 && errno == EINTR);
    const char *cause = got < 0   ? strerror(errno)
                        : got > 0 ? "it is larger than 4 MiB"
                                  : text_decode(buf_slice(&raw), out);
    (void)close(file);
    buf_done(&raw);
    return cause;
}

/* Records the entry in `found`, which has an element for each variable. */
static void match(const struct s3_config_entry *entry, struct slice found[VARIABLES])
{
    char name[NAME_SIZE];
    const bool is_for_sts = slice_is_word(entry->block, "sts");
    if (entry->block.size > 0 && slice_is_word(entry->name, "endpoint_url")) {
        if (!is_for_sts && !slice_is_word(entry->block, "s3")) {
            return;
        }
        (void)snprintf(name, sizeof name, "endpoint_url_%s", is_for_sts ? "sts" : "s3");
    } else {
        text_copy(name, sizeof name, entry->name);
    }
    for (size_t i = 0; i < VARIABLES; i++) {
        const enum s3_setting setting = variables[i].setting;
        if (found[i].size == 0 && (strcasecmp(name, variables[i].name) == 0 ||
                                   strcasecmp(name, variables[i].name + strlen("AWS_")) == 0)) {
            /* Other providers allow any character in a secret. A command keeps its quotes. */
            found[i] = setting == S3_SECRET ? entry->value : s3_config_uncommented(entry->value);
            found[i] = setting == S3_PROCESS ? found[i] : s3_config_unquoted(found[i]);
        }
    }
}

/* Reads a section, and the lines before the first section. */
static void read_section(struct slice text, const char *kind, struct slice section,
                         struct slice found[VARIABLES])
{
    struct s3_config_file file = {.text = text};
    while (s3_config_file_next(&file)) {
        if (file.entry.kind.size == 0 ||
            (slice_is_word(file.entry.kind, kind) && slice_equal(file.entry.section, section))) {
            match(&file.entry, found);
        }
    }
}

/* The three keys belong together, so a file's keys count only if there are none yet. */
static void read_profile(char **values, struct slice text)
{
    struct slice found[VARIABLES] = {0};
    read_section(text, "profile", slice_of_string(profile_name()), found);
    for (size_t i = 0; i < VARIABLES; i++) {
        if (variables[i].setting == S3_SERVICES && found[i].size > 0) {
            read_section(text, "services", found[i], found);
        }
    }
    const bool wants_keys = !has_a_key(values);
    for (size_t i = 0; i < VARIABLES; i++) {
        if (wants_keys || variables[i].setting > S3_TOKEN) {
            offer(values, variables[i].setting, found[i]);
        }
    }
}

/* Reads the file that the variable names, or else ~/`usual` unless that is NULL. A file that
 * is not required may be missing, but must otherwise be readable. */
static bool read_file(char **values, const char *name, const char *usual, bool is_required,
                      bool is_reload, char *error, size_t error_size)
{
    const char *path = variable(name);
    const char *home = variable("HOME");
    char in_home[PATH_MAX];
    struct stat found;
    is_required = is_required && path != NULL;
    if (home != NULL && (path == NULL ? usual != NULL : strncmp(path, "~/", 2) == 0)) {
        (void)snprintf(in_home, sizeof in_home, "%s/%s", home, path == NULL ? usual : path + 2);
        path = in_home;
    }
    const bool exists = path != NULL && stat(path, &found) == 0;
    if (!exists && !is_required) {
        return true;
    }
    struct buf text = {0};
    const char *cause = is_reload && exists && S_ISFIFO(found.st_mode)
                            ? "it is a pipe"
                            : s3_profile_read_text(path, &text);
    if (cause == NULL) {
        read_profile(values, buf_slice(&text));
    }
    buf_done(&text);
    /* The variable may have the content of the file by mistake. */
    return cause == NULL ||
           EXPLAINED(false, error, error_size, "%.200s cannot be read: %s; check %s",
                     strpbrk(path, "=\n") == NULL ? path : "the file", cause, name);
}

/* ---- the source of credentials ---- */

static bool explain_missing(char *error, size_t error_size)
{
    return EXPLAINED(
        false, error, error_size,
        "no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_ROLE_ARN and "
        "AWS_WEB_IDENTITY_TOKEN_FILE, or put keys or a credential_process in the profile [%.100s] "
        "(AWS_PROFILE) of " CREDENTIALS_VARIABLE " or " CONFIG_VARIABLE
        ", which default to the files in ~/.aws",
        profile_name());
}

/* Keeps one source. Keys in the config file come last, as in the AWS CLI. */
static bool choose_source(char **values, bool prefers_keys, char *error, size_t error_size)
{
    if (prefers_keys ||
        (values[S3_TOKEN_FILE] == NULL && values[S3_ROLE] == NULL && values[S3_PROCESS] == NULL)) {
        forget(values, S3_TOKEN_FILE, S3_PROCESS);
        if (values[S3_KEY_ID] == NULL || values[S3_SECRET] == NULL) {
            return explain_missing(error, error_size);
        }
        return (s3_fits_header(values[S3_KEY_ID]) && s3_fits_header(values[S3_TOKEN])) ||
               EXPLAINED(false, error, error_size,
                         "AWS_ACCESS_KEY_ID or AWS_SESSION_TOKEN contains a line break, a no-break "
                         "space or another invalid character");
    }
    forget(values, S3_KEY_ID, S3_TOKEN);
    if (values[S3_TOKEN_FILE] != NULL) {
        forget(values, S3_PROCESS, S3_PROCESS);
        return values[S3_ROLE] != NULL ||
               EXPLAINED(false, error, error_size,
                         "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN, the role to assume");
    }
    return values[S3_ROLE] == NULL ||
           EXPLAINED(false, error, error_size,
                     "AWS_ROLE_ARN or role_arn needs AWS_WEB_IDENTITY_TOKEN_FILE; to assume a role "
                     "in another way, use a profile with credential_process = aws configure "
                     "export-credentials --profile NAME");
}

bool s3_profile_read(char *values[S3_SETTING_COUNT], bool is_reload, char *error, size_t error_size)
{
    memset(values, 0, S3_SETTING_COUNT * sizeof values[0]);
    for (size_t i = 0; i < VARIABLES; i++) {
        const char *value = variables[i].is_only_in_files ? NULL : variable(variables[i].name);
        if (value != NULL) {
            /* Secrets often end with a line break, and some tools pass on the quotes of a file. */
            offer(values, variables[i].setting, s3_config_unquoted(slice_of_string(value)));
        }
    }
    const bool uses_home = !has_a_key(values) && values[S3_TOKEN_FILE] == NULL &&
                           variable(CREDENTIALS_VARIABLE) == NULL;
    bool is_read = read_file(values, CREDENTIALS_VARIABLE, uses_home ? ".aws/credentials" : NULL,
                             true, is_reload, error, error_size);
    const bool prefers_keys = has_a_key(values);
    const bool needs_config =
        !prefers_keys && values[S3_TOKEN_FILE] == NULL && values[S3_PROCESS] == NULL;
    is_read = is_read &&
              read_file(values, CONFIG_VARIABLE, uses_home ? ".aws/config" : NULL, needs_config,
                        is_reload, error, error_size) &&
              choose_source(values, prefers_keys, error, error_size);
    if (!is_read) {
        s3_profile_done(values);
    }
    return is_read;
}

void s3_profile_done(char *values[S3_SETTING_COUNT])
{
    forget(values, 0, S3_SETTING_COUNT - 1);
}
