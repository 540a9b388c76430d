/*
 * Whom the cluster trusts: revoked keys, the certificates of users, and the protections that its
 * members run with. They are items of an internal database, so backups include them:
 *
 *     'c' │ user │ 0 │ key    a certificate: expires_ms │ renew_ms │ whether a tool issued it (u8)
 *     'd' │ user              The item's revision is that of the user's last DISCONNECT.
 *     'p'                     the protections, as text (cluster/protections/recorded.h)
 *     'r' │ key               a revoked key
 *
 * The database also has the description of the machines: store/encoding/description.h.
 *
 * A key is the SHA-256 of a certificate's public key. So a renewed certificate stays revoked.
 */
#ifndef STORE_RECORDS_TRUST_H
#define STORE_RECORDS_TRUST_H

#include "base/bytes.h"
#include "base/limits.h"

struct map;
struct store;

enum { TRUST_NUMBER = 3201 }; /* of the row of KV.TRUST */

/* How long an expired certificate stays on record. */
static const uint64_t TRUST_EXPIRED_MS = 30ULL * 24 * 3600 * 1000;

/* The slices are borrowed from the state. */
struct user_certificate {
    struct slice user;
    struct slice key;
    uint64_t expires_ms;
    uint64_t renew_ms; /* from when on health reports it */
    bool is_issued;    /* by kvapp's tools, not by the operator's own CA */
    struct slice item; /* the item's key, for trust_next_certificate */
};

/* Returns a number that changes with every change of the items; 0 without any. */
uint64_t trust_digest(const struct map *map);

/* Appends the revoked keys, in ascending order. */
void trust_put_revoked(const struct map *map, struct buf *out);
bool trust_is_revoked(const struct map *map, struct slice key);

/* Moves to the next certificate, in the order of their users. Start with a zeroed struct. */
bool trust_next_certificate(const struct map *map, struct user_certificate *certificate);
bool trust_find_certificate(const struct map *map, struct slice user, struct slice key,
                            struct user_certificate *ret_certificate);

/* Appends the arguments of KV.TRUST CERTIFY, each sized. */
void trust_put_certify(const char *user, struct slice key, uint64_t expires_ms, uint64_t renew_ms,
                       struct buf *out);

/* Calls `each` for the users that were disconnected after this revision. */
void trust_each_disconnected(const struct map *map, uint64_t revision,
                             void (*each)(void *context, struct slice user), void *context);

/* What shards do with an item: store/slots/shared_items.h. */
enum trust_item {
    TRUST_ITEM_INVALID,
    TRUST_ITEM_OF_SHARD, /* Each shard has its own. */
    TRUST_ITEM_SHARED,
    TRUST_ITEM_REVOCATION, /* shared, and never deleted */
};

enum trust_item trust_item_kind(struct slice key);

/* Returns the recorded protections; empty: there are none. */
struct slice trust_protections(const struct map *map);

/* For a deleted user: revokes the certificates that a tool has issued, and forgets the others. */
void trust_forget_user(struct store *store, struct slice user);

#endif
