/* The TLS state of a stream, whichever thread ran its handshake. */
#include "io/tls_stream.h"

#include "io/backend.h"
#include "io/tls_check.h"

#include <openssl/ssl.h>

void tls_facts_read_peer(struct tls_facts *facts, const SSL *session)
{
    X509 *certificate = SSL_get0_peer_certificate(session);
    facts->certificate = certificate;
    facts->chain = SSL_get_peer_cert_chain(session);
    if (certificate == NULL) {
        return;
    }
    facts->identity = tls_identity_of(certificate);
    facts->is_verified = SSL_get_verify_result(session) == X509_V_OK;
    if (!facts->is_verified) {
        return;
    }
    const STACK_OF(X509) *chain = SSL_get0_verified_chain(session);
    for (int i = sk_X509_num(chain); i > 0 && facts->chain_key_count < TLS_CHAIN_KEYS_MAX; i--) {
        facts->chain_keys[facts->chain_key_count++] = tls_key_of(sk_X509_value(chain, i - 1));
    }
    const X509_NAME *subject = X509_get_subject_name(certificate);
    const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    unsigned char *text = NULL;
    const int size =
        at < 0 ? -1
               : ASN1_STRING_to_UTF8(&text,
                                     X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    /* A shortened name, or one with a zero byte, could be the name of another user. */
    if (size > 0 && (size_t)size < sizeof facts->peer && memchr(text, 0, (size_t)size) == NULL) {
        memcpy(facts->peer, text, (size_t)size);
    }
    OPENSSL_free(text);
}

static const struct tls_facts *facts_of(const struct io_stream *stream)
{
    static const struct tls_facts none = {.is_ready = false};
    return stream->tls_facts == NULL ? &none : stream->tls_facts;
}

bool io_tls_is_on(const struct io_stream *stream)
{
    return stream->tls_facts != NULL;
}

bool io_tls_is_ready(const struct io_stream *stream)
{
    return facts_of(stream)->is_ready;
}

const char *io_tls_error(const struct io_stream *stream)
{
    return facts_of(stream)->error;
}

const char *io_tls_peer(const struct io_stream *stream)
{
    return facts_of(stream)->peer;
}

X509 *tls_stream_certificate(const struct io_stream *stream, STACK_OF(X509) * *ret_chain)
{
    *ret_chain = facts_of(stream)->chain;
    return facts_of(stream)->certificate;
}

bool io_tls_peer_has_name(const struct io_stream *stream, const char *name)
{
    const struct tls_facts *facts = facts_of(stream);
    return facts->is_verified && tls_has_name(facts->certificate, name);
}

const struct io_tls_identity *io_tls_peer_identity(const struct io_stream *stream)
{
    return facts_of(stream)->is_verified ? &facts_of(stream)->identity : NULL;
}

struct key_hash io_tls_peer_key(const struct io_stream *stream)
{
    return facts_of(stream)->identity.key;
}

bool io_tls_still_trusts(const struct io_tls *tls, const struct io_stream *stream)
{
    const struct tls_facts *facts = facts_of(stream);
    STACK_OF(X509) *authorities =
        X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(tls_context(tls)));
    bool trusts = facts->chain_key_count == 0;
    for (int i = 0; i < sk_X509_num(authorities) && !trusts; i++) {
        const struct key_hash key = tls_key_of(sk_X509_value(authorities, i));
        for (size_t at = 0; at < facts->chain_key_count; at++) {
            trusts = trusts || memcmp(&key, &facts->chain_keys[at], sizeof key) == 0;
        }
    }
    sk_X509_pop_free(authorities, X509_free);
    return trusts;
}
