/*
 * What this server knows of how clients reach its peers, and of whether those can serve. Each
 * server sends its own contact whenever it connects or changes. Contacts are not stored, so a peer
 * that has been down since this server started is described by its address in the membership.
 */
#ifndef REDIS_CONTACTS_H
#define REDIS_CONTACTS_H

#include "wire/peer_frames/contact.h"

struct front;

void contacts_init(struct front *front);
void contacts_done(struct front *front);

/* Updates this server's contact, and sends it to the peers that lack it. */
void contacts_step(struct front *front);

/* Includes this server. */
const struct contact_list *contacts_known(const struct front *front);

/* Counts the changes of that list. It is never 0. */
uint64_t contacts_version(const struct front *front);

/* Whether clients can be sent to a member of this server's group for reads. */
bool contacts_can_serve(const struct front *front, uint64_t id);

/* The hooks of cluster/feature.h for all of src/redis. They also call those of pub/sub. */
int redis_take_peer_message(struct front *front, uint64_t from, const struct frame *frame);
void redis_peer_connected(struct front *front, uint64_t id);
void redis_peer_disconnected(struct front *front, uint64_t id);
void redis_peer_lost(struct front *front, uint64_t id);

#endif
