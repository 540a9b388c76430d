/*
 * The protections that the cluster keeps in its state, and so in its backups: those without which
 * it would be open, or would audit nothing. A restore compares them with the options of the new
 * servers. The text has a line for each option that is set:
 *
 *     cluster = 8c7a1e0b5d3f9a21
 *     tls = require
 *     tls-clients = required
 *     tls-ca = "kvapp CA 1a2b3c4d" (key 1a2b3c4d)
 *     audit-keys = user:
 *     audit = journal
 */
#ifndef CLUSTER_PROTECTIONS_RECORDED_H
#define CLUSTER_PROTECTIONS_RECORDED_H

#include "base/bytes.h"

struct kvapp_node;

/* The values are borrowed, and empty for an option that is not set. */
struct recorded_protections {
    struct slice cluster;
    struct slice tls;
    struct slice tls_clients;
    struct slice tls_ca; /* names and fingerprints, as in io_tls_list_authorities */
    struct slice audit_keys;
    struct slice audit;
};

/* An option whose present value is weaker than the recorded one. */
struct lost_protection {
    const char *option;
    struct slice value; /* the recorded one */
};

enum { LOST_PROTECTIONS_MAX = 4 };

/* Appends the text for this server, or nothing if it has neither TLS nor an audit log. */
void recorded_describe(const struct kvapp_node *node, struct buf *out);
struct recorded_protections recorded_parse(struct slice text);

/* Whether only the audit log's destination differs, which may be another on each member. */
bool recorded_are_alike(const struct recorded_protections *one,
                        const struct recorded_protections *other);

/* Returns how many protections `present` lacks. */
size_t recorded_find_lost(const struct recorded_protections *recorded,
                          const struct recorded_protections *present,
                          struct lost_protection ret_lost[LOST_PROTECTIONS_MAX]);
/* Appends "tls-clients = required, audit = journal". */
void recorded_put_lost(const struct lost_protection *lost, size_t count, struct buf *out);

#endif
