/*
 * The files are read again for every request, which costs little next to a new connection. Keys
 * from STS or from a program are cached until shortly before they expire. If a renewal fails, the
 * old keys remain in use while they are valid, so a short outage of their source goes unnoticed.
 */
#include "tools/backup/s3/credentials.h"

#include "base/memory.h"
#include "tools/backup/s3/credential_process.h"
#include "tools/backup/s3/failure.h"
#include "tools/backup/s3/web_identity.h"

#include <stdlib.h>

enum {
    RENEW_EARLY_S = 10 * 60, /* or after half of their lifetime, if that is later */
    RENEW_RETRY_S = 60,
    PROCESS_TIMEOUT_S = 60,
};

struct s3_credentials {
    char *source[S3_SETTING_COUNT];
    struct s3_keys keys; /* all zeros: there are none */
    time_t renew_at;     /* if the keys expire */
};

struct s3_credentials *s3_credentials_new(const struct s3_settings *settings)
{
    struct s3_credentials *credentials = memory_new(1, sizeof *credentials);
    for (size_t i = 0; i < S3_REGION; i++) {
        const char *value = settings->values[i];
        credentials->source[i] = value == NULL ? NULL : memory_copy_string(value);
    }
    return credentials;
}

void s3_credentials_free(struct s3_credentials *credentials)
{
    if (credentials != NULL) {
        s3_profile_done(credentials->source);
        s3_keys_done(&credentials->keys);
        free(credentials);
    }
}

void s3_credentials_discard(struct s3_credentials *credentials)
{
    s3_keys_done(&credentials->keys);
}

/* A file that is missing or incomplete may be in the middle of an update, so it changes nothing. */
static void reload(struct s3_credentials *credentials)
{
    char *values[S3_SETTING_COUNT];
    char ignored[512];
    if (!s3_profile_read(values, true, ignored, sizeof ignored)) {
        return;
    }
    for (size_t i = 0; i < S3_REGION; i++) {
        char *old = credentials->source[i];
        if (old == NULL || values[i] == NULL ? old != values[i] : strcmp(old, values[i]) != 0) {
            s3_credentials_discard(credentials);
        }
        credentials->source[i] = values[i];
        values[i] = old;
    }
    s3_profile_done(values);
}

static bool are_valid(const struct s3_keys *keys)
{
    return keys->id != NULL && (keys->expires == 0 || time(NULL) < keys->expires);
}

/* The caller releases `keys` after a failure, too. */
static bool fetch(struct s3 *s3, struct s3_keys *keys)
{
    char *const *source = s3->credentials->source;
    if (source[S3_KEY_ID] != NULL) {
        *keys = s3_keys_of(source[S3_KEY_ID], source[S3_SECRET], source[S3_TOKEN]);
    } else if (source[S3_TOKEN_FILE] != NULL) {
        if (!s3_web_identity_assume(s3, source, keys)) {
            return false;
        }
    } else if (!s3_credential_process_run(source[S3_PROCESS], PROCESS_TIMEOUT_S, s3->interrupted,
                                          s3->error, sizeof s3->error, keys)) {
        s3->failure = S3_REFUSED;
        return false;
    }
    return are_valid(keys) ||
           s3_fail(s3, S3_REFUSED,
                   "the credentials from %s have already expired; check their source and the clock "
                   "of this machine",
                   source[S3_PROCESS] != NULL ? "credential_process" : "STS");
}

static time_t earlier(time_t a, time_t b)
{
    return a < b ? a : b;
}

const struct s3_keys *s3_credentials_get(struct s3 *s3, bool is_brief)
{
    struct s3_credentials *credentials = s3->credentials;
    struct s3_keys *keys = &credentials->keys;
    reload(credentials);
    if (are_valid(keys) && (keys->expires == 0 || is_brief || time(NULL) < credentials->renew_at)) {
        return keys;
    }
    struct s3_keys fresh = {0};
    const bool is_renewed = fetch(s3, &fresh);
    const time_t now = time(NULL);
    if (is_renewed) {
        s3_keys_done(keys);
        *keys = fresh;
        credentials->renew_at = keys->expires - earlier(RENEW_EARLY_S, (keys->expires - now) / 2);
        return keys;
    }
    s3_keys_done(&fresh);
    credentials->renew_at = now + earlier(RENEW_RETRY_S, (keys->expires - now) / 2);
    return are_valid(keys) ? keys : NULL;
}
