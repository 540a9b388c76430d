#include "tools/cert/pem_keys.h"

#include "base/assert.h"
#include "io/tls_check.h"
#include "tools/cert/certificate.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>

enum { FILE_SIZE_MAX = 4 * 1024 * 1024 };

bool pem_read_file(const char *path, struct buf *out)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    const size_t size = fread(buf_reserve(out, FILE_SIZE_MAX), 1, FILE_SIZE_MAX, file);
    const int number = ferror(file) != 0 ? errno : size == FILE_SIZE_MAX ? EFBIG : 0;
    (void)fclose(file);
    out->size += number == 0 ? size : 0;
    errno = number;
    return number == 0;
}

static bool is_of_kind(X509 *certificate, enum pem_kind kind)
{
    return (X509_check_ca(certificate) != 0) == (kind == PEM_AUTHORITIES);
}

/* The caller frees the result with free_all. */
static STACK_OF(X509) * read_all(struct slice text, enum pem_kind kind)
{
    STACK_OF(X509) *all = sk_X509_new_null();
    BIO *input = BIO_new_mem_buf(text.size == 0 ? (const uint8_t *)"" : text.data, (int)text.size);
    const uint8_t *der = text.data;
    X509 *certificate = text.size == 0 ? NULL : d2i_X509(NULL, &der, (long)text.size);
    while (certificate != NULL ||
           (certificate = PEM_read_bio_X509(input, NULL, NULL, NULL)) != NULL) {
        if (is_of_kind(certificate, kind)) {
            CHECK(sk_X509_push(all, certificate) > 0);
        } else {
            X509_free(certificate);
        }
        certificate = NULL;
    }
    BIO_free(input);
    ERR_clear_error();
    return all;
}

static void free_all(STACK_OF(X509) * all)
{
    sk_X509_pop_free(all, X509_free);
}

void pem_add_keys(struct slice text, enum pem_kind kind, struct buf *set)
{
    STACK_OF(X509) *all = read_all(text, kind);
    for (int i = 0; i < sk_X509_num(all); i++) {
        const struct key_hash key = tls_key_of(sk_X509_value(all, i));
        (void)key_set_add(set, key_hash_slice(&key));
    }
    free_all(all);
}

bool pem_find_identity(struct slice text, struct io_tls_identity *ret_identity)
{
    STACK_OF(X509) *all = read_all(text, PEM_HOLDERS);
    const bool exists = sk_X509_num(all) > 0;
    if (exists) {
        *ret_identity = tls_identity_of(sk_X509_value(all, 0));
    }
    free_all(all);
    return exists;
}

void pem_take_output(BIO *output, struct buf *out)
{
    char *bytes;
    const long size = BIO_get_mem_data(output, &bytes);
    buf_append_slice(out, slice_of(bytes, (size_t)size));
    BIO_free(output);
}

void pem_put_certificates(struct slice text, enum pem_kind kind, struct buf *out)
{
    STACK_OF(X509) *all = read_all(text, kind);
    BIO *output = BIO_new(BIO_s_mem());
    for (int i = 0; i < sk_X509_num(all); i++) {
        CHECK(PEM_write_bio_X509(output, sk_X509_value(all, i)) == 1);
    }
    pem_take_output(output, out);
    free_all(all);
}

void pem_put_key(struct slice text, struct buf *out)
{
    char no_password[] = "";
    BIO *input = BIO_new_mem_buf(text.size == 0 ? (const uint8_t *)"" : text.data, (int)text.size);
    BIO *output = BIO_new(BIO_s_mem());
    EVP_PKEY *key = PEM_read_bio_PrivateKey(input, NULL, NULL, no_password);
    CHECK(key == NULL || PEM_write_bio_PrivateKey(output, key, NULL, NULL, 0, NULL, NULL) == 1);
    pem_take_output(output, out);
    EVP_PKEY_free(key);
    BIO_free(input);
    ERR_clear_error();
}

X509 *pem_find_signed(struct slice text, struct slice authorities, struct slice revoked)
{
    STACK_OF(X509) *holders = read_all(text, PEM_HOLDERS);
    STACK_OF(X509) *issuers = read_all(authorities, PEM_AUTHORITIES);
    X509 *found = NULL;
    for (int i = 0; i < sk_X509_num(issuers) && sk_X509_num(holders) > 0 && found == NULL; i++) {
        X509 *issuer = sk_X509_value(issuers, i);
        const struct key_hash key = tls_key_of(issuer);
        if (!key_set_has(revoked, key_hash_slice(&key)) &&
            X509_verify(sk_X509_value(holders, 0), X509_get0_pubkey(issuer)) == 1) {
            found = sk_X509_shift(holders);
        }
    }
    free_all(holders);
    free_all(issuers);
    ERR_clear_error();
    return found;
}

GENERAL_NAMES *pem_more_names(struct slice text)
{
    STACK_OF(X509) *all = read_all(text, PEM_HOLDERS);
    GENERAL_NAMES *names = certificate_names(sk_X509_num(all) > 0 ? sk_X509_value(all, 0) : NULL);
    GENERAL_NAMES *more = GENERAL_NAMES_new();
    for (int i = 1; i < sk_GENERAL_NAME_num(names); i++) { /* The first is the server's own. */
        char host[ADDRESS_SIZE_MAX];
        certificate_name_text(sk_GENERAL_NAME_value(names, i), host, sizeof host);
        if (host[0] != '\0' && !certificate_name_is_local(host)) {
            (void)certificate_names_add(more, host);
        }
    }
    GENERAL_NAMES_free(names);
    free_all(all);
    return more;
}

void pem_put_more_names(struct slice text, struct buf *out)
{
    GENERAL_NAMES *names = pem_more_names(text);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        char host[ADDRESS_SIZE_MAX];
        certificate_name_text(sk_GENERAL_NAME_value(names, i), host, sizeof host);
        buf_print(out, "%s%s", out->size == 0 ? "" : ",", host);
    }
    GENERAL_NAMES_free(names);
}
