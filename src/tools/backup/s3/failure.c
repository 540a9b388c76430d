#include "tools/backup/s3/failure.h"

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
    return s3_fail(s3, S3_REFUSED, "%s does not answer as S3 does: see AWS_ENDPOINT_URL",
                   s3->settings.address);
}

static bool is_transient(unsigned status)
{
    return (status >= 500 && status != 501) || status == 429 || status == 408;
}

void s3_fail_by_proxy(struct s3 *s3, const struct http_response *response)
{
    const char *proxy = s3->settings.proxy.address;
    if (response->state == RESPONSE_MALFORMED) {
        s3_fail(s3, S3_REFUSED, "%s is not an HTTP proxy: see HTTPS_PROXY", proxy);
        return;
    }
    s3->retry_after_s = http_response_retry_after_s(response, time(NULL));
    s3_fail(s3, is_transient(response->status) ? S3_PASSING : S3_REFUSED,
            "the proxy %s answered %u for %s; %s", proxy, response->status, s3->settings.address,
            response->status == 407 ? "set HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT"
                                    : "see its rules, or add the host to NO_PROXY");
}

/* ---- errors of S3 ---- */

static const char virtual_remedy[] = "set AWS_S3_ADDRESSING_STYLE=virtual";

static const struct refusal {
    const char *code; /* or a part of it */
    enum s3_failure failure;
    const char *remedy;
} refusals[] = {
    {"NoSuchBucket", S3_REFUSED, "create the bucket first"},
    {"NoSuchKey", S3_MISSING, NULL},
    {"InvalidRange", S3_MISSING, NULL}, /* An empty object has no first bytes. */
    {"AccessDenied", S3_DENIED, "see the permissions of the key for this bucket"},
    {"InvalidAccessKeyId", S3_REFUSED, "see AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL"},
    {"SignatureDoesNotMatch", S3_REFUSED, "see AWS_SECRET_ACCESS_KEY"},
    {"Token", S3_REFUSED, "see AWS_SESSION_TOKEN"},
    {"AuthorizationHeaderMalformed", S3_REFUSED, "see AWS_REGION"},
    {"RequestTimeTooSkewed", S3_REFUSED, "set the clock of this machine"},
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
};

static struct refusal refusal_of(unsigned status, const char *code, const char *message)
{
    if (message != NULL && (strcasestr(message, "virtual host") != NULL ||
                            strcasestr(message, "virtual-host") != NULL)) {
        return (struct refusal){.failure = S3_PATH_STYLE, .remedy = virtual_remedy};
    }
    for (size_t i = 0; code != NULL && i < sizeof refusals / sizeof refusals[0]; i++) {
        if (strstr(code, refusals[i].code) != NULL) {
            return refusals[i];
        }
    }
    /* An error in the body of a 200 response occurred after S3 had accepted the request. */
    const bool passes = is_transient(status) || status == 200;
    return (struct refusal){
        .failure = passes ? S3_PASSING : S3_REFUSED,
        .remedy = passes || code != NULL
                      ? NULL
                      : "check the port and the https:// or http:// of AWS_ENDPOINT_URL",
    };
}

/* A server may repeat keys in its message, and the message will be printed to a terminal. */
static void clean(const struct s3_settings *settings, char *text)
{
    for (int i = S3_KEY_ID; text != NULL && i <= S3_TOKEN; i++) {
        const char *key = settings->values[i] == NULL ? "" : settings->values[i];
        const size_t size = strlen(key);
        for (char *at = text; size > 0 && (at = strstr(at, key)) != NULL; at += size) {
            memset(at, '*', size);
        }
    }
    for (char *at = text; at != NULL && *at != '\0'; at++) {
        *at = (char)(*at >= ' ' && *at <= '~' ? *at : '?');
    }
}

static char *text_in(const struct s3 *s3, const struct s3_request *request, const char *name)
{
    const char *at = (const char *)request->answer.data;
    char *text = xml_next(&at, name);
    clean(&s3->settings, text);
    return text;
}

void s3_fail_by_response(struct s3 *s3, struct s3_request *request)
{
    char *code = text_in(s3, request, "Code");
    char *message = text_in(s3, request, "Message");
    char *region = request->response.region;
    const struct refusal refusal = refusal_of(request->response.status, code, message);
    char remedy[128] = "";
    s3->retry_after_s = http_response_retry_after_s(&request->response, time(NULL));
    clean(&s3->settings, region);
    if (request->response.status <= 400 && region[0] != '\0' &&
        strcmp(region, s3->settings.values[S3_REGION]) != 0) {
        (void)snprintf(remedy, sizeof remedy, "; set AWS_REGION=%s", region);
    } else if (refusal.remedy != NULL) {
        (void)snprintf(remedy, sizeof remedy, "; %s", refusal.remedy);
    }
    s3_fail(s3, refusal.failure, "%s answered %u%s%.60s%s%.300s%s%s", s3->settings.address,
            request->response.status, code == NULL ? "" : " ", code == NULL ? "" : code,
            message == NULL ? "" : " (", message == NULL ? "" : message, message == NULL ? "" : ")",
            remedy);
    free(message);
    free(code);
}
