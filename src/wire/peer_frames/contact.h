/*
 * What servers tell each other about themselves, so that each can describe the others to Redis
 * clients. docs/reference/peer-protocol.md has the layout.
 */
#ifndef WIRE_PEER_FRAMES_CONTACT_H
#define WIRE_PEER_FRAMES_CONTACT_H

#include "base/limits.h"
#include "wire/native_frames/frame.h"

struct contact {
    uint64_t id;
    bool serves;            /* It has the data, and can serve reads. */
    uint16_t direct_offset; /* from its client port to its open direct port; 0: none is open */
    /* Its options --announce-port, --announce-direct-port and --announce-host; 0 or empty: none. */
    uint16_t port;
    uint16_t direct_port;
    char host[ADDRESS_SIZE_MAX];
};

enum { CONTACTS_MAX = 2 * MEMBERS_MAX }; /* a shard, and the new servers of its split */

/* A member sends its peers only its own contact, and other shards all that it knows. */
struct contact_list {
    size_t count;
    struct contact at[CONTACTS_MAX];
};

/* These follow the rules of native.h. */
void contact_list_encode(const struct contact_list *list, struct buf *out);
int contact_list_decode(struct slice payload, struct contact_list *ret_list);

/* Returns NULL if the list has no such server. */
const struct contact *contact_find(const struct contact_list *list, uint64_t id);

/* Whether the text can be announced. Replies such as MOVED end a host at a space. */
bool contact_host_is_valid(struct slice host);

#endif
