#include "tools/cert/signer.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "kvapp/err.h"
#include "tools/cert/pem_keys.h"

#include <openssl/err.h>
#include <openssl/pem.h>

enum { USER_SIZE_MAX = 64 }; /* X.509's limit for a common name */

/* ---- names ---- */

int signer_init(struct signer *signer, uint32_t days, const char *names)
{
    static const char separators[] = ", \t\r\n";
    *signer = (struct signer){
        .days = days, .more_names = GENERAL_NAMES_new(), .shared_names = GENERAL_NAMES_new()};
    const char *list = names == NULL ? "" : names;
    for (const char *at = list + strspn(list, separators); *at != '\0';
         at += strspn(at, separators)) {
        char host[ADDRESS_SIZE_MAX];
        const size_t size = strcspn(at, separators);
        const int bracket = size > 2 && at[0] == '[' && at[size - 1] == ']'; /* IPv6 */
        (void)snprintf(host, sizeof host, "%.*s", (int)size - 2 * bracket, at + bracket);
        if (size >= sizeof host || !certificate_names_add(signer->more_names, host)) {
            return EXPLAINED(KV_ERR_INVALID, signer->directory.error,
                             sizeof signer->directory.error,
                             "--names: \"%s\" is not a host name or IP address: specify it "
                             "without a port, such as db.example",
                             host);
        }
        at += size;
    }
    return 0;
}

/* The additional names of all server certificates, each as often as it occurs. */
struct name_census {
    struct certificate_directory *directory;
    GENERAL_NAMES *names;
    int server_count;
};

static void count_names(void *context, const char *name)
{
    struct name_census *census = context;
    X509 *certificate = NULL;
    (void)certificate_directory_read(census->directory, name, &certificate); /* Renewal reports. */
    GENERAL_NAMES *names = certificate_names(certificate);
    census->server_count += names != NULL;
    while (sk_GENERAL_NAME_num(names) > 1) { /* The first name is the server's own. */
        const int count = sk_GENERAL_NAME_push(census->names, sk_GENERAL_NAME_delete(names, 1));
        CHECK(count > 0);
    }
    GENERAL_NAMES_free(names);
    X509_free(certificate);
}

/* A majority is enough, so that one outdated certificate does not hide a shared name. */
static void find_shared_names(struct signer *signer)
{
    struct name_census census = {.directory = &signer->directory, .names = GENERAL_NAMES_new()};
    certificate_directory_each(&signer->directory, count_names, &census);
    /* After `--cluster db1 --names 10.0.0.1`, `--cluster db2 --names 10.0.0.2` shares nothing. */
    const bool is_unclear = census.server_count == 1 && sk_GENERAL_NAME_num(signer->more_names) > 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(census.names) && !is_unclear; i++) {
        GENERAL_NAME *name = sk_GENERAL_NAME_value(census.names, i);
        int count = 0;
        for (int j = i; j < sk_GENERAL_NAME_num(census.names); j++) {
            count += GENERAL_NAME_cmp(name, sk_GENERAL_NAME_value(census.names, j)) == 0;
        }
        char host[ADDRESS_SIZE_MAX];
        certificate_name_text(name, host, sizeof host);
        if (2 * count > census.server_count && !certificate_name_is_local(host) &&
            !certificate_names_contain(signer->shared_names, name)) {
            (void)certificate_names_add(signer->shared_names, host);
        }
    }
    GENERAL_NAMES_free(census.names);
}

void signer_write_shared_names(const struct signer *signer, struct buf *out)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(signer->shared_names); i++) {
        char host[ADDRESS_SIZE_MAX];
        certificate_name_text(sk_GENERAL_NAME_value(signer->shared_names, i), host, sizeof host);
        buf_print(out, "%s%s", i == 0 ? "" : ", ", host);
    }
}

/* ---- issuing ---- */

int signer_open(struct signer *signer, const char *path)
{
    const int err = certificate_directory_open(&signer->directory, path, &signer->authority);
    if (err == 0) {
        find_shared_names(signer);
    }
    return err;
}

static bool text_contains(struct slice text, const X509 *wanted)
{
    BIO *input = BIO_new_mem_buf(text.data, (int)text.size);
    bool contains = false;
    X509 *certificate;
    while (!contains && (certificate = PEM_read_bio_X509(input, NULL, NULL, NULL)) != NULL) {
        contains = X509_cmp(certificate, wanted) == 0;
        X509_free(certificate);
    }
    BIO_free(input);
    return contains;
}

bool signer_shares_authority(const struct signer *signer, struct slice text)
{
    BIO *input = BIO_new_file(signer->authority.certificate, "r");
    bool shares = false;
    X509 *authority;
    while (input != NULL && !shares &&
           (authority = PEM_read_bio_X509(input, NULL, NULL, NULL)) != NULL) {
        shares = text_contains(text, authority);
        X509_free(authority);
    }
    BIO_free(input);
    ERR_clear_error();
    return shares;
}

void signer_done(struct signer *signer)
{
    certificate_directory_done(&signer->directory);
    GENERAL_NAMES_free(signer->more_names);
    GENERAL_NAMES_free(signer->shared_names);
    signer->more_names = signer->shared_names = NULL;
}

bool signer_accepts_host(const char *host)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    const bool is_valid = host[0] != '*' && host[0] != '-' && certificate_names_add(names, host);
    GENERAL_NAMES_free(names);
    return is_valid;
}

bool signer_accepts_user(struct slice user)
{
    for (size_t i = 0; i < user.size; i++) {
        if (user.data[i] <= ' ' || user.data[i] == '/' || user.data[i] == 0x7f) {
            return false;
        }
    }
    return user.size > 0 && user.size <= USER_SIZE_MAX;
}

void signer_name_server(const char *host, char ret_name[SIGNER_NAME_SIZE])
{
    (void)snprintf(ret_name, SIGNER_NAME_SIZE, "server-%s", host);
    for (char *at = ret_name; *at != '\0'; at++) {
        *at = (char)(*at == ':' || *at == '/' ? '_' : *at); /* scp takes a colon for a host */
    }
}

void signer_name_client(const char *user, char ret_name[SIGNER_NAME_SIZE])
{
    (void)snprintf(ret_name, SIGNER_NAME_SIZE, "client-%s", user);
}

int signer_add_server(struct signer *signer, const char *host, struct certificate_pair *ret_pair)
{
    char name[SIGNER_NAME_SIZE];
    signer_name_server(host, name);
    X509 *existing = NULL;
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    int err = certificate_directory_read(&signer->directory, name, &existing);
    const bool is_merged =
        certificate_names_merge(names, signer->more_names) &&
        (existing != NULL || certificate_names_merge(names, signer->shared_names));
    CHECK(is_merged);
    const struct certificate_request request = {
        .kind = CERTIFICATE_SERVER, .name = host, .more_names = names, .days = signer->days};
    err = err != 0 ? err : certificate_directory_add(&signer->directory, name, &request, ret_pair);
    GENERAL_NAMES_free(names);
    X509_free(existing);
    return err;
}

/* Appends the certificate, and also the key unless that is the one of `old`. */
static int put_signed(struct signer *signer, const char *host, const GENERAL_NAMES *names,
                      const X509 *old, struct buf *out)
{
    const struct certificate_request request = {
        .kind = CERTIFICATE_SERVER, .name = host, .more_names = names, .days = signer->days};
    EVP_PKEY *new_key = old == NULL ? certificate_key_new() : NULL;
    EVP_PKEY *key = old == NULL ? new_key : X509_get0_pubkey(old);
    X509 *made =
        key == NULL ? NULL : certificate_new(&request, key, &signer->directory.authority, old);
    BIO *text = BIO_new(BIO_s_mem());
    const bool is_made =
        made != NULL && PEM_write_bio_X509(text, made) == 1 &&
        (old != NULL || PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) == 1);
    pem_take_output(text, out);
    X509_free(made);
    EVP_PKEY_free(new_key);
    return is_made ? 0
                   : EXPLAINED(KV_ERR_IO, signer->directory.error, sizeof signer->directory.error,
                               "OpenSSL cannot sign a certificate for %s", host);
}

int signer_put_machine(struct signer *signer, const char *host, struct slice model, struct buf *out)
{
    GENERAL_NAMES *names = pem_more_names(model);
    CHECK(certificate_names_merge(names, signer->more_names) &&
          certificate_names_merge(names, model.size == 0 ? signer->shared_names : NULL));
    int err = certificate_directory_put_authorities(&signer->directory, out);
    err = err != 0 ? err : put_signed(signer, host, names, NULL, out);
    GENERAL_NAMES_free(names);
    return err;
}

int signer_renew_machine(struct signer *signer, const char *host, X509 *old, struct buf *out)
{
    const bool is_due = certificate_is_due(old, signer->more_names) ||
                        X509_verify(old, signer->directory.authority.key) != 1;
    ERR_clear_error();
    return is_due ? put_signed(signer, host, signer->more_names, old, out) : 0;
}

int signer_add_client(struct signer *signer, const char *user, struct certificate_pair *ret_pair)
{
    char name[SIGNER_NAME_SIZE];
    signer_name_client(user, name);
    const struct certificate_request request = {
        .kind = CERTIFICATE_CLIENT, .name = user, .days = signer->days};
    return certificate_directory_add(&signer->directory, name, &request, ret_pair);
}

/* ---- renewing ---- */

struct renewal {
    struct signer *signer;
    bool adds_names;
    signer_renewed_fn renewed;
    void *context;
    size_t error_count;
};

/* Returns whether the certificate is a server's, and copies its host or user. */
static bool read_subject(const X509 *certificate, char ret_subject[ADDRESS_SIZE_MAX])
{
    GENERAL_NAMES *names = certificate_names(certificate);
    const bool is_server = sk_GENERAL_NAME_num(names) > 0;
    ret_subject[0] = '\0';
    if (is_server) {
        certificate_name_text(sk_GENERAL_NAME_value(names, 0), ret_subject, ADDRESS_SIZE_MAX);
    } else {
        (void)X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                        ret_subject, ADDRESS_SIZE_MAX);
    }
    GENERAL_NAMES_free(names);
    return is_server;
}

static void renew(void *context, const char *name)
{
    struct renewal *renewal = context;
    struct signer *signer = renewal->signer;
    X509 *certificate = NULL;
    char subject[ADDRESS_SIZE_MAX] = "";
    struct certificate_pair pair = {.change = CERTIFICATE_KEPT};
    int err = certificate_directory_read(&signer->directory, name, &certificate);
    if (certificate != NULL) {
        const bool is_server = read_subject(certificate, subject);
        const struct certificate_request request = {
            .kind = is_server ? CERTIFICATE_SERVER : CERTIFICATE_CLIENT,
            .name = subject,
            .more_names = is_server && renewal->adds_names ? signer->more_names : NULL,
            .days = signer->days,
        };
        /* The key of a certificate that needs nothing may be elsewhere. */
        if (certificate_is_due(certificate, request.more_names)) {
            err = certificate_directory_add(&signer->directory, name, &request, &pair);
        }
    }
    X509_free(certificate);
    renewal->error_count += err != 0;
    if (err != 0 || pair.change != CERTIFICATE_KEPT) {
        renewal->renewed(renewal->context, err != 0 ? NULL : &pair, subject);
    }
}

size_t signer_renew_all(struct signer *signer, bool adds_names, signer_renewed_fn renewed,
                        void *context)
{
    struct renewal renewal = {
        .signer = signer, .adds_names = adds_names, .renewed = renewed, .context = context};
    certificate_directory_each(&signer->directory, renew, &renewal);
    return renewal.error_count;
}
