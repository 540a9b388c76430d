#include "io/tls_files.h"

#include "base/bytes.h"
#include "base/secret.h"
#include "base/text_encoding.h"
#include "io/io.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pkcs12.h>
#include <openssl/pkcs7.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <unistd.h>

enum { FILE_SIZE_MAX = 4 * 1024 * 1024, READ_SIZE = 64 * 1024 };

__attribute__((format(printf, 2, 3))) static bool explain(struct tls_file *file, const char *format,
                                                          ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(file->cause, sizeof file->cause, format, arguments);
    va_end(arguments);
    return false;
}

const char *tls_shown_path(const char *path)
{
    return secret_is_in(slice_of_string(path)) ? "the option" : path;
}

/* ---- the bytes ---- */

/* Returns 0 or errno. */
static int read_all(int file, struct buf *out)
{
    while (out->size <= FILE_SIZE_MAX) {
        const ssize_t got = read(file, buf_reserve(out, READ_SIZE), READ_SIZE);
        if (got == 0) {
            return 0;
        }
        if (got < 0 && errno != EINTR) {
            return errno;
        }
        out->size += got > 0 ? (size_t)got : 0;
    }
    return EFBIG;
}

static bool read_bytes(const char *path, struct tls_file *file, struct buf *out)
{
    if (secret_is_in(slice_of_string(path))) {
        return explain(
            file, "it contains the text of a key or certificate, but must be the path of a file");
    }
    if (path[0] == '\0') {
        return explain(file, "the path is empty");
    }
    const int descriptor = open(path, O_RDONLY | O_CLOEXEC);
    const int err = descriptor < 0 ? errno : read_all(descriptor, out);
    if (descriptor >= 0) {
        (void)close(descriptor);
    }
    if (err == EACCES) {
        return explain(file, "%s: make it readable by the user that runs this process",
                       io_error_sentence(-err));
    }
    if (err != 0) {
        return explain(file, "%s", io_error_sentence(-err));
    }
    return out->size > 0 || explain(file, "it is empty");
}

static void wipe(struct buf *secret)
{
    if (secret->capacity > 0) {
        OPENSSL_cleanse(secret->data, secret->capacity);
    }
    buf_done(secret);
}

/* DER has no byte order mark, so it stays unchanged. */
static bool read_text(const char *path, struct tls_file *file, struct buf *out)
{
    struct buf bytes = {0};
    const bool is_read = read_bytes(path, file, &bytes);
    const char *problem = is_read ? text_decode(buf_slice(&bytes), out) : NULL;
    wipe(&bytes);
    return is_read && (problem == NULL || explain(file, "%s", problem));
}

/* ---- what a block is ---- */

static bool take_certificate(struct tls_file *file, struct slice der, OSSL_LIB_CTX *library)
{
    const unsigned char *at = der.data;
    X509 *certificate = X509_new_ex(library, NULL);
    if (d2i_X509(&certificate, &at, (long)der.size) == NULL) {
        return false; /* d2i_X509 has freed the certificate. */
    }
    if (sk_X509_push(file->certificates, certificate) <= 0) {
        X509_free(certificate);
        return false;
    }
    return true;
}

static bool take_key(struct tls_file *file, struct slice der, OSSL_LIB_CTX *library)
{
    const unsigned char *at = der.data;
    EVP_PKEY *key = d2i_AutoPrivateKey_ex(NULL, &at, (long)der.size, library, NULL);
    if (file->key == NULL) {
        file->key = key;
    } else {
        EVP_PKEY_free(key);
    }
    return key != NULL;
}

static void explain_password(const char *path, struct tls_file *file)
{
    (void)explain(file,
                  "it is protected by a password; `openssl pkey -in %.200s -out new-key.pem` "
                  "writes an unencrypted copy",
                  path);
}

/* ---- DER ---- */

static void take_der(const char *path, struct slice der, OSSL_LIB_CTX *library,
                     struct tls_file *file)
{
    if (take_certificate(file, der, library) || take_key(file, der, library)) {
        return;
    }
    const unsigned char *at = der.data;
    PKCS12 *package = d2i_PKCS12(NULL, &at, (long)der.size);
    at = der.data;
    PKCS7 *list = d2i_PKCS7(NULL, &at, (long)der.size);
    at = der.data;
    X509_SIG *encrypted = d2i_X509_SIG(NULL, &at, (long)der.size);
    if (package != NULL) {
        (void)explain(file,
                      "it is in PKCS #12 format, but PEM is required: `openssl pkcs12 -nodes -in "
                      "%.200s -out new.pem` converts it",
                      path);
    } else if (list != NULL) {
        (void)explain(file,
                      "it is in PKCS #7 format, but PEM is required: `openssl pkcs7 -inform DER "
                      "-print_certs -in %.200s -out new.pem` converts it",
                      path);
    } else if (encrypted != NULL) {
        explain_password(path, file);
    }
    PKCS12_free(package);
    PKCS7_free(list);
    X509_SIG_free(encrypted);
}

/* ---- PEM ---- */

/* A block between "-----BEGIN LABEL-----" and "-----END LABEL-----". */
struct block {
    struct slice label;
    struct slice body;
};

static bool find(struct slice text, const char *part, size_t *ret_at)
{
    const uint8_t *found = text.size == 0 ? NULL : memmem(text.data, text.size, part, strlen(part));
    *ret_at = found == NULL ? 0 : (size_t)(found - text.data);
    return found != NULL;
}

enum { DASHES = 5 }; /* at both ends of the lines around a block */

/* Whether the text ends in the middle of a line that begins a block. */
static bool is_cut_off(struct slice text, const char *begin)
{
    for (size_t size = DASHES; size < strlen(begin); size++) {
        if (text.size >= size && memcmp(text.data + text.size - size, begin, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Takes the next block from the text. Returns 1; 0: there is no more; -1: its end is missing. */
static int next_block(struct slice *text, struct block *ret_block)
{
    static const char begin[] = "-----BEGIN ";
    static const char end[] = "-----END ";
    size_t at;
    if (!find(*text, begin, &at)) {
        return is_cut_off(*text, begin) ? -1 : 0;
    }
    *text = slice_after(*text, at + strlen(begin));
    if (!find(*text, "-----", &at)) {
        return -1;
    }
    ret_block->label = slice_of(text->data, at);
    *text = slice_after(*text, at + DASHES);
    if (!find(*text, end, &at)) {
        return -1;
    }
    ret_block->body = slice_of(text->data, at);
    *text = slice_after(*text, at + strlen(end));
    if (find(ret_block->body, begin, &at) || !slice_has_prefix(*text, ret_block->label)) {
        return -1;
    }
    *text = slice_after(*text, ret_block->label.size);
    if (!slice_has_prefix(*text, slice_of_string("-----"))) {
        return -1;
    }
    *text = slice_after(*text, DASHES);
    return 1;
}

/* Decodes base64 with any blanks between, even if the ends of lines have become the letters \n. */
static bool decode(struct slice body, struct buf *out)
{
    struct buf text = {0};
    for (size_t i = 0; i < body.size; i++) {
        if (body.data[i] == '\\' && i + 1 < body.size && strchr("nr", body.data[i + 1]) != NULL) {
            i++;
        } else if (!isspace(body.data[i])) {
            buf_put_u8(&text, body.data[i]);
        }
    }
    const size_t room = text.size / 4 * 3;
    const int size = text.size == 0 || text.size % 4 != 0
                         ? -1
                         : EVP_DecodeBlock(buf_reserve(out, room), text.data, (int)text.size);
    out->size = size < 0 ? 0 : (size_t)size;
    if (text.size > 0) {
        OPENSSL_cleanse(text.data, text.size);
    }
    buf_done(&text);
    return size > 0;
}

static bool label_ends_with(struct slice label, const char *word)
{
    const size_t size = strlen(word);
    return label.size >= size && memcmp(label.data + label.size - size, word, size) == 0;
}

/* Explains blocks that are neither a certificate nor a key that can be used. */
static void explain_label(const char *path, struct slice label, struct tls_file *file)
{
    if (label_ends_with(label, "CERTIFICATE REQUEST")) {
        (void)explain(file, "it contains only a certificate signing request; have a CA sign it, "
                            "and use the resulting certificate");
    } else if (label_ends_with(label, "PUBLIC KEY")) {
        (void)explain(file, "it contains only a public key");
    } else if (label_ends_with(label, "PKCS7")) {
        (void)explain(file,
                      "it is in PKCS #7 format; `openssl pkcs7 -print_certs -in %.200s -out "
                      "new.pem` converts it",
                      path);
    }
}

/* Returns false if the block should be of use, but is damaged. */
static bool take_block(const char *path, const struct block *block, OSSL_LIB_CTX *library,
                       struct tls_file *file)
{
    size_t at;
    const bool is_certificate = label_ends_with(block->label, "CERTIFICATE");
    if (!is_certificate && !label_ends_with(block->label, "PRIVATE KEY")) {
        explain_label(path, block->label, file);
        return true;
    }
    if (find(block->label, "ENCRYPTED", &at) || find(block->body, "ENCRYPTED", &at)) {
        explain_password(path, file);
        return true;
    }
    struct buf der = {0};
    const bool is_taken = decode(block->body, &der) &&
                          (is_certificate ? take_certificate(file, buf_slice(&der), library)
                                          : take_key(file, buf_slice(&der), library));
    if (der.capacity > 0) {
        OPENSSL_cleanse(der.data, der.capacity);
    }
    buf_done(&der);
    return is_taken || explain(file, "its %s is damaged", is_certificate ? "certificate" : "key");
}

static bool take_blocks(const char *path, struct slice text, OSSL_LIB_CTX *library,
                        struct tls_file *file)
{
    struct block block;
    int found = next_block(&text, &block);
    while (found == 1 && take_block(path, &block, library, file)) {
        found = next_block(&text, &block);
    }
    if (found == -1) {
        return explain(file, "it is truncated, or is still being written");
    }
    return found == 0;
}

/* ---- the file ---- */

bool tls_file_read(const char *path, OSSL_LIB_CTX *library, struct tls_file *ret_file)
{
    struct buf bytes = {0};
    size_t at;
    *ret_file = (struct tls_file){.certificates = sk_X509_new_null()};
    bool is_read = read_text(path, ret_file, &bytes);
    if (is_read) {
        (void)explain(ret_file, "none was found in PEM format");
        if (find(buf_slice(&bytes), "-----BEGIN ", &at)) {
            is_read = take_blocks(path, buf_slice(&bytes), library, ret_file);
        } else {
            take_der(path, buf_slice(&bytes), library, ret_file);
        }
    }
    wipe(&bytes);
    ERR_clear_error();
    return is_read;
}

void tls_file_done(struct tls_file *file)
{
    sk_X509_pop_free(file->certificates, X509_free);
    EVP_PKEY_free(file->key);
}

/* Moves the certificate at `from` to `to`, which is not after it. */
static void move(STACK_OF(X509) * certificates, int from, int to)
{
    X509 *moved = sk_X509_delete(certificates, from);
    const int count = sk_X509_insert(certificates, moved, to);
    CHECK(count > 0);
}

bool tls_file_sort(STACK_OF(X509) * certificates, const EVP_PKEY *key)
{
    const int count = sk_X509_num(certificates);
    int own = 0;
    while (own < count && X509_check_private_key(sk_X509_value(certificates, own), key) != 1) {
        own++;
    }
    ERR_clear_error();
    if (own == count) {
        return false;
    }
    move(certificates, own, 0);
    for (int i = 0; i + 1 < count; i++) {
        X509 *subject = sk_X509_value(certificates, i);
        for (int issuer = i + 1; issuer < count; issuer++) {
            if (X509_check_issued(sk_X509_value(certificates, issuer), subject) == X509_V_OK) {
                move(certificates, issuer, i + 1);
                break;
            }
        }
    }
    return true;
}
