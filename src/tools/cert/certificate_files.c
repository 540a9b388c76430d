#include "tools/cert/certificate_files.h"

#include "config/program/destination.h"
#include "kvapp/err.h"
#include "tools/cert/pem_keys.h"

#include <dirent.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    AUTHORITY_DAYS = 3650,
    MODE_CERTIFICATE = 0644,
    MODE_KEY = 0600,
    MODE_DIRECTORY = 0755,
};

__attribute__((format(printf, 2, 3))) static int refuse(struct certificate_directory *directory,
                                                        const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(directory->error, sizeof directory->error, format, arguments);
    va_end(arguments);
    return KV_ERR_INVALID;
}

static int refuse_openssl(struct certificate_directory *directory, const char *path)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    return refuse(directory, "%s cannot be created: %s", path,
                  reason == NULL ? "unknown OpenSSL error" : reason);
}

/* ---- reading ---- */

/* Without a password, encrypted keys are refused. OpenSSL would ask for one otherwise. */
static int no_password(char *buffer, int size, int writes, void *context)
{
    (void)buffer;
    (void)size;
    (void)writes;
    (void)context;
    return -1;
}

/* Opens a file that may be missing: *ret_file is NULL then. */
static int open_file(struct certificate_directory *directory, const char *path, FILE **ret_file)
{
    *ret_file = fopen(path, "re");
    return *ret_file != NULL || errno == ENOENT
               ? 0
               : refuse(directory, "%s cannot be read: %s", path, strerror(errno));
}

static int read_certificate(struct certificate_directory *directory, const char *path,
                            X509 **ret_certificate)
{
    FILE *file;
    int err = open_file(directory, path, &file);
    if (file != NULL) {
        *ret_certificate = PEM_read_X509(file, NULL, no_password, NULL);
        (void)fclose(file);
        err = *ret_certificate != NULL ? 0 : refuse(directory, "%s is not a certificate", path);
    }
    return err;
}

static int read_key(struct certificate_directory *directory, const char *path, EVP_PKEY **ret_key)
{
    FILE *file;
    int err = open_file(directory, path, &file);
    if (file != NULL) {
        *ret_key = PEM_read_PrivateKey(file, NULL, no_password, NULL);
        (void)fclose(file);
        err =
            *ret_key != NULL ? 0 : refuse(directory, "%s is not an unencrypted private key", path);
    }
    return err;
}

/* ---- writing ---- */

static int write_file(struct certificate_directory *directory, const char *path, BIO *text,
                      mode_t mode)
{
    char *bytes;
    const long size = BIO_get_mem_data(text, &bytes);
    if (!destination_replace(path, slice_of(bytes, (size_t)size), NULL, mode)) {
        return refuse(directory, "%s cannot be written: %s", path, strerror(errno));
    }
    return 0;
}

static int make_key(struct certificate_directory *directory, const char *path, EVP_PKEY **ret_key)
{
    BIO *text = BIO_new(BIO_s_mem());
    *ret_key = certificate_key_new();
    int err = 0;
    if (text == NULL || *ret_key == NULL ||
        PEM_write_bio_PrivateKey(text, *ret_key, NULL, NULL, 0, NULL, NULL) != 1) {
        err = refuse_openssl(directory, path);
    } else {
        err = write_file(directory, path, text, MODE_KEY);
    }
    BIO_free(text);
    return err;
}

/* Replaces *certificate, which may be NULL. */
static int make_certificate(struct certificate_directory *directory, const char *path,
                            const struct certificate_request *request, EVP_PKEY *key,
                            X509 **certificate)
{
    BIO *text = BIO_new(BIO_s_mem());
    X509 *made = certificate_new(request, key, &directory->authority, *certificate);
    int err = 0;
    if (text == NULL || made == NULL || PEM_write_bio_X509(text, made) != 1) {
        err = refuse_openssl(directory, path);
    } else {
        err = write_file(directory, path, text, MODE_CERTIFICATE);
    }
    BIO_free(text);
    if (err != 0) {
        X509_free(made);
        return err;
    }
    X509_free(*certificate);
    *certificate = made;
    return 0;
}

/* ---- pairs ---- */

/* Checks that the files of a pair, each of which may be missing, belong together. */
static int check_pair(struct certificate_directory *directory, const struct certificate_pair *pair,
                      X509 *certificate, EVP_PKEY *key)
{
    if (certificate == NULL) {
        return 0;
    }
    const struct certificate_issuer *authority = &directory->authority;
    int err = 0;
    if (key == NULL && authority->key == NULL) {
        err = refuse(directory,
                     "the CA key %s is missing, so %s cannot issue certificates; restore the key, "
                     "or create a new CA in another --dir",
                     pair->key, pair->certificate);
    } else if (key == NULL) {
        err = refuse(directory,
                     "%s exists, but its key %s is missing; restore the key, or delete the "
                     "certificate to get a new pair",
                     pair->certificate, pair->key);
    } else if (X509_check_private_key(certificate, key) != 1) {
        err = refuse(directory, "the key %s does not match %s; delete both to get a new pair",
                     pair->key, pair->certificate);
    } else if (authority->key != NULL && X509_verify(certificate, authority->key) != 1) {
        err = refuse(directory, "%s was not signed by the CA %s/ca.pem; delete it to get a new one",
                     pair->certificate, directory->path);
    }
    ERR_clear_error();
    return err;
}

static void write_end(const X509 *certificate, char out[CERTIFICATE_DATE_SIZE])
{
    struct tm end;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1 ||
        strftime(out, CERTIFICATE_DATE_SIZE, "%Y-%m-%d", &end) == 0) {
        out[0] = '\0';
    }
}

static int name_files(struct certificate_directory *directory, const char *name,
                      struct certificate_pair *pair)
{
    const int size = snprintf(pair->key, sizeof pair->key, "%s/%s-key.pem", directory->path, name);
    (void)snprintf(pair->certificate, sizeof pair->certificate, "%s/%s.pem", directory->path, name);
    return size < (int)sizeof pair->key
               ? 0
               : refuse(directory, "the path %.100s... is too long", directory->path);
}

bool certificate_is_due(const X509 *certificate, const GENERAL_NAMES *names)
{
    return certificate_days_left(certificate) < CERTIFICATE_RENEW_DAYS ||
           !certificate_has_names(certificate, names);
}

/* With few --days, a new certificate is already due. One run still signs it only once. */
static bool was_issued(const struct certificate_directory *directory, const char *name)
{
    const char *names = (const char *)directory->issued.data;
    for (size_t at = 0; at < directory->issued.size; at += strlen(names + at) + 1) {
        if (strcmp(names + at, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Makes what is missing or ends soon. The certificate and the key belong to the caller, also after
 * an error. */
static int ensure_pair(struct certificate_directory *directory, const char *name,
                       const struct certificate_request *request, struct certificate_pair *pair,
                       struct certificate_issuer *both)
{
    int err = name_files(directory, name, pair);
    err = err != 0 ? err : read_certificate(directory, pair->certificate, &both->certificate);
    err = err != 0 ? err : read_key(directory, pair->key, &both->key);
    err = err != 0 ? err : check_pair(directory, pair, both->certificate, both->key);
    if (err != 0) {
        return err;
    }
    const bool exists = both->certificate != NULL;
    const bool is_old = exists && request->kind != CERTIFICATE_AUTHORITY &&
                        certificate_is_due(both->certificate, request->more_names) &&
                        !was_issued(directory, name);
    pair->change = !exists ? CERTIFICATE_MADE : is_old ? CERTIFICATE_RENEWED : CERTIFICATE_KEPT;
    pair->key_change = both->key == NULL ? CERTIFICATE_MADE : CERTIFICATE_KEPT;
    if (both->key == NULL) {
        err = make_key(directory, pair->key, &both->key);
    }
    if (err == 0 && pair->change != CERTIFICATE_KEPT) {
        err =
            make_certificate(directory, pair->certificate, request, both->key, &both->certificate);
        buf_append(&directory->issued, name, strlen(name) + 1);
    }
    if (err == 0) {
        write_end(both->certificate, pair->end);
    }
    return err;
}

/* mkdir() of a directory that exists can fail with EACCES on NFS, so its error does not count. */
static bool has_directory(const char *path)
{
    struct stat about;
    const int number = mkdir(path, MODE_DIRECTORY) == 0 ? 0 : errno;
    const bool exists = number == 0 || (stat(path, &about) == 0 && S_ISDIR(about.st_mode));
    errno = number;
    return exists;
}

int certificate_directory_open(struct certificate_directory *directory, const char *path,
                               struct certificate_pair *ret_authority)
{
    *directory = (struct certificate_directory){.path = path};
    if (!has_directory(path)) {
        return refuse(directory, "the directory %s cannot be created: %s", path, strerror(errno));
    }
    const struct certificate_request request = {.kind = CERTIFICATE_AUTHORITY,
                                                .days = AUTHORITY_DAYS};
    struct certificate_issuer authority = {0};
    int err = ensure_pair(directory, "ca", &request, ret_authority, &authority);
    directory->authority = authority;
    if (err == 0 && certificate_days_left(authority.certificate) < CERTIFICATE_RENEW_DAYS) {
        err = refuse(directory,
                     "the CA certificate %s is only valid until %s, and so is every certificate "
                     "that it has signed; create a new CA in another --dir, and put both CA "
                     "certificates in the --tls-ca file during the transition",
                     ret_authority->certificate, ret_authority->end);
    }
    return err;
}

void certificate_directory_done(struct certificate_directory *directory)
{
    X509_free(directory->authority.certificate);
    EVP_PKEY_free(directory->authority.key);
    directory->authority = (struct certificate_issuer){0};
    buf_done(&directory->issued);
}

int certificate_directory_add(struct certificate_directory *directory, const char *name,
                              const struct certificate_request *request,
                              struct certificate_pair *ret_pair)
{
    struct certificate_issuer both = {0};
    const int err = ensure_pair(directory, name, request, ret_pair, &both);
    X509_free(both.certificate);
    EVP_PKEY_free(both.key);
    return err;
}

/* ---- existing certificates ---- */

/* The key goes first: alone, it would be used for the next certificate. */
int certificate_directory_remove(struct certificate_directory *directory, const char *name)
{
    struct certificate_pair pair = {0};
    int err = name_files(directory, name, &pair);
    const char *const paths[] = {pair.key, pair.certificate};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0] && err == 0; i++) {
        if (unlink(paths[i]) != 0 && errno != ENOENT) {
            err = refuse(directory, "%s cannot be deleted: %s", paths[i], strerror(errno));
        }
    }
    return err;
}

int certificate_directory_trust(struct certificate_directory *directory, struct slice others)
{
    struct certificate_pair pair = {0};
    BIO *text = BIO_new(BIO_s_mem());
    int err = name_files(directory, "ca", &pair);
    if (err == 0 &&
        (text == NULL || PEM_write_bio_X509(text, directory->authority.certificate) != 1 ||
         (others.size > 0 && BIO_write(text, others.data, (int)others.size) <= 0))) {
        err = refuse_openssl(directory, pair.certificate);
    }
    err = err != 0 ? err : write_file(directory, pair.certificate, text, MODE_CERTIFICATE);
    BIO_free(text);
    return err;
}

int certificate_directory_read(struct certificate_directory *directory, const char *name,
                               X509 **ret_certificate)
{
    struct certificate_pair pair = {0};
    *ret_certificate = NULL;
    const int err = name_files(directory, name, &pair);
    return err != 0 ? err : read_certificate(directory, pair.certificate, ret_certificate);
}

static bool has_suffix(const char *text, const char *suffix)
{
    return strlen(text) >= strlen(suffix) &&
           strcmp(text + strlen(text) - strlen(suffix), suffix) == 0;
}

static int is_certificate_file(const struct dirent *entry)
{
    const char *name = entry->d_name;
    return (strncmp(name, "server-", 7) == 0 || strncmp(name, "client-", 7) == 0) &&
           has_suffix(name, ".pem");
}

/* Whether NAME.pem is the key of another file. A user or host may also end in "-key". */
static bool is_key_file(const struct certificate_directory *directory, const char *name)
{
    char own_key[CERTIFICATE_PATH_SIZE * 2];
    struct stat about;
    (void)snprintf(own_key, sizeof own_key, "%s/%s-key.pem", directory->path, name);
    return has_suffix(name, "-key") && stat(own_key, &about) != 0;
}

void certificate_directory_each(const struct certificate_directory *directory,
                                certificate_name_fn each, void *context)
{
    struct dirent **entries = NULL;
    const int count = scandir(directory->path, &entries, is_certificate_file, alphasort);
    for (int i = 0; i < count; i++) {
        char *name = entries[i]->d_name;
        name[strlen(name) - strlen(".pem")] = '\0';
        if (!is_key_file(directory, name)) {
            each(context, name);
        }
        free(entries[i]);
    }
    free(entries);
}

/* Copies all certificates of a file, without the text around them. */
static int copy_certificates(struct certificate_directory *directory, const char *path, BIO *out)
{
    FILE *file;
    int err = open_file(directory, path, &file);
    if (file == NULL) {
        return err != 0 ? err : refuse(directory, "%s is missing", path);
    }
    X509 *certificate;
    while (err == 0 && (certificate = PEM_read_X509(file, NULL, no_password, NULL)) != NULL) {
        err = PEM_write_bio_X509(out, certificate) == 1 ? 0 : refuse_openssl(directory, path);
        X509_free(certificate);
    }
    if (err == 0 && ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        err = refuse(directory, "%s contains a damaged certificate", path);
    }
    ERR_clear_error();
    (void)fclose(file);
    return err;
}

int certificate_directory_put_authorities(struct certificate_directory *directory, struct buf *out)
{
    struct certificate_pair authority = {0};
    BIO *text = BIO_new(BIO_s_mem());
    int err = name_files(directory, "ca", &authority);
    err = err != 0 ? err : copy_certificates(directory, authority.certificate, text);
    pem_take_output(text, out);
    return err;
}

int certificate_directory_bundle(struct certificate_directory *directory,
                                 const struct certificate_pair *pair, struct buf *out)
{
    EVP_PKEY *key = NULL;
    BIO *text = BIO_new(BIO_s_mem());
    int err = certificate_directory_put_authorities(directory, out);
    err = err != 0 ? err : copy_certificates(directory, pair->certificate, text);
    err = err != 0 ? err : read_key(directory, pair->key, &key);
    if (err == 0 && PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) != 1) {
        err = refuse_openssl(directory, pair->key);
    }
    pem_take_output(text, out);
    EVP_PKEY_free(key);
    return err;
}
