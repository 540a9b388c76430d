/*
 * TLS of a server: one certificate for all its ports, and whether plain connections are allowed,
 * too. See --tls in docs/SECURITY.md.
 */
#ifndef CLUSTER_TLS_H
#define CLUSTER_TLS_H

#include "io/tls.h"
#include "kvapp/node.h"

enum { NODE_TLS_TEXT_SIZE = 1024 };

struct node_tls {
    struct kvapp_node *node;
    const struct shared *shared;
    const struct core *core;
    const struct own_facts *facts;
    struct io_tls *tls;          /* NULL: every connection is plain */
    enum kvapp_tls mode;         /* off without a certificate */
    enum io_tls_clients clients; /* whether clients need a certificate */
    char *certificate; /* the options tls_certificate, tls_key and tls_authorities; NULL: not set */
    char *key;
    char *authorities;
    bool has_own_authority;   /* Its CA is that of `kvapp init`. */
    char refused[768];        /* why the current files were rejected; "": they are in use */
    bool awaits_members;      /* They were rejected because the members may not trust their CA. */
    uint64_t retry_us;        /* when to read refused files again */
    struct io_timer check;    /* for the next check of the files */
    uint64_t next_warning_ms; /* wall clock: when to warn again that the certificate is expiring */
    uint64_t version;         /* incremented whenever the options or the files may have changed */
};

/* Applies the options, and loads the files if their paths have changed. Returns 0, or
 * KV_ERR_INVALID with a message in `error`; then nothing has changed. */
int node_tls_change(struct node_tls *own, const struct kvapp_node_options *options, char *error,
                    size_t error_size);
/* Reloads the files. If peers would reject them, warns and keeps the previous ones. */
void node_tls_reload(struct node_tls *own);
void node_tls_done(struct node_tls *own);

/* Returns why the certificate that the other side of a stream has shown is no longer trusted: a
 * static sentence, or NULL. */
const char *node_tls_distrust(const struct node_tls *own, const struct io_stream *stream);

/* Returns the seconds until the certificate or a CA in its chain expires; 0: one has expired;
 * UINT64_MAX: there is no certificate. */
uint64_t node_tls_seconds_left(const struct node_tls *own);
/* Writes why peers reject this server's certificate or soon will, or why new files are not in use.
 * Returns false if there is no problem. */
bool node_tls_explain(const struct node_tls *own, char *text, size_t size);

#endif
