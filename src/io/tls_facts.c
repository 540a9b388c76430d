/* Accessors for the TLS state of a stream, whichever thread ran its handshake. */
#include "io/tls_stream.h"

#include "io/backend.h"
#include "io/tls_check.h"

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
