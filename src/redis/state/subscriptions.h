/*
 * The pub/sub subscriptions: individually for this server's clients, and as subscriber counts for
 * each other server.
 *
 *     subscriber ◄── subscription ──► channel ◄── remote channel ──► remote server
 *
 * A pattern is a channel of the kind CHANNEL_PATTERN. Two patterns are equal if their texts are.
 *
 * Other servers need this server's subscriber counts. Channels whose count has changed are
 * therefore listed in the order of their last change, and each peer has a cursor in this list:
 *
 *     told │ changes:  b ─ (cursor of server 2) ─ d ─ a ─ (cursor of server 3) ─ c
 *
 * A channel before all cursors is known to every peer and belongs to `told`, where it can be freed
 * once it has no subscribers. A peer that connects must be sent everything, so all channels become
 * changes after its cursor.
 */
#ifndef REDIS_STATE_SUBSCRIPTIONS_H
#define REDIS_STATE_SUBSCRIPTIONS_H

#include "base/hash_table.h"
#include "base/list.h"
#include "redis/state/pattern_index.h"
#include "wire/peer_frames/pubsub.h"

/* Bytes of a name to which a client subscribes: the longest key after "__keyspace@15__:". */
enum { CHANNEL_NAME_MAX = 64 * 1024 + 16 };

/* A place in the list of changes: a channel, or the cursor of a server. */
struct change {
    struct list link;
    bool is_cursor;
};

struct channel {
    struct hash_node node;
    struct change change;
    struct list active;              /* in subscriptions.active while anybody has subscribed */
    struct list subscriptions;       /* struct subscription */
    struct list remotes;             /* struct remote_channel */
    uint32_t subscriber_count;       /* clients of this server */
    uint64_t remote_count;           /* clients of all other servers */
    struct indexed_pattern *indexed; /* of an active pattern */
    enum channel_kind kind;
    uint32_t name_size;
    uint8_t name[];
};

/* A client of this server. */
struct subscriber {
    struct list subscriptions[CHANNEL_KINDS]; /* struct subscription, the oldest first */
    uint32_t counts[CHANNEL_KINDS];
};

struct subscription {
    struct hash_node node;
    struct list of_channel;
    struct list of_subscriber;
    struct channel *channel;
    struct subscriber *subscriber;
    /* The messages in log entries up to this one are older than the subscription. UINT64_MAX: it is
     * not confirmed yet. */
    uint64_t after_index;
};

/* The subscriptions that another server has reported. */
struct remote_server {
    struct list channels; /* struct remote_channel */
};

struct remote_channel {
    struct list of_channel;
    struct list of_server;
    struct channel *channel;
    struct remote_server *server;
    uint32_t subscriber_count; /* not 0 */
};

struct subscriptions {
    struct hash_table channels;
    struct hash_table table; /* struct subscription */
    struct list active[CHANNEL_KINDS];
    size_t active_count[CHANNEL_KINDS];
    struct pattern_index patterns; /* the active ones */
    struct list told;
    struct list changes;
    uint64_t version;  /* counts the changes */
    size_t names_size; /* bytes of the names in `table` */
};

void subscriptions_init(struct subscriptions *subscriptions);
/* Call it when there are no subscribers any more. */
void subscriptions_done(struct subscriptions *subscriptions);

static inline struct slice channel_name(const struct channel *channel)
{
    return slice_of(channel->name, channel->name_size);
}

/* ---- clients of this server ---- */

void subscriber_init(struct subscriber *subscriber);

/* Sets after_index of the subscriptions that are not confirmed yet. */
void subscriber_confirm(struct subscriber *subscriber, uint64_t after_index);

/* Does nothing if the client has already subscribed. */
void subscriptions_add(struct subscriptions *subscriptions, struct subscriber *subscriber,
                       enum channel_kind kind, struct slice name);

/* Does nothing if the client has not subscribed. */
void subscriptions_remove(struct subscriptions *subscriptions, struct subscriber *subscriber,
                          enum channel_kind kind, struct slice name);

bool subscriptions_has(const struct subscriptions *subscriptions,
                       const struct subscriber *subscriber, enum channel_kind kind,
                       struct slice name);

/* Returns the oldest subscription of this kind, or NULL. */
struct subscription *subscriber_first(const struct subscriber *subscriber, enum channel_kind kind);
void subscriptions_remove_all(struct subscriptions *subscriptions, struct subscriber *subscriber);

/* ---- messages ---- */

/*
 * Returns the channels and patterns to which a message goes, one after the other. `previous`: the
 * last one that was returned; NULL: none. Returns NULL at the end. Meanwhile nobody may subscribe,
 * unsubscribe, or match another message.
 */
const struct channel *subscriptions_match(struct subscriptions *subscriptions,
                                          enum channel_kind kind, struct slice name,
                                          const struct channel *previous);

/* Returns the number of subscribers on all servers, without those of patterns. */
uint64_t subscriptions_count(const struct subscriptions *subscriptions, enum channel_kind kind,
                             struct slice name);

/* The same for this server alone. */
uint64_t subscriptions_count_own(const struct subscriptions *subscriptions, enum channel_kind kind,
                                 struct slice name);

/* Returns how many clients of all servers a message goes to now. */
uint64_t subscriptions_receivers(struct subscriptions *subscriptions, enum channel_kind kind,
                                 struct slice name);

/* ---- other servers ---- */

void remote_server_init(struct remote_server *server);

/* Notes the number of subscribers that a server has. */
void subscriptions_set_remote(struct subscriptions *subscriptions, struct remote_server *server,
                              const struct subscription_change *change);

/* Forgets up to `count` channels of a server. Returns true when none is left. */
bool subscriptions_forget_remote(struct subscriptions *subscriptions, struct remote_server *server,
                                 size_t count);

/* Puts a cursor in front of all channels. The cursor must not be in the list. */
void subscriptions_begin_changes(struct subscriptions *subscriptions, struct change *cursor);

/* Advances the cursor past the next channel, and returns that channel. Returns NULL at the end. The
 * next call of subscriptions_settle may free the channel. */
const struct channel *subscriptions_next_change(struct subscriptions *subscriptions,
                                                struct change *cursor);

/* Removes the cursor of a server that no longer receives changes. */
void subscriptions_end_changes(struct change *cursor);

/* Looks at up to `count` changes that every server knows, and frees channels that nobody needs.
 * Returns false if there are more. */
bool subscriptions_settle(struct subscriptions *subscriptions, size_t count);

#endif
