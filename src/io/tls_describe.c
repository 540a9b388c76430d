/* Lists the trusted CAs and the names of a certificate, so that servers can compare them. */
#include "io/tls.h"

#include "io/tls_check.h"
#include "io/tls_stream.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

/* An intermediate CA is trusted through its issuer, whether or not the file has it. */
static bool has_trusted_issuer(STACK_OF(X509) * authorities, X509 *authority)
{
    if (X509_self_signed(authority, 0) == 1) {
        return false;
    }
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        if (X509_check_issued(sk_X509_value(authorities, i), authority) == X509_V_OK) {
            return true;
        }
    }
    return false;
}

/* The fingerprint is that of the key, because a reissued CA accepts the same certificates. */
static void put_authority(const X509 *authority, struct buf *out)
{
    char name[TLS_NAME_SIZE];
    unsigned char digest[EVP_MAX_MD_SIZE] = {0};
    unsigned size = 0;
    tls_write_name(X509_get_subject_name(authority), name);
    (void)X509_pubkey_digest(authority, EVP_sha256(), digest, &size);
    buf_print(out, "\"%s\" (key %02x%02x%02x%02x)", name, digest[0], digest[1], digest[2],
              digest[3]);
    buf_put_u8(out, '\0');
}

void io_tls_list_authorities(const struct io_tls *tls, struct buf *out)
{
    STACK_OF(X509) *authorities =
        X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(tls_context(tls)));
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        X509 *authority = sk_X509_value(authorities, i);
        if (!has_trusted_issuer(authorities, authority)) {
            put_authority(authority, out);
        }
    }
    sk_X509_pop_free(authorities, X509_free);
}

static void put_name(const GENERAL_NAME *name, struct buf *out)
{
    int type;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    if (type != GEN_DNS && type != GEN_IPADD) {
        return;
    }
    const unsigned char *bytes = ASN1_STRING_get0_data(value);
    const int size = ASN1_STRING_length(value);
    char address[INET6_ADDRSTRLEN];
    if (type == GEN_DNS) {
        for (int i = 0; i < size; i++) {
            buf_put_u8(out, isgraph(bytes[i]) ? (uint8_t)tolower(bytes[i]) : '?');
        }
    } else if ((size == 4 || size == 16) &&
               inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, address, sizeof address) != NULL) {
        buf_print(out, "%s", address);
    }
    buf_put_u8(out, '\0');
}

void io_tls_list_names(const struct io_tls *tls, struct buf *out)
{
    const X509 *certificate = SSL_CTX_get0_certificate(tls_context(tls));
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        put_name(sk_GENERAL_NAME_value(names, i), out);
    }
    GENERAL_NAMES_free(names);
}

struct key_hash io_tls_own_key(const struct io_tls *tls)
{
    return tls_key_of(SSL_CTX_get0_certificate(tls_context(tls)));
}
