/* Shows the keys that etcd's clients use to those who look: `top`, the web page, and the audit. */
#ifndef FRONT_ETCD_NOTES_H
#define FRONT_ETCD_NOTES_H

#include "front/etcd/call.h"
#include "state/etcd/request.h"

struct etcd_audited;
struct etcd_client;
struct result;

/* Counts the keys of a request that has passed its check, if somebody looks. */
void etcd_note_keys(const struct etcd_call *call, enum etcd_kind kind, struct slice request);

/* Prepares the records of a write; of a Txn, those of both branches. NULL: nobody keeps records. */
struct etcd_audited *etcd_audit_begin(const struct etcd_call *call,
                                      const struct etcd_client *client, enum etcd_kind kind,
                                      struct slice request);
/* The same for the request of an ETCD_CALL_AUTH. */
struct etcd_audited *etcd_audit_begin_auth(const struct etcd_call *call,
                                           const struct etcd_client *client, struct slice change);
/* Writes them with the outcome, and frees them. Takes NULL. */
void etcd_audit_end(struct etcd_audited *audited, const struct result *result);

#endif
