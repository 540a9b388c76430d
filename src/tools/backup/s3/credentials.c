/*
 * The files are read again for every request, which costs little next to a new connection. Keys
 * from STS or from a program are cached until shortly before they expire. If a renewal fails, the
 * old keys remain in use while they are valid, so a short outage of their source goes unnoticed.
 */
#include "tools/backup/s3/request.h"

#include "base/memory.h"
#include "io/tls.h"
#include "tools/backup/s3/config_file.h"

#include <pthread.h>
#include <stdio.h>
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

/* ---- STS ---- */

/* Gets the temporary keys of a role: AssumeRole and AssumeRoleWithWebIdentity of STS. */

enum { TOKEN_SIZE_MAX = 20000 /* the limit of STS */ };

/* Appends the token and a zero byte. */
static bool read_token(struct s3 *s3, const char *path, struct buf *out)
{
    struct buf text = {0};
    const char *cause = s3_files_read_text(path, &text);
    const struct slice token = s3_config_trimmed(buf_slice(&text));
    if (cause == NULL && (token.size == 0 || token.size > TOKEN_SIZE_MAX)) {
        cause = token.size == 0 ? "it is empty" : "it is too large for a token";
    }
    buf_append_slice(out, token);
    buf_put_u8(out, 0);
    buf_done(&text);
    /* The variable may have the token itself by mistake. Every JSON Web Token begins like this. */
    return cause == NULL ||
           s3_fail(s3, S3_REFUSED, "%.200s cannot be read: %s; check AWS_WEB_IDENTITY_TOKEN_FILE",
                   strncmp(path, "eyJ", 3) == 0 ? "the file" : path, cause);
}

static void put_field(const char *name, const char *value, struct buf *out)
{
    if (value != NULL) {
        buf_print(out, "&%s=", name);
        s3_put_encoded(value, out);
    }
}

/* `token` is NULL for AssumeRole. */
static void put_form(char *const *source, const char *token, struct buf *out)
{
    char session[32];
    (void)snprintf(session, sizeof session, "kvapp-%lld", (long long)time(NULL));
    buf_print(out, "Action=AssumeRole%s&Version=2011-06-15",
              token == NULL ? "" : "WithWebIdentity");
    put_field("RoleArn", source[S3_ROLE], out);
    put_field("WebIdentityToken", token, out);
    put_field("RoleSessionName",
              source[S3_SESSION_NAME] != NULL ? source[S3_SESSION_NAME] : session, out);
    put_field("ExternalId", source[S3_EXTERNAL_ID], out);
    put_field("DurationSeconds", source[S3_DURATION], out);
}

static bool ask(struct s3 *sts, char *const *source, const struct s3_keys *signer,
                struct s3_keys *ret_keys)
{
    struct buf token = {0};
    struct buf form = {0};
    bool has_keys = signer != NULL || read_token(sts, source[S3_TOKEN_FILE], &token);
    if (has_keys) {
        put_form(source, (const char *)token.data, &form);
        const struct s3_keys hidden = {.token = (char *)token.data};
        struct s3_request request = {
            .target.method = "POST",
            .keys = signer != NULL ? signer : &hidden,
            .text = buf_slice(&form),
            .result = signer != NULL ? "AssumeRoleResponse" : "AssumeRoleWithWebIdentityResponse",
        };
        has_keys = s3_request_run(sts, &request);
        const char *mistake =
            has_keys ? s3_keys_from_xml((const char *)request.answer.data, ret_keys) : NULL;
        if (mistake != NULL) {
            has_keys =
                s3_fail(sts, S3_REFUSED, "the response from %s %s; check AWS_ENDPOINT_URL_STS",
                        sts->settings.address, mistake);
        }
        s3_request_done(&request);
    }
    buf_done(&form);
    buf_done(&token);
    return has_keys;
}

/* `signer` is NULL if the source has a token file. That file is read each time, because Kubernetes
 * rotates the token. After a failure, see s3->failure and s3->error. */
static bool s3_sts_assume(struct s3 *s3, const struct s3_source *source,
                          const struct s3_keys *signer, struct s3_keys *ret_keys)
{
    /* STS has the same transport, retries and error format as S3. */
    struct s3 sts = {.interrupted = s3->interrupted, .failure = S3_REFUSED, .io = s3->io};
    const struct io_tls_options options = {.authorities = s3->settings.values[S3_AUTHORITIES]};
    const bool has_keys =
        s3_settings_init_sts(&sts.settings, &s3->settings, sts.error, sizeof sts.error) &&
        (!sts.settings.uses_tls ||
         io_tls_new(s3->io, &options, sts.error, sizeof sts.error, &sts.tls) == 0) &&
        ask(&sts, source->values, signer, ret_keys);
    io_tls_free(sts.tls);
    s3_settings_done(&sts.settings);
    s3->retry_after_s = sts.retry_after_s;
    return has_keys || s3_fail(s3, sts.failure == S3_PASSING ? S3_PASSING : S3_REFUSED,
                               "cannot assume the role: %s", sts.error);
}

/* ---- the cache ---- */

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
