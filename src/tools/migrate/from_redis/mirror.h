/*
 * --scan: follows a Redis that refuses PSYNC. It subscribes to keyspace events, scans all keys, and
 * copies each scanned or changed key with DUMP. Events have no offset, so it cannot resume.
 * silent_changes.c has the changes that cause no event.
 *
 * The position is "copy N REPLID" during the scan, and then "scan N REPLID TOKEN". To learn whether
 * the cluster has caught up, another kvapp migrate process publishes a token. The token arrives
 * after the events of all earlier writes, and is committed after their keys.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_MIRROR_H
#define TOOLS_MIGRATE_FROM_REDIS_MIRROR_H

#include "store/values/value_kind.h"
#include "tools/migrate/follow.h"
#include "tools/migrate/from_redis/source.h"

#define MIRROR_CHANNEL "__kvapp_migrate__"
#define MIRROR_REFRESH "refresh" /* Publish it before a token to sync the silent changes. */
#define MIRROR_CLIENT_NAME "kvapp-migrate"

/* Returns the token of a position, which may be empty, or NULL if no scan is complete. */
const char *mirror_token(const char *position);

/* Appends the command that stores a key, given the replies to DUMP and PEXPIRETIME. */
void mirror_put_copy(struct buf *out, struct slice key, struct slice dump, int64_t expires_ms);

/* Whether the source can be followed in this way. If not, prints why. Sets source->hides_events. */
bool mirror_is_possible(struct source *source);

/* Follows the source's only shard until its link ends. */
enum link_end mirror_run(struct source *source, bool may_replace);

/* ---- silent_changes.c ---- */

/* How often the source has executed such commands. */
struct silent_counts {
    uint64_t flushes;
    uint64_t functions;
    uint64_t indexes;
    uint64_t writes[VALUE_TYPES]; /* to each module type that has no events */
};

/* Whether writes to this type cause no events. */
static inline bool type_is_silent(unsigned type)
{
    return value_kinds[type]->module != NULL && value_kinds[type]->event_class == 0;
}

/* Takes the text of INFO commandstats. */
struct silent_counts silent_counts_in_info(struct slice info);

struct changed_key {
    uint64_t database;
    struct slice name;
};

int changed_key_compare(const void *first, const void *second);

/* The keys that are streams. Zeroed, it is empty. */
struct stream_keys {
    void *root;
};

/* `dump` is the key's reply to DUMP; empty: it does not exist. */
void stream_keys_note(struct stream_keys *keys, const struct changed_key *key, struct slice dump);

/* Appends a struct changed_key for each key. The names are valid until stream_keys_done. */
void stream_keys_list(const struct stream_keys *keys, struct buf *out);
void stream_keys_done(struct stream_keys *keys);

#endif
