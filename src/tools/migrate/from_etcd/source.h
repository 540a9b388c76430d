/*
 * The calls that a migration makes to etcd. A function that returns false has left the cause in
 * source->failure. Slices are valid until the next call; slices from a watch are valid until its
 * next event.
 */
#ifndef TOOLS_MIGRATE_FROM_ETCD_SOURCE_H
#define TOOLS_MIGRATE_FROM_ETCD_SOURCE_H

#include "base/address_list.h"
#include "tools/connection/grpc_channel.h"

struct etcd_failure {
    char text[640];
    bool is_temporary; /* A new connection may succeed. */
};

struct etcd_source {
    struct io *io;
    const struct io_tls *tls; /* NULL: plain TCP */
    const struct address_list *members;
    size_t member;    /* the one that both channels connect to */
    const char *user; /* NULL: no login */
    const char *password;
    struct etcd_failure failure;
    struct grpc_channel calls;
    struct grpc_channel watch; /* separate, so that unread events block no call */
    struct buf response;
    uint64_t cluster_id;
    int64_t revision; /* etcd's newest revision at the last probe */
    struct known_ttl *ttls;
    struct reader events; /* the rest of the watch's last response */
};

/* Connects to the first member that responds, logs in, and reads the ids and the revision. */
bool etcd_source_connect(struct etcd_source *source);
/* The same for source->member alone. */
bool etcd_source_connect_member(struct etcd_source *source);
void etcd_source_disconnect(struct etcd_source *source);

/* Whether the last call failed because etcd has compacted the revision. */
bool etcd_source_has_compacted(const struct etcd_source *source);

/* Reads source->revision, linearizably. With a revision, also checks that it is not compacted. */
bool etcd_source_probe(struct etcd_source *source, int64_t revision);

/* Reads the index of the last committed entry of etcd's Raft log. */
bool etcd_source_read_raft_index(struct etcd_source *source, int64_t *ret_index);

/* Whether the last call failed because nothing listens at the member's address. */
bool etcd_source_is_stopped(const struct etcd_source *source);

/* Counts the keys at this revision. */
bool etcd_source_count(struct etcd_source *source, int64_t revision, uint64_t *ret_count);

/* Raises *oldest to the oldest revision that etcd has not compacted, but at most to `newest`. */
bool etcd_source_find_compacted(struct etcd_source *source, int64_t *oldest, int64_t newest);

/* ---- keys ---- */

/* Set the revision, and zero the other fields. */
struct etcd_scan {
    int64_t revision;
    uint64_t count; /* of all keys; known after the first key */
    struct buf start;
    struct buf end;
    size_t depth; /* The keys of the range share this many bytes. */
    struct buf page;
    struct reader rest;
    uint64_t limit;
    bool is_last_page;
};

/* Returns the next KeyValue in the order of keys; an empty one at the end. */
bool etcd_source_scan(struct etcd_source *source, struct etcd_scan *scan,
                      struct slice *ret_key_value);
void etcd_scan_done(struct etcd_scan *scan);

/* Watches all keys from this revision on. */
bool etcd_source_watch(struct etcd_source *source, int64_t revision);

/* Returns the next Event, or an empty one if none has arrived. For `waits`, see grpc_receive. */
bool etcd_source_next_event(struct etcd_source *source, bool waits, struct slice *ret_event);

/* Whether the last event is known to be the last one of its revision. */
static inline bool etcd_source_is_between_revisions(const struct etcd_source *source)
{
    return source->events.left == 0;
}

/* ---- leases and users ---- */

/* Returns the granted TTL of a lease; 0 if it has expired or was revoked. The result may come from
 * a cache. */
bool etcd_source_lease_ttl(struct etcd_source *source, int64_t id, uint64_t *ret_ttl);

/* Returns the whole seconds that a lease has left. They are negative if it has expired or is gone.
 */
bool etcd_source_lease_left(struct etcd_source *source, int64_t id, int64_t *ret_seconds);

/* Appends the ids of all leases, each as a u64. */
bool etcd_source_list_leases(struct etcd_source *source, struct buf *ids);

/* Reads whether etcd's authentication is enabled. */
bool etcd_source_has_auth(struct etcd_source *source, bool *ret_has_auth);

/* These two append the fields of a message of etcd/state/import.h. */
bool etcd_source_put_leases(struct etcd_source *source, struct buf *out);
bool etcd_source_put_users(struct etcd_source *source, struct buf *out);

/* ---- fences: CORRUPT alarms. While any is raised, etcd changes no key and no lease ---- */

enum { ANY_FENCE = 0 };

/* Raises the fence with this number. */
bool etcd_source_fence(struct etcd_source *source, uint64_t number);

/* Clears the fence with this number; with ANY_FENCE, all of them. */
bool etcd_source_unfence(struct etcd_source *source, uint64_t number);

/* Reads whether the fence with this number, or ANY_FENCE, is raised. */
bool etcd_source_is_fenced(struct etcd_source *source, uint64_t number, bool *ret_is_fenced);

#endif
