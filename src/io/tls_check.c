#include "io/tls_check.h"

#include "base/assert.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <time.h>

/* ---- names and times ---- */

void tls_write_name(const X509_NAME *name, char text[TLS_NAME_SIZE])
{
    if (X509_NAME_get_text_by_NID(name, NID_commonName, text, TLS_NAME_SIZE) < 0) {
        (void)snprintf(text, TLS_NAME_SIZE, "unnamed");
    }
    for (char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == 0x7f) {
            *at = '?';
        }
    }
}

uint64_t tls_time_ms(const ASN1_TIME *time)
{
    struct tm parts = {0};
    const time_t seconds = ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
    return seconds < 0 ? 0 : (uint64_t)seconds * 1000;
}

void tls_write_moment(uint64_t ms, char text[TLS_MOMENT_SIZE])
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm parts = {0};
    (void)gmtime_r(&seconds, &parts);
    (void)strftime(text, TLS_MOMENT_SIZE, "%Y-%m-%d %H:%M:%S UTC", &parts);
}

bool tls_has_name(X509 *certificate, const char *name)
{
    return X509_check_ip_asc(certificate, name, 0) == 1 ||
           X509_check_host(certificate, name, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1;
}

static bool is_loopback(const ASN1_OCTET_STRING *address)
{
    static const unsigned char last[16] = {[15] = 1};
    const unsigned char *bytes = ASN1_STRING_get0_data(address);
    const int size = ASN1_STRING_length(address);
    return size == 4 ? bytes[0] == 127 : size == 16 && memcmp(bytes, last, sizeof last) == 0;
}

static bool has_general_name(X509 *certificate, const GENERAL_NAME *name)
{
    int type;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    const char *text = type == GEN_DNS ? (const char *)ASN1_STRING_get0_data(value) : NULL;
    if (type == GEN_IPADD) {
        return !is_loopback(value) && X509_check_ip(certificate, ASN1_STRING_get0_data(value),
                                                    (size_t)ASN1_STRING_length(value), 0) == 1;
    }
    if (text == NULL || strcmp(text, "localhost") == 0) {
        return false;
    }
    /* For *.example.com, ask about .example.com, which matches every host in that domain. */
    return X509_check_host(certificate, text[0] == '*' ? text + 1 : text, 0, 0, NULL) == 1;
}

bool tls_share_name(X509 *one, X509 *other)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(one, NID_subject_alt_name, NULL, NULL);
    bool is_shared = names == NULL; /* An old certificate without such names is valid for none. */
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !is_shared; i++) {
        is_shared = has_general_name(other, sk_GENERAL_NAME_value(names, i));
    }
    GENERAL_NAMES_free(names);
    return is_shared;
}

/* ---- judging ---- */

/* Accepts certificates that have expired or are not valid yet. The verdict gets the time in which
 * the whole chain is valid, and tls_verdict_flaws compares that with the present time. */
static int on_error(int is_valid, X509_STORE_CTX *check)
{
    const int err = X509_STORE_CTX_get_error(check);
    return is_valid == 1 || err == X509_V_ERR_CERT_HAS_EXPIRED ||
           err == X509_V_ERR_CERT_NOT_YET_VALID;
}

/* Returns when a certificate should have been renewed. Programs that do this by themselves usually
 * wait until a third of its lifetime is left, be that a year or an hour. */
static uint64_t old_from_ms(uint64_t begins_ms, uint64_t ends_ms)
{
    const uint64_t month_ms = UINT64_C(30) * 24 * 60 * 60 * 1000;
    const uint64_t quarter_ms = ends_ms > begins_ms ? (ends_ms - begins_ms) / 4 : 0;
    return ends_ms - (quarter_ms < month_ms ? quarter_ms : month_ms);
}

struct key_hash tls_key_of(const X509 *certificate)
{
    struct key_hash key = {0};
    unsigned size = 0;
    (void)X509_pubkey_digest(certificate, EVP_sha256(), key.bytes, &size);
    return key;
}

struct io_tls_identity tls_identity_of(const X509 *certificate)
{
    const uint64_t ends_ms = tls_time_ms(X509_get0_notAfter(certificate));
    return (struct io_tls_identity){
        .key = tls_key_of(certificate),
        .expires_ms = ends_ms,
        .renew_ms = old_from_ms(tls_time_ms(X509_get0_notBefore(certificate)), ends_ms),
    };
}

/* Limits the verdict's time to that in which the certificate is valid. */
static void narrow_validity(struct tls_verdict *verdict, X509 *certificate, bool is_authority)
{
    const uint64_t begins_ms = tls_time_ms(X509_get0_notBefore(certificate));
    const uint64_t ends_ms = tls_time_ms(X509_get0_notAfter(certificate));
    char name[TLS_NAME_SIZE] = "";
    if (is_authority) {
        tls_write_name(X509_get_subject_name(certificate), name);
    }
    if (begins_ms > verdict->begins.ms) {
        verdict->begins.ms = begins_ms;
        memcpy(verdict->begins.authority, name, sizeof name);
    }
    if (ends_ms < verdict->ends.ms) {
        verdict->ends.ms = ends_ms;
        memcpy(verdict->ends.authority, name, sizeof name);
    }
    if (old_from_ms(begins_ms, ends_ms) < verdict->old_ms) {
        verdict->old_ms = old_from_ms(begins_ms, ends_ms);
        verdict->old.ms = ends_ms;
        memcpy(verdict->old.authority, name, sizeof name);
    }
}

/* Verifies the chain, and limits the verdict's time to that of the authorities' certificates. */
static void check_trust(X509_STORE_CTX *check, struct tls_verdict *verdict)
{
    if (X509_verify_cert(check) != 1) {
        const int err = X509_STORE_CTX_get_error(check);
        const X509 *last = X509_STORE_CTX_get_current_cert(check);
        verdict->flaws |= IO_TLS_UNTRUSTED;
        verdict->err = err;
        if (last != NULL) {
            tls_write_name(X509_get_issuer_name(last), verdict->issuer);
        }
    }
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
    for (int i = 1; i < sk_X509_num(chain); i++) {
        narrow_validity(verdict, sk_X509_value(chain, i), true);
    }
}

void tls_judge(SSL_CTX *trusting, OSSL_LIB_CTX *library, X509 *certificate, STACK_OF(X509) * chain,
               const char *host, uint64_t now_ms, struct tls_verdict *ret_verdict)
{
    *ret_verdict = (struct tls_verdict){.ends.ms = UINT64_MAX, .old_ms = UINT64_MAX};
    tls_write_name(X509_get_subject_name(certificate), ret_verdict->subject);
    narrow_validity(ret_verdict, certificate, false);
    X509_STORE_CTX *check = X509_STORE_CTX_new_ex(library, NULL);
    CHECK(check != NULL);
    const int is_ready =
        X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(trusting), certificate, chain);
    CHECK(is_ready == 1);
    (void)X509_STORE_CTX_set_default(check, host == NULL ? "ssl_client" : "ssl_server");
    X509_VERIFY_PARAM *rules = X509_STORE_CTX_get0_param(check);
    X509_VERIFY_PARAM_set_time(rules, (time_t)(now_ms / 1000));
    X509_VERIFY_PARAM_set_auth_level(rules, SSL_CTX_get_security_level(trusting));
    X509_STORE_CTX_set_verify_cb(check, on_error);
    check_trust(check, ret_verdict);
    X509_STORE_CTX_free(check);
    if (host != NULL && host[0] != '\0' && !tls_has_name(certificate, host)) {
        ret_verdict->flaws |= IO_TLS_OTHER_NAME;
    }
    ERR_clear_error();
}

unsigned tls_verdict_flaws(const struct tls_verdict *verdict, uint64_t now_ms)
{
    const bool is_valid_now = verdict->begins.ms <= now_ms && now_ms <= verdict->ends.ms;
    return verdict->flaws | (is_valid_now ? 0 : IO_TLS_NOT_NOW);
}

/* ---- sentences ---- */

static void explain_time(const struct tls_verdict *verdict, const char *path, uint64_t now_ms,
                         char *text, size_t size)
{
    const bool has_begun = verdict->begins.ms <= now_ms;
    const struct tls_limit *limit = has_begun ? &verdict->ends : &verdict->begins;
    const bool is_authority = limit->authority[0] != '\0';
    char moment[TLS_MOMENT_SIZE];
    char now[TLS_MOMENT_SIZE];
    tls_write_moment(limit->ms, moment);
    tls_write_moment(now_ms, now);
    (void)snprintf(text, size, "%s%s%sthe certificate in %s %s %s, and the local time is %s: %s",
                   is_authority ? "the CA (" : "", limit->authority, is_authority ? ") of " : "",
                   path, has_begun ? "expired on" : "is not valid before", moment, now,
                   has_begun ? "replace it, or correct the clock"
                             : "correct the clock, or wait until then");
}

static void explain_trust(const struct tls_verdict *verdict, const struct io_tls_options *options,
                          char *text, size_t size)
{
    const char *path = options->certificate;
    switch (verdict->err) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_CERT_UNTRUSTED:
        (void)snprintf(text, size,
                       "the certificate in %s (%s) is signed by a CA (%s) that is not in %s: use a "
                       "certificate from the servers' CA, or first add the new CA to --tls-ca on "
                       "all servers and clients",
                       path, verdict->subject, verdict->issuer,
                       options->authorities == NULL ? "the system's trust store"
                                                    : options->authorities);
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        (void)snprintf(
            text, size,
            "the certificate in %s (%s) is not a server certificate: create one with `kvapp cert`",
            path, verdict->subject);
        break;
    default:
        (void)snprintf(text, size, "other servers would reject the certificate in %s (%s): %s",
                       path, verdict->subject, X509_verify_cert_error_string(verdict->err));
        break;
    }
}

void tls_verdict_explain(const struct tls_verdict *verdict, unsigned flaws,
                         const struct io_tls_options *options, uint64_t now_ms, char *text,
                         size_t size)
{
    if ((flaws & IO_TLS_NOT_NOW) != 0) {
        explain_time(verdict, options->certificate, now_ms, text, size);
    } else if ((flaws & IO_TLS_UNTRUSTED) != 0) {
        explain_trust(verdict, options, text, size);
    } else if ((flaws & IO_TLS_OTHER_NAME) != 0) {
        (void)snprintf(text, size,
                       "the certificate in %s (%s) is not valid for %s, the name of this server in "
                       "--bind or --cluster: create a matching one with `kvapp cert`",
                       options->certificate, verdict->subject, options->host);
    } else {
        text[0] = '\0';
    }
}
