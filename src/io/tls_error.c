/*
 * Error messages for TLS failures. They say "this side" and "the other side", because both servers
 * and clients use them.
 */
#include "io/tls_check.h"
#include "io/tls_stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>

struct sentence {
    int reason;
    const char *text;
};

static const char *find(const struct sentence *table, size_t count, int reason)
{
    for (size_t i = 0; i < count; i++) {
        if (table[i].reason == reason) {
            return table[i].text;
        }
    }
    return NULL;
}

/* ---- the handshake ---- */

#define REFUSED "the other side rejected this side's certificate"

/* If this side's certificate has expired or is not valid yet, writes that and returns true. The
 * other side's alert does not say whether the time or a name was wrong. */
static bool explain_own_time(const SSL *session, uint64_t now_ms, char text[TLS_ERROR_SIZE])
{
    const X509 *own = SSL_get_certificate(session);
    char moment[TLS_MOMENT_SIZE];
    char now[TLS_MOMENT_SIZE];
    const uint64_t begins_ms = own == NULL ? 0 : tls_time_ms(X509_get0_notBefore(own));
    const uint64_t ends_ms = own == NULL ? UINT64_MAX : tls_time_ms(X509_get0_notAfter(own));
    if (begins_ms <= now_ms && now_ms <= ends_ms) {
        return false;
    }
    tls_write_moment(begins_ms > now_ms ? begins_ms : ends_ms, moment);
    tls_write_moment(now_ms, now);
    (void)snprintf(text, TLS_ERROR_SIZE, REFUSED ": it %s %s, and the local time is %s",
                   begins_ms > now_ms ? "is not valid before" : "expired on", moment, now);
    return true;
}

void tls_explain_failure(const SSL *session, uint64_t now_ms, char text[TLS_ERROR_SIZE])
{
    static const struct sentence sentences[] = {
        {SSL_R_WRONG_VERSION_NUMBER, "the other side does not speak TLS on this port"},
        {SSL_R_HTTP_REQUEST, "the other side does not speak TLS on this port"},
        {SSL_R_UNSUPPORTED_PROTOCOL, "the other side supports neither TLS 1.2 nor 1.3"},
        {SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, "the other side supports neither TLS 1.2 nor 1.3"},
        {SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE,
         "the other side presented no certificate, but one is required"},
        {SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED,
         "the other side requires a certificate, but this side presented none"},
        {SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE,
         "the other side refused the handshake; it may require a certificate"},
        {SSL_R_SSLV3_ALERT_BAD_CERTIFICATE,
         REFUSED ": it is not valid for the name that the other side expects, or not yet valid "
                 "according to the other side's clock"},
        {SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE, REFUSED ": it is not valid for this purpose"},
        {SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED, REFUSED ": it is revoked"},
        {SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED, REFUSED ": it has expired, or is not yet valid"},
        {SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, REFUSED},
        {SSL_R_TLSV1_ALERT_UNKNOWN_CA, REFUSED ": it does not trust the CA that signed it"},
        {SSL_R_TLSV1_ALERT_ACCESS_DENIED, REFUSED ": access is denied"},
    };
    const unsigned long code = ERR_peek_error();
    const int reason = ERR_GET_REASON(code);
    const bool is_refused =
        ERR_GET_LIB(code) == ERR_LIB_SSL && (reason == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE ||
                                             reason == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED);
    if (text[0] == '\0' && !(is_refused && explain_own_time(session, now_ms, text))) {
        const char *sentence =
            ERR_GET_LIB(code) != ERR_LIB_SSL
                ? NULL
                : find(sentences, sizeof sentences / sizeof sentences[0], reason);
        const char *other = ERR_reason_error_string(code);
        (void)snprintf(text, TLS_ERROR_SIZE, "%s%s", sentence == NULL ? "TLS failed: " : "",
                       sentence != NULL ? sentence
                       : other != NULL  ? other
                                        : "unknown error");
    }
    ERR_clear_error();
}

/* ---- the other side's certificate ---- */

/* The other side's certificate, or an authority above it, has expired or is not valid yet. */
static void explain_time(X509_STORE_CTX *check, const char *subject, char text[TLS_ERROR_SIZE])
{
    const X509 *wrong = X509_STORE_CTX_get_current_cert(check);
    const bool has_expired = X509_STORE_CTX_get_error(check) == X509_V_ERR_CERT_HAS_EXPIRED;
    const time_t now_s = X509_VERIFY_PARAM_get_time(X509_STORE_CTX_get0_param(check));
    char name[TLS_NAME_SIZE];
    char moment[TLS_MOMENT_SIZE];
    char now[TLS_MOMENT_SIZE];
    tls_write_name(X509_get_subject_name(wrong), name);
    tls_write_moment(
        tls_time_ms(has_expired ? X509_get0_notAfter(wrong) : X509_get0_notBefore(wrong)), moment);
    tls_write_moment((uint64_t)now_s * 1000, now);
    const bool is_authority = X509_STORE_CTX_get_error_depth(check) > 0;
    (void)snprintf(text, TLS_ERROR_SIZE,
                   "the other side's certificate (%s) %s%s%s%s %s, and the local time is %s",
                   subject, is_authority ? "is signed by a CA (" : "", is_authority ? name : "",
                   is_authority ? ") that " : "",
                   has_expired ? "expired on" : "is not valid before", moment, now);
}

void tls_explain_refusal(X509_STORE_CTX *check, const char *name, char text[TLS_ERROR_SIZE])
{
    const int err = X509_STORE_CTX_get_error(check);
    const X509 *certificate = X509_STORE_CTX_get_current_cert(check);
    char subject[TLS_NAME_SIZE] = "?";
    char issuer[TLS_NAME_SIZE] = "?";
    /* The check may have ended at the certificate of an authority. */
    if (X509_STORE_CTX_get0_cert(check) != NULL) {
        tls_write_name(X509_get_subject_name(X509_STORE_CTX_get0_cert(check)), subject);
    }
    if (certificate != NULL) {
        tls_write_name(X509_get_issuer_name(certificate), issuer);
    }
    const char *which = "the other side's certificate";
    switch (err) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        explain_time(check, subject, text);
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        (void)snprintf(text, TLS_ERROR_SIZE, "%s (%s) is not valid for the name %s", which, subject,
                       name);
        break;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        (void)snprintf(text, TLS_ERROR_SIZE, "%s (%s) is signed by a CA (%s) that %s", which,
                       subject, issuer, "this side does not trust");
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        (void)snprintf(text, TLS_ERROR_SIZE, "%s (%s) is not valid for this purpose", which,
                       subject);
        break;
    default:
        (void)snprintf(text, TLS_ERROR_SIZE, "%s (%s) was rejected: %s", which, subject,
                       X509_verify_cert_error_string(err));
        break;
    }
}

void tls_clear_errors(void)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
}
