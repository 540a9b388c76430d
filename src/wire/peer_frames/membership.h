/*
 * The encoding of a membership: in log entries of kind ENTRY_MEMBERSHIP and in snapshots.
 *
 *     version u8 │ flags u8 (1: joint) │ count u16 │ level u32, not in version 1
 *     │ count × (id u64 │ incarnation u64 │ flags u32 │ address (size u32, bytes))
 *
 * A cluster on the feature level of the first release uses version 1, the only one that release can
 * decode. The flags of a member are 1 voter, 2 voter of the old set, 4 permanent learner, 8 witness
 * and 16 new server of a split. With 16, the child's number u8 comes at the end. Members are
 * sorted by id.
 */
#ifndef WIRE_PEER_FRAMES_MEMBERSHIP_H
#define WIRE_PEER_FRAMES_MEMBERSHIP_H

#include "base/address_list.h"
#include "base/codec.h"
#include "kvapp/raft.h"

void membership_encode(const struct raft_membership *membership, struct buf *out);

/* Returns 0, KV_ERR_VERSION or KV_ERR_MALFORMED. Ids that are not sorted and addresses other than
 * "host:port" are malformed. The Raft core checks whether the membership is valid. */
int membership_decode(struct slice payload, struct raft_membership *ret_membership);

/* Makes a membership in which every listed server votes, sorted by id. */
void membership_of_list(const struct address_list *members, struct raft_membership *ret_membership);

/* Returns a hash of the members' ids and addresses, by which servers compare their lists. */
uint64_t membership_hash(const struct raft_membership *membership);

/* Copies a member's address to a string. Returns KV_ERR_MALFORMED unless it is "host:port". */
int membership_address_decode(struct slice bytes, char ret_address[RAFT_ADDRESS_SIZE]);

/* A membership as a sized field. */
void membership_field(struct codec *codec, struct raft_membership *membership);

/* A member's address as a sized field. The decoder accepts "host:port" or an empty address. */
void membership_address_field(struct codec *codec, char address[RAFT_ADDRESS_SIZE]);

#endif
