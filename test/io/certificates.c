#include "certificates.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

static void read_issuer(const char *path, X509 **ret_certificate, EVP_PKEY **ret_key)
{
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    *ret_certificate = PEM_read_X509(file, NULL, NULL, NULL);
    rewind(file);
    *ret_key = PEM_read_PrivateKey(file, NULL, NULL, NULL);
    (void)fclose(file);
    assert_non_null(*ret_certificate);
    assert_non_null(*ret_key);
}

static void extend(X509 *certificate, X509 *issuer, int kind, const char *value)
{
    if (value == NULL) {
        return;
    }
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    assert_non_null(extension);
    assert_int_equal(X509_add_ext(certificate, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

void certificate_write(const struct certificate *certificate)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *made = X509_new();
    X509 *issuer = made;
    EVP_PKEY *issuer_key = key;
    if (certificate->issuer != NULL) {
        read_issuer(certificate->issuer, &issuer, &issuer_key);
    }
    X509_set_version(made, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(made), 1);
    ASN1_TIME_set_string(X509_getm_notBefore(made),
                         certificate->from == NULL ? "19700101000000Z" : certificate->from);
    ASN1_TIME_set_string(X509_getm_notAfter(made),
                         certificate->until == NULL ? "22000101000000Z" : certificate->until);
    X509_set_pubkey(made, key);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_UTF8,
                               (const unsigned char *)certificate->name, -1, -1, 0);
    X509_set_issuer_name(made, X509_get_subject_name(issuer));
    extend(made, issuer, NID_basic_constraints,
           certificate->issuer == NULL || certificate->signs ? "CA:TRUE" : NULL);
    extend(made, issuer, NID_subject_alt_name, certificate->names);
    extend(made, issuer, NID_ext_key_usage, certificate->purposes);
    assert_true(X509_sign(made, issuer_key, EVP_sha256()) > 0);
    FILE *file = fopen(certificate->path, "w");
    assert_non_null(file);
    assert_int_equal(PEM_write_X509(file, made), 1);
    assert_int_equal(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL), 1);
    assert_int_equal(fclose(file), 0);
    if (issuer != made) {
        X509_free(issuer);
        EVP_PKEY_free(issuer_key);
    }
    X509_free(made);
    EVP_PKEY_free(key);
}
