/* Reports the keys that etcd clients use to `top`, the web page and the audit log. */
#ifndef ETCD_NOTES_H
#define ETCD_NOTES_H

#include "etcd/call.h"
#include "etcd/state/request.h"

struct etcd_audited;
struct etcd_client;
struct result;

/* Counts the keys of a validated request, if the activity report is being polled. */
void etcd_note_keys(const struct etcd_call *call, enum etcd_kind kind, struct slice request);

/* Prepares the audit records of a write. For a Txn, it covers both branches. Returns NULL if the
 * audit log is off. */
struct etcd_audited *etcd_audit_begin(const struct etcd_call *call,
                                      const struct etcd_client *client, enum etcd_kind kind,
                                      struct slice request);
/* The same for the request of an ETCD_CALL_AUTH. */
struct etcd_audited *etcd_audit_begin_auth(const struct etcd_call *call,
                                           const struct etcd_client *client, struct slice change);
/* Writes the prepared records with the outcome, and frees them. `audited` may be NULL. */
void etcd_audit_end(struct etcd_audited *audited, const struct result *result);

#endif
