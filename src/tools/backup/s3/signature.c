/*
 *     canonical request ──SHA-256──► text to sign ──HMAC──► signature
 *     secret ──HMAC with day, region, service and "aws4_request", one after the other──► its key
 */
#include "tools/backup/s3/signature.h"

#include "base/assert.h"

#include <ctype.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>

#define FORM_TYPE "application/x-www-form-urlencoded"

enum { HEX_SIZE = 2 * S3_SHA256_SIZE + 1, DAY_SIZE = 8 /* of 20261222T130000Z */ };

static const char *hex_of(const uint8_t hash[S3_SHA256_SIZE], char text[HEX_SIZE])
{
    for (size_t i = 0; i < S3_SHA256_SIZE; i++) {
        (void)snprintf(text + 2 * i, 3, "%02x", hash[i]);
    }
    return text;
}

/* Appends the text with percent signs for all but letters, digits and the bytes in `plain`. */
static void put_encoded(const char *text, const char *plain, struct buf *out)
{
    for (const uint8_t *at = (const uint8_t *)text; *at != 0; at++) {
        if (*at < 0x80 && (isalnum(*at) || strchr(plain, *at) != NULL)) {
            buf_put_u8(out, *at);
        } else {
            buf_print(out, "%%%02X", *at);
        }
    }
}

void s3_put_encoded(const char *text, struct buf *out)
{
    put_encoded(text, "-._~", out);
}

/* Appends the path, the separator and the query. */
static void put_target(const struct s3_settings *settings, const struct s3_target *target,
                       const char *separator, struct buf *out)
{
    const bool has_slash = target->key != NULL || settings->root[0] == '\0';
    buf_print(out, "%s%s", settings->root, has_slash ? "/" : "");
    put_encoded(target->key == NULL ? "" : target->key, "-._~/", out);
    buf_print(out, "%s", separator);
    for (size_t i = 0; i < S3_PARAMETERS_MAX && target->query[i].name != NULL; i++) {
        buf_print(out, "%s%s=", i == 0 ? "" : "&", target->query[i].name);
        s3_put_encoded(target->query[i].value, out);
    }
}

static void put_request_line(const struct s3_settings *settings, const struct s3_target *target,
                             struct buf *out)
{
    buf_print(out, "%s ", target->method);
    put_target(settings, target, target->query[0].name == NULL ? "" : "?", out);
    buf_print(out, " HTTP/1.1\r\n");
}

void s3_put_form_head(const struct s3_settings *settings, const struct s3_target *target,
                      struct buf *out)
{
    put_request_line(settings, target, out);
    buf_print(out, "host: %s\r\ncontent-type: " FORM_TYPE "\r\n", settings->authority);
}

/* Replaces the key by the HMAC of the text. */
static void mix(struct buf *key, struct slice text)
{
    uint8_t mixed[S3_SHA256_SIZE];
    const uint8_t *result =
        HMAC(EVP_sha256(), key->data, (int)key->size, text.data, text.size, mixed, NULL);
    CHECK(result != NULL);
    buf_set(key, slice_of(mixed, sizeof mixed));
}

/* Appends the value of Authorization. */
static void put_authorization(const struct s3_settings *settings, const struct s3_keys *keys,
                              const char *moment, const char *names, struct slice canonical,
                              struct buf *out)
{
    const char *region = settings->values[S3_REGION];
    const char *service = settings->is_for_sts ? "sts" : "s3";
    uint8_t hash[S3_SHA256_SIZE];
    char hex[HEX_SIZE];
    struct buf text = {0};
    struct buf key = {0};
    buf_print(&text, "AWS4-HMAC-SHA256\n%s\n%.*s/%s/%s/aws4_request\n%s", moment, DAY_SIZE, moment,
              region, service, hex_of(SHA256(canonical.data, canonical.size, hash), hex));
    buf_print(&key, "AWS4%s", keys->secret);
    mix(&key, slice_of(moment, DAY_SIZE));
    mix(&key, slice_of_string(region));
    mix(&key, slice_of_string(service));
    mix(&key, slice_of_string("aws4_request"));
    mix(&key, buf_slice(&text));
    buf_print(out,
              "AWS4-HMAC-SHA256 Credential=%s/%.*s/%s/%s/aws4_request, SignedHeaders=%s, "
              "Signature=%s",
              keys->id, DAY_SIZE, moment, region, service, names, hex_of(key.data, hex));
    buf_done(&key);
    buf_done(&text);
}

void s3_signature_put_head(const struct s3_settings *settings, const struct s3_keys *keys,
                           const struct s3_target *target, const struct s3_checksums *sums,
                           time_t now, struct buf *out)
{
    char body[HEX_SIZE];
    char moment[sizeof "20261222T130000Z"];
    struct tm parts;
    (void)strftime(moment, sizeof moment, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
    /* Sorted by name. A header without a value is not sent. */
    const struct s3_parameter headers[] = {
        {"content-md5", sums->md5[0] == '\0' ? NULL : sums->md5},
        {"content-type", settings->is_for_sts ? FORM_TYPE : NULL},
        {"host", settings->authority},
        {"x-amz-content-sha256", hex_of(sums->sha256, body)},
        {"x-amz-date", moment},
        {"x-amz-security-token", keys->token},
        {"x-amz-server-side-encryption",
         target->sets_encryption ? settings->values[S3_ENCRYPTION] : NULL},
        {"x-amz-server-side-encryption-aws-kms-key-id",
         target->sets_encryption ? settings->values[S3_KMS_KEY] : NULL},
    };

    struct buf canonical = {0};
    buf_print(&canonical, "%s\n", target->method);
    put_target(settings, target, "\n", &canonical);
    buf_put_u8(&canonical, '\n');
    put_request_line(settings, target, out);

    struct buf names = {0};
    for (size_t i = 0; i < sizeof headers / sizeof headers[0]; i++) {
        if (headers[i].value != NULL) {
            buf_print(&names, "%s%s", names.size == 0 ? "" : ";", headers[i].name);
            buf_print(&canonical, "%s:%s\n", headers[i].name, headers[i].value);
            buf_print(out, "%s: %s\r\n", headers[i].name, headers[i].value);
        }
    }
    buf_put_u8(&names, 0);
    buf_print(&canonical, "\n%s\n%s", (const char *)names.data, body);

    buf_print(out, "authorization: ");
    put_authorization(settings, keys, moment, (const char *)names.data, buf_slice(&canonical), out);
    buf_print(out, "\r\n");
    buf_done(&names);
    buf_done(&canonical);
}
