#include "tools/cert/certificate.h"

#include <arpa/inet.h>
#include <openssl/ec.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>

enum {
    SERIAL_SIZE = 16,
    COMMON_NAME_SIZE_MAX = 64, /* the limit of the standard */
    CLOCK_SKEW_S = 60 * 60, /* Certificates begin before now, because other clocks may be behind. */
};

EVP_PKEY *certificate_key_new(void)
{
    return EVP_EC_gen("P-256");
}

static bool set_serial(X509 *certificate)
{
    uint8_t bytes[SERIAL_SIZE];
    if (RAND_bytes(bytes, sizeof bytes) != 1) {
        return false;
    }
    bytes[0] = (uint8_t)((bytes[0] & 0x7f) | 0x40); /* positive, and always of the same length */
    BIGNUM *number = BN_bin2bn(bytes, sizeof bytes, NULL);
    const bool is_set =
        number != NULL && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;
    BN_free(number);
    return is_set;
}

static bool set_times(X509 *certificate, uint32_t days, const X509 *authority)
{
    if (authority != NULL && certificate_days_left(authority) < (int)days) {
        return X509_gmtime_adj(X509_getm_notBefore(certificate), -CLOCK_SKEW_S) != NULL &&
               X509_set1_notAfter(certificate, X509_get0_notAfter(authority)) == 1;
    }
    return X509_gmtime_adj(X509_getm_notBefore(certificate), -CLOCK_SKEW_S) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), (int)days, 0, NULL) != NULL;
}

static bool set_subject(X509 *certificate, const char *name)
{
    char text[COMMON_NAME_SIZE_MAX + 1];
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (name != NULL) {
        (void)snprintf(text, sizeof text, "%s", name);
    } else if (X509_pubkey_digest(certificate, EVP_sha256(), digest, &size) == 1) {
        (void)snprintf(text, sizeof text, "kvapp CA %02x%02x%02x%02x", digest[0], digest[1],
                       digest[2], digest[3]);
    } else {
        return false;
    }
    return X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                                      (const uint8_t *)text, -1, -1, 0) == 1;
}

/* Adds a host name or an IP address. */
static bool add_host(GENERAL_NAMES *names, const char *host)
{
    GENERAL_NAME *name = GENERAL_NAME_new();
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(host);
    ASN1_IA5STRING *text = address == NULL ? ASN1_IA5STRING_new() : NULL;
    if (name == NULL ||
        (address == NULL && (text == NULL || ASN1_STRING_set(text, host, -1) != 1)) ||
        sk_GENERAL_NAME_push(names, name) == 0) {
        GENERAL_NAME_free(name);
        ASN1_OCTET_STRING_free(address);
        ASN1_IA5STRING_free(text);
        return false;
    }
    if (address != NULL) {
        GENERAL_NAME_set0_value(name, GEN_IPADD, address);
    } else {
        GENERAL_NAME_set0_value(name, GEN_DNS, text);
    }
    return true;
}

bool certificate_names_add(GENERAL_NAMES *names, const char *host)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789-_.";
    const char *name = strncmp(host, "*.", 2) == 0 ? host + 2 : host;
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(host);
    const bool is_host =
        address != NULL || (name[0] != '\0' && name[strspn(name, allowed)] == '\0');
    ASN1_OCTET_STRING_free(address);
    return is_host && add_host(names, host);
}

bool certificate_names_contain(const GENERAL_NAMES *names, GENERAL_NAME *name)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0) {
            return true;
        }
    }
    return false;
}

GENERAL_NAMES *certificate_names(const X509 *certificate)
{
    return certificate == NULL ? NULL
                               : X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
}

bool certificate_has_names(const X509 *certificate, const GENERAL_NAMES *names)
{
    GENERAL_NAMES *present = certificate_names(certificate);
    bool has_all = true;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && has_all; i++) {
        has_all = certificate_names_contain(present, sk_GENERAL_NAME_value(names, i));
    }
    GENERAL_NAMES_free(present);
    return has_all;
}

bool certificate_names_merge(GENERAL_NAMES *names, const GENERAL_NAMES *more)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(more); i++) {
        if (certificate_names_contain(names, sk_GENERAL_NAME_value(more, i))) {
            continue;
        }
        GENERAL_NAME *copy = GENERAL_NAME_dup(sk_GENERAL_NAME_value(more, i));
        if (copy == NULL || sk_GENERAL_NAME_push(names, copy) == 0) {
            GENERAL_NAME_free(copy);
            return false;
        }
    }
    return true;
}

void certificate_name_text(const GENERAL_NAME *name, char *text, size_t size)
{
    int type;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    text[0] = '\0';
    if (type == GEN_DNS) {
        (void)snprintf(text, size, "%.*s", ASN1_STRING_length(value),
                       (const char *)ASN1_STRING_get0_data(value));
    } else if (type == GEN_IPADD &&
               (ASN1_STRING_length(value) == 4 || ASN1_STRING_length(value) == 16)) {
        (void)inet_ntop(ASN1_STRING_length(value) == 4 ? AF_INET : AF_INET6,
                        ASN1_STRING_get0_data(value), text, (socklen_t)size);
    }
}

/* Programs on the server's own machine, such as monitoring, reach it as localhost. */
static const char *const local[] = {"localhost", "127.0.0.1", "::1"};

bool certificate_name_is_local(const char *host)
{
    bool is_local = false;
    for (size_t i = 0; i < sizeof local / sizeof *local; i++) {
        is_local |= strcmp(local[i], host) == 0;
    }
    return is_local;
}

static bool add_hosts(X509 *certificate, const struct certificate_request *request,
                      const X509 *previous)
{
    const char *host = request->name;
    GENERAL_NAMES *names = sk_GENERAL_NAME_new_null();
    bool added = names != NULL && add_host(names, host);
    for (size_t i = 0; i < sizeof local / sizeof *local && added; i++) {
        added = strcmp(local[i], host) == 0 || add_host(names, local[i]);
    }
    GENERAL_NAMES *kept = certificate_names(previous);
    added = added && certificate_names_merge(names, kept) &&
            certificate_names_merge(names, request->more_names) &&
            X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, 0) == 1;
    GENERAL_NAMES_free(kept);
    GENERAL_NAMES_free(names);
    return added;
}

static bool add_extension(X509 *certificate, X509V3_CTX *context, int nid, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, context, nid, value);
    const bool added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

static bool add_extensions(X509 *certificate, X509 *authority, enum certificate_kind kind)
{
    static const struct {
        int nid;
        const char *values[3]; /* for each kind; NULL: none */
    } rows[] = {
        {NID_basic_constraints,
         {"critical,CA:TRUE,pathlen:0", "critical,CA:FALSE", "critical,CA:FALSE"}},
        {NID_key_usage,
         {"critical,keyCertSign,cRLSign", "critical,digitalSignature",
          "critical,digitalSignature"}},
        {NID_ext_key_usage, {NULL, "serverAuth,clientAuth", "clientAuth"}},
        {NID_subject_key_identifier, {"hash", "hash", "hash"}},
        {NID_authority_key_identifier, {NULL, "keyid:always", "keyid:always"}},
    };
    X509V3_CTX context;
    X509V3_set_ctx(&context, authority, certificate, NULL, NULL, 0);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *value = rows[i].values[kind];
        if (value != NULL && !add_extension(certificate, &context, rows[i].nid, value)) {
            return false;
        }
    }
    return true;
}

X509 *certificate_new(const struct certificate_request *request, EVP_PKEY *key,
                      const struct certificate_issuer *issuer, const X509 *previous)
{
    X509 *certificate = X509_new();
    X509 *authority = issuer->certificate == NULL ? certificate : issuer->certificate;
    EVP_PKEY *signing_key = issuer->key == NULL ? key : issuer->key;
    if (certificate != NULL && X509_set_version(certificate, X509_VERSION_3) == 1 &&
        set_serial(certificate) && set_times(certificate, request->days, issuer->certificate) &&
        X509_set_pubkey(certificate, key) == 1 && set_subject(certificate, request->name) &&
        X509_set_issuer_name(certificate, X509_get_subject_name(authority)) == 1 &&
        add_extensions(certificate, authority, request->kind) &&
        (request->kind != CERTIFICATE_SERVER || add_hosts(certificate, request, previous)) &&
        X509_sign(certificate, signing_key, EVP_sha256()) > 0) {
        return certificate;
    }
    X509_free(certificate);
    return NULL;
}

int certificate_days_left(const X509 *certificate)
{
    int days = 0;
    int seconds = 0;
    if (ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(certificate)) != 1) {
        return -1;
    }
    return seconds < 0 ? days - 1 : days;
}
