/* Reports a failed S3 request: sets s3->failure, and writes the cause and remedy to s3->error. */
#include "tools/backup/s3/request.h"

#include "tools/backup/s3/xml.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

bool s3_fail(struct s3 *s3, enum s3_failure failure, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(s3->error, sizeof s3->error, format, arguments);
    va_end(arguments);
    s3->failure = failure;
    return false;
}

bool s3_fail_as_other_server(struct s3 *s3)
{
    return s3_fail(s3, S3_REFUSED, "%s did not send an %s response; check %s", s3->settings.address,
                   s3->settings.is_for_sts ? "STS" : "S3",
                   s3_settings_endpoint_variable(&s3->settings));
}

static bool is_transient(unsigned status)
{
    return (status >= 500 && status != 501) || status == 429 || status == 408;
}

void s3_fail_by_proxy(struct s3 *s3, const struct http_response *response)
{
    const char *proxy = s3->settings.proxy.address;
    if (response->state == RESPONSE_MALFORMED) {
        s3_fail(s3, S3_REFUSED, "%s is not an HTTP proxy; check HTTPS_PROXY", proxy);
        return;
    }
    s3->retry_after_s = http_response_retry_after_s(response, time(NULL));
    s3_fail(s3, is_transient(response->status) ? S3_PASSING : S3_REFUSED,
            "the proxy %s returned %u for %s; %s", proxy, response->status, s3->settings.address,
            response->status == 407 ? "set HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT"
                                    : "check its access rules, or add the host to NO_PROXY");
}

/* ---- errors of S3 ---- */

static const char virtual_remedy[] = "set AWS_S3_ADDRESSING_STYLE=virtual";
static const char kms_remedy[] =
    "check that the KMS key (AWS_S3_SSE_KMS_KEY_ID) is enabled, is in the bucket's region, and "
    "allows kms:GenerateDataKey and kms:Decrypt";

struct refusal {
    const char *code; /* or a part of it */
    enum s3_failure failure;
    const char *remedy;
};

/* The first match counts. Each table ends with an empty row. */
static const struct refusal key_refusals[] = {
    {"InvalidAccessKeyId", S3_REFUSED, "check AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL"},
    {"SignatureDoesNotMatch", S3_REFUSED, "check AWS_SECRET_ACCESS_KEY"},
    {"Token", S3_REFUSED, "check AWS_SESSION_TOKEN"},
    {0},
};

static const struct refusal sts_refusals[] = {
    {"AccessDenied", S3_REFUSED,
     "check AWS_ROLE_ARN, and that the role's trust policy allows the token's subject and "
     "audience"},
    {"ExpiredToken", S3_REFUSED, "renew the token in AWS_WEB_IDENTITY_TOKEN_FILE"},
    /* STS also says this if it could not fetch the provider's keys. */
    {"InvalidIdentityToken", S3_PASSING,
     "check AWS_WEB_IDENTITY_TOKEN_FILE, and that IAM has an OIDC provider for its issuer"},
    {"IDPRejectedClaim", S3_REFUSED, "check AWS_WEB_IDENTITY_TOKEN_FILE"},
    {"RegionDisabled", S3_REFUSED, "activate STS in this region, or set AWS_ENDPOINT_URL_STS"},
    {"ValidationError", S3_REFUSED, "check AWS_ROLE_ARN and AWS_ROLE_SESSION_NAME"},
    {"IDPCommunicationError", S3_PASSING, NULL},
    {"Throttl", S3_PASSING, NULL},
    {0},
};

/* For AssumeRole, these come first. */
static const struct refusal role_refusals[] = {
    {"AccessDenied", S3_REFUSED,
     "check role_arn and external_id, and that the role's trust policy allows source_profile"},
    {"Token", S3_REFUSED, "check the keys of source_profile"},
    {"SignatureDoesNotMatch", S3_REFUSED, "check the keys of source_profile"},
    {"ValidationError", S3_REFUSED, "check role_arn, role_session_name and duration_seconds"},
    {0},
};

static const struct refusal refusals[] = {
    {"NoSuchBucket", S3_REFUSED, "create the bucket first"},
    {"NoSuchKey", S3_MISSING, NULL},
    {"InvalidRange", S3_MISSING, NULL}, /* An empty object has no first bytes. */
    {"AccessDenied", S3_DENIED, "check the access key's permissions for this bucket"},
    {"AuthorizationHeaderMalformed", S3_REFUSED, "check AWS_REGION"},
    {"RequestTimeTooSkewed", S3_REFUSED, "correct this machine's clock"},
    {"InvalidObjectState", S3_ARCHIVED, "restore the object from the archive first"},
    {"PreconditionFailed", S3_EXISTS, NULL},
    {"ConditionalRequestConflict", S3_EXISTS, NULL},
    {"SecondLevelDomainForbidden", S3_PATH_STYLE, virtual_remedy}, /* Alibaba */
    {"PathStyleDomainForbidden", S3_PATH_STYLE, virtual_remedy},   /* Tencent */
    {"VirtualHost", S3_PATH_STYLE, virtual_remedy},                /* Huawei */
    {"Quota", S3_FULL, NULL},
    {"StorageFull", S3_FULL, NULL},
    {"RequestTimeout", S3_PASSING, NULL},
    {"InternalError", S3_PASSING, NULL},
    {"SlowDown", S3_PASSING, NULL},
    {"Throttl", S3_PASSING, NULL},
    {"OperationAborted", S3_PASSING, NULL},
    /* The body was damaged in transit. */
    {"BadDigest", S3_PASSING, NULL},
    {"SHA256Mismatch", S3_PASSING, NULL},
    {"IncompleteBody", S3_PASSING, NULL},
    {"KMSInternal", S3_PASSING, NULL},
    {"KMS", S3_REFUSED, kms_remedy},
    {0},
};

static const struct refusal *find(const struct refusal *table, const char *code)
{
    while (code != NULL && table->code != NULL && strstr(code, table->code) == NULL) {
        table++;
    }
    return code == NULL || table->code == NULL ? NULL : table;
}

static bool mentions(const char *message, const char *words)
{
    return message != NULL && strcasestr(message, words) != NULL;
}

static struct refusal refusal_by_status(unsigned status, const char *code, const char *remedy)
{
    /* An error in the body of a 200 response occurred after S3 had accepted the request. */
    const bool passes = is_transient(status) || status == 200;
    return (struct refusal){
        .failure = passes ? S3_PASSING : S3_REFUSED,
        .remedy = passes || code != NULL ? NULL : remedy,
    };
}

static struct refusal refusal_of_sts(const struct s3_request *request, const char *code)
{
    const unsigned status = request->response.status;
    const struct refusal *known = request->keys->id == NULL ? NULL : find(role_refusals, code);
    known = known != NULL ? known : find(sts_refusals, code);
    return known != NULL ? *known : refusal_by_status(status, code, "check AWS_ENDPOINT_URL_STS");
}

/* S3 does not say which condition of a policy has denied an upload, so name the likely one. */
static const char *encryption_remedy(const struct s3 *s3, const struct s3_request *request,
                                     enum s3_failure failure, const char *message)
{
    if (failure == S3_DENIED && mentions(message, "kms:")) {
        return kms_remedy;
    }
    if (!request->target.sets_encryption) {
        return NULL;
    }
    if (failure == S3_REFUSED && mentions(message, "encryption")) {
        return "check AWS_S3_SSE, and which encryption the server supports";
    }
    if (failure != S3_DENIED) {
        return NULL;
    }
    return s3->settings.values[S3_ENCRYPTION] == NULL
               ? "check the access key's permissions for this bucket; if the bucket policy "
                 "requires encryption, set AWS_S3_SSE to AES256 or aws:kms"
               : "check the access key's permissions for this bucket, and whether the bucket "
                 "policy requires a different AWS_S3_SSE or AWS_S3_SSE_KMS_KEY_ID";
}

static struct refusal refusal_of_s3(const struct s3 *s3, struct s3_request *request,
                                    const char *code, const char *message)
{
    if (mentions(message, "virtual host") || mentions(message, "virtual-host")) {
        return (struct refusal){.failure = S3_PATH_STYLE, .remedy = virtual_remedy};
    }
    const struct refusal *known = find(key_refusals, code);
    if (known != NULL) {
        request->has_bad_keys = true;
        char *const *values = s3->settings.identity.sources[0].values;
        return (struct refusal){
            .failure = known->failure,
            .remedy = values[S3_PROCESS] != NULL ? "check the keys that credential_process prints"
                      : values[S3_ROLE] != NULL
                          ? "check that AWS_ENDPOINT_URL_STS issues keys for this server"
                          : known->remedy,
        };
    }
    known = find(refusals, code);
    struct refusal refusal =
        known != NULL
            ? *known
            : refusal_by_status(request->response.status, code,
                                "check the port and the https:// or http:// of AWS_ENDPOINT_URL");
    const char *remedy = encryption_remedy(s3, request, refusal.failure, message);
    refusal.remedy = remedy != NULL ? remedy : refusal.remedy;
    return refusal;
}

/* A server may repeat keys in its message, and the message will be printed to a terminal. */
static void clean(const struct s3_keys *keys, char *text)
{
    const char *const hidden[] = {keys->id, keys->secret, keys->token};
    for (size_t i = 0; text != NULL && i < sizeof hidden / sizeof hidden[0]; i++) {
        const char *key = hidden[i] == NULL ? "" : hidden[i];
        const size_t size = strlen(key);
        for (char *at = text; size > 0 && (at = strstr(at, key)) != NULL; at += size) {
            memset(at, '*', size);
        }
    }
    for (char *at = text; at != NULL && *at != '\0'; at++) {
        *at = (char)(*at >= ' ' && *at <= '~' ? *at : '?');
    }
}

static char *text_in(const struct s3_request *request, const char *name)
{
    const char *at = (const char *)request->answer.data;
    char *text = xml_next(&at, name);
    clean(request->keys, text);
    return text;
}

void s3_fail_by_response(struct s3 *s3, struct s3_request *request)
{
    char *code = text_in(request, "Code");
    char *message = text_in(request, "Message");
    char *region = request->response.region;
    const struct refusal refusal = s3->settings.is_for_sts
                                       ? refusal_of_sts(request, code)
                                       : refusal_of_s3(s3, request, code, message);
    char remedy[192] = "";
    s3->retry_after_s = http_response_retry_after_s(&request->response, time(NULL));
    clean(request->keys, region);
    if (request->response.status <= 400 && region[0] != '\0' &&
        strcmp(region, s3->settings.values[S3_REGION]) != 0) {
        (void)snprintf(remedy, sizeof remedy, "; set AWS_REGION=%s", region);
    } else if (refusal.remedy != NULL) {
        (void)snprintf(remedy, sizeof remedy, "; %s", refusal.remedy);
    }
    s3_fail(s3, refusal.failure, "%s returned %u%s%.60s%s%.300s%s%s", s3->settings.address,
            request->response.status, code == NULL ? "" : " ", code == NULL ? "" : code,
            message == NULL ? "" : " (", message == NULL ? "" : message, message == NULL ? "" : ")",
            remedy);
    free(message);
    free(code);
}
