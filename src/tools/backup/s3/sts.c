#include "tools/backup/s3/sts.h"

#include "io/tls.h"
#include "tools/backup/s3/config_file.h"
#include "tools/backup/s3/failure.h"

#include <stdio.h>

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

bool s3_sts_assume(struct s3 *s3, const struct s3_source *source, const struct s3_keys *signer,
                   struct s3_keys *ret_keys)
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
