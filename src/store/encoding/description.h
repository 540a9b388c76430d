/*
 * The cluster's description of its machines. Together with the memberships, it says which machine
 * runs which member, and with which certificate (tools/machine/README.md). It consists of items of
 * the trust database, so every backup has it:
 *
 *     'a'                      the CAs that machines trust       in all shards
 *     'm' │ name               a machine                         in all shards
 *     'n' │ shard u8 │ id u64  the placement of a member         only in that member's shard
 *
 * The functions below read a copy of these items: for each, the sized key and the sized value. The
 * slices in their results are borrowed from that copy.
 */
#ifndef STORE_ENCODING_DESCRIPTION_H
#define STORE_ENCODING_DESCRIPTION_H

#include "base/codec.h"
#include "base/limits.h"

enum description_kind {
    DESCRIPTION_AUTHORITIES = 'a',
    DESCRIPTION_MACHINE = 'm',
    DESCRIPTION_PLACEMENT = 'n',
};

enum {
    MACHINES_MAX = 256,
    MACHINE_KEYS_MAX = 16,                              /* One more replaces the oldest. */
    DESCRIPTION_TEXT_SIZE_MAX = LIMIT(16 * 1024, 1024), /* of certificates, and of options */
    PLACEMENT_KEY_SIZE = 10,
};

/* Versions come from the cluster's time, so they also rise across a restore. 0 means "none". */
struct authorities {
    uint64_t version;
    struct slice certificates; /* in PEM format */
};

struct machine_record {
    char name[ADDRESS_SIZE_MAX]; /* the address of the first member that it has run */
    uint64_t version;            /* of the certificate */
    struct slice certificate;    /* in PEM format */
    struct slice keys;           /* the certificate's key, then the machine's other keys */

    /* What the machine has last reported. */
    bool has_reported;
    uint64_t installed;   /* the sum of the versions of its certificate and its CAs */
    struct slice options; /* the lines of its file that another machine could use */
};

/* It counts only while the cluster has a member with that id and address. It stays afterwards, so
 * that the id is not used again. */
struct placement {
    uint32_t shard;
    uint64_t id;
    uint64_t cluster_id;
    char address[ADDRESS_SIZE_MAX];
    char machine[ADDRESS_SIZE_MAX];
    bool is_witness;
    uint32_t priority;
    uint32_t etcd_port;
};

/* ---- single items ---- */

void machine_record_encode(const struct machine_record *record, struct buf *out);
bool machine_record_decode(struct slice bytes, struct machine_record *ret_record);

/* For messages and files that contain a placement or an address. An address may be empty. */
void placement_fields(struct codec *codec, struct placement *placement);
void address_field(struct codec *codec, char address[ADDRESS_SIZE_MAX]);

void placement_encode(const struct placement *placement, struct buf *out);
bool placement_decode(struct slice bytes, struct placement *ret_placement);

/* ---- a copy of all items ---- */

struct authorities description_authorities(struct slice description);

/* Both move to the next item, starting with reader_of(description). */
bool description_next_machine(struct reader *items, struct machine_record *ret_record);
bool description_next_placement(struct reader *items, struct placement *ret_placement);

bool description_find_machine(struct slice description, const char *name,
                              struct machine_record *ret_record);

/* Completes `member`, in which the first four fields are set. Returns false if that member has no
 * placement. */
bool description_find_placement(struct slice description, struct placement *member);

/* Whether a machine that has joined still lacks its recorded certificate, or the CAs. */
static inline bool machine_is_behind(struct slice description, const struct machine_record *record)
{
    return record->has_reported && record->certificate.size > 0 &&
           record->installed < record->version + description_authorities(description).version;
}

static inline const char *machine_state_name(struct slice description,
                                             const struct machine_record *record)
{
    return !record->has_reported                    ? "not joined"
           : machine_is_behind(description, record) ? "has old certificates"
                                                    : "joined";
}

static inline struct slice machine_record_key(const struct machine_record *record)
{
    return slice_of(record->keys.data, KEY_HASH_SIZE);
}

#endif
