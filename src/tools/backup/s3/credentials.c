/*
 * The files are read again for every request, which costs little next to a new connection. Keys
 * from STS or from a program are cached until shortly before they expire. If a renewal fails, the
 * old keys remain in use while they are valid, so a short outage of their source goes unnoticed.
 */
#include "tools/backup/s3/credentials.h"

#include "base/memory.h"
#include "tools/backup/s3/credential_process.h"
#include "tools/backup/s3/failure.h"
#include "tools/backup/s3/sts.h"

#include <pthread.h>
#include <stdlib.h>

enum {
    RENEW_EARLY_S = 10 * 60, /* or after half of their lifetime, if that is later */
    RENEW_RETRY_S = 60,
    PROCESS_TIMEOUT_S = 60,
};

struct cached_keys {
    struct s3_keys keys; /* all zeros: there are none */
    time_t renew_at;     /* if the keys expire */
};

struct key_cache {
    pthread_mutex_t mutex; /* is held during a renewal, so that only one thread asks */
    struct s3_identity identity;
    struct cached_keys at[S3_SOURCES_MAX]; /* for each source of the identity */
};

static struct key_cache cache = {.mutex = PTHREAD_MUTEX_INITIALIZER};

struct s3_credentials {
    struct s3_identity identity; /* as it was last read */
    struct s3_keys keys;         /* a copy, which other threads do not change */
};

struct s3_credentials *s3_credentials_new(const struct s3_settings *settings)
{
    struct s3_credentials *credentials = memory_new(1, sizeof *credentials);
    (void)s3_identity_assign(&credentials->identity, &settings->identity);
    return credentials;
}

void s3_credentials_free(struct s3_credentials *credentials)
{
    if (credentials != NULL) {
        s3_identity_done(&credentials->identity);
        s3_keys_done(&credentials->keys);
        free(credentials);
    }
}

static bool are_valid(const struct s3_keys *keys)
{
    return keys->id != NULL && (keys->expires == 0 || time(NULL) < keys->expires);
}

static bool are_fresh(const struct cached_keys *cached, bool is_brief)
{
    return are_valid(&cached->keys) &&
           (cached->keys.expires == 0 || is_brief || time(NULL) < cached->renew_at);
}

/* A file that is missing or incomplete may be in the middle of an update, so it changes nothing. */
static void reload(struct s3 *s3)
{
    char *values[S3_SETTING_COUNT];
    struct s3_identity identity;
    char ignored[S3_FILE_ERROR_SIZE];
    const bool is_read = s3_profile_read(values, &identity, true, ignored, sizeof ignored);
    if (is_read) {
        (void)s3_identity_assign(&s3->credentials->identity, &identity);
        s3_profile_done(values, &identity);
    }
    if (s3_identity_assign(&cache.identity, &s3->credentials->identity)) {
        for (size_t i = 0; i < S3_SOURCES_MAX; i++) {
            s3_keys_done(&cache.at[i].keys);
        }
    }
}

/* The caller releases `keys` after a failure, too. */
static bool fetch(struct s3 *s3, size_t position, struct s3_keys *keys)
{
    const struct s3_source *source = &cache.identity.sources[position];
    char *const *values = source->values;
    if (values[S3_KEY_ID] != NULL) {
        *keys = s3_keys_of(values[S3_KEY_ID], values[S3_SECRET], values[S3_TOKEN]);
    } else if (values[S3_ROLE] != NULL) {
        const bool is_last = position + 1 == cache.identity.count;
        struct s3_keys *signer = is_last ? NULL : &cache.at[position + 1].keys;
        if (signer != NULL && !are_valid(signer)) {
            return false; /* with the error of that source */
        }
        if (!s3_sts_assume(s3, source, signer, keys)) {
            if (signer != NULL && s3->failure != S3_PASSING) {
                s3_keys_done(signer); /* They may have been revoked. */
            }
            return false;
        }
    } else if (!s3_credential_process_run(values[S3_PROCESS], PROCESS_TIMEOUT_S, s3->interrupted,
                                          s3->error, sizeof s3->error, keys)) {
        s3->failure = S3_REFUSED;
        return false;
    }
    return are_valid(keys) ||
           s3_fail(s3, S3_REFUSED,
                   "the credentials from %s have already expired; check their source and the clock "
                   "of this machine",
                   values[S3_PROCESS] != NULL ? "credential_process" : "STS");
}

static time_t earlier(time_t a, time_t b)
{
    return a < b ? a : b;
}

static void renew(struct s3 *s3, size_t position)
{
    struct cached_keys *cached = &cache.at[position];
    struct s3_keys fresh = {0};
    const bool is_renewed = fetch(s3, position, &fresh);
    const time_t now = time(NULL);
    if (is_renewed) {
        s3_keys_done(&cached->keys);
        cached->keys = fresh;
        cached->renew_at = fresh.expires - earlier(RENEW_EARLY_S, (fresh.expires - now) / 2);
    } else {
        s3_keys_done(&fresh);
        cached->renew_at = now + earlier(RENEW_RETRY_S, (cached->keys.expires - now) / 2);
    }
}

const struct s3_keys *s3_credentials_get(struct s3 *s3, bool is_brief)
{
    if (pthread_mutex_trylock(&cache.mutex) != 0) {
        if (are_valid(&s3->credentials->keys)) {
            return &s3->credentials->keys; /* Another thread's renewal may take a minute. */
        }
        (void)pthread_mutex_lock(&cache.mutex);
    }
    reload(s3);
    size_t stale = 0;
    while (stale < cache.identity.count && !are_fresh(&cache.at[stale], is_brief)) {
        stale++;
    }
    while (stale > 0) {
        renew(s3, --stale);
    }
    const struct s3_keys *keys = &cache.at[0].keys;
    s3_keys_done(&s3->credentials->keys);
    if (are_valid(keys)) {
        s3->credentials->keys = s3_keys_of(keys->id, keys->secret, keys->token);
        s3->credentials->keys.expires = keys->expires;
    }
    (void)pthread_mutex_unlock(&cache.mutex);
    return s3->credentials->keys.id != NULL ? &s3->credentials->keys : NULL;
}

static bool is_same(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

void s3_credentials_discard(struct s3 *s3)
{
    (void)pthread_mutex_lock(&cache.mutex);
    struct s3_keys *keys = &cache.at[0].keys;
    if (is_same(keys->id, s3->credentials->keys.id) &&
        is_same(keys->secret, s3->credentials->keys.secret) &&
        is_same(keys->token, s3->credentials->keys.token)) {
        s3_keys_done(keys);
    }
    (void)pthread_mutex_unlock(&cache.mutex);
    s3_keys_done(&s3->credentials->keys);
}
