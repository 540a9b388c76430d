/* The application protocol that a TLS client asks for. */
#ifndef IO_TLS_ALPN_H
#define IO_TLS_ALPN_H

struct io_tls;

/* Lets io_tls_connect offer "h2", which gRPC servers require. io_tls_reload forgets it. */
void io_tls_offer_http2(struct io_tls *tls);

#endif
