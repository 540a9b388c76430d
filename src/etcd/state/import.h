/*
 * The commands through which `kvapp migrate` copies an etcd with its revisions.
 *
 *     KV.ETCDIMPORT action revision [chunk...]
 *
 * works only in a followed entry of an ETCD link (store/records/follow.h). The chunks
 * together are a Protocol Buffers message. An action that fails changes nothing.
 *
 *     action   message                 effect
 *     BEGIN                            empties the keyspace, and moves it up to the revision
 *     LOAD     events                  stores keys as they were at that revision
 *     APPLY    events                  adds the next revision, with its history
 *     OPEN                             makes the loaded revision readable
 *     COMPACT  compacted revision      drops older history, if there is any; from feature level 9
 *     LEASES   leases                  updates all TTLs; replaces the leases without keys
 *     USERS    roles, users, secret    replaces all roles and users, but keeps their passwords
 *     SEAL     receipt                 stores the receipt of a cut-over
 *
 * All actions but BEGIN and APPLY name the keyspace's present revision. After BEGIN, the compacted
 * revision is one higher than that, so no client can read an incomplete copy. The first APPLY ends
 * this state. If etcd has no next revision, OPEN does. Removing the link also ends it.
 *
 * Only `kvapp migrate` interprets the receipt. It is the item "etcd-receipt" of MIGRATION_DATABASE,
 * and outlasts the link. BEGIN, a restore and a recovery remove it.
 *
 *     KV.ETCDSCAN revision cursor
 *
 * returns the next cursor (empty at both ends), and then pairs of a key and its digest. Revision 0
 * is the newest.
 *
 *     KV.ETCDINFO
 *
 * returns the newest revision, the number of keys, the number of users and roles, whether auth is
 * enabled, and the receipt (empty if there is none).
 *
 * Imported leases end only after the cut-over. Removing the link restarts all of them in the same
 * entry, so neither a failover nor a manual KV.FOLLOW STOP can end one early.
 *
 * A fenced etcd still renews leases, so a cut-over also *holds* them: a held lease restarts instead
 * of expiring. `kvapp migrate` releases each lease when it has expired at the source.
 */
#ifndef ETCD_STATE_IMPORT_H
#define ETCD_STATE_IMPORT_H

#include "base/bytes.h"
#include "store/encoding/command.h"

struct map;

/* The fields of the message. Events, leases, roles and users are repeated. */
enum {
    IMPORT_EVENT = 1,
    IMPORT_LEASE,
    IMPORT_ROLE,
    IMPORT_USER,
    IMPORT_SECRET,
    IMPORT_ENABLES_AUTH,
    IMPORT_RECEIPT,
};

enum { IMPORT_COMPACTED = 1 }; /* as in a CompactionRequest */

enum { IMPORT_RECEIPT_SIZE_MAX = 32 };

/* etcd's Event, and the TTL of the key's lease. */
enum { IMPORT_EVENT_DELETES = 1, IMPORT_EVENT_KV, IMPORT_EVENT_TTL = 15 };
enum { KV_KEY = 1, KV_CREATE_REVISION, KV_MOD_REVISION, KV_VERSION, KV_VALUE, KV_LEASE };
enum { IMPORT_LEASE_TTL = 1, IMPORT_LEASE_ID };

/* A role lists Permissions and a user names of roles, as fields AUTH_LISTED (auth.h). A user
 * without a hash accepts no password until it is given one. */
enum { IMPORT_NAME = 1, IMPORT_PASSWORD_HASH = 3 };

/* Returns the digest that KV.ETCDSCAN has for this KeyValue. */
int64_t etcd_import_digest(struct slice key_value);

/* Returns why the keyspace cannot store this KeyValue at this revision, or NULL. */
const char *etcd_import_flaw(struct slice key_value, int64_t revision);

void etcd_import_remove_receipt(struct map *map);

bool etcd_import_holds_lease(const struct map *map, int64_t id);

/* Members of struct etcd_databases. */
bool etcd_import_would_undo(const struct command *call);
void etcd_import_end(struct map *map);
void etcd_import_hold_leases(struct map *map);
void etcd_import_release_lease(struct map *map, struct slice id);
void etcd_import_release_leases(struct map *map);

#endif
