/* What the operator wants undone: a set of writes, and the keys to restore from it. */
#ifndef TOOLS_UNDO_MISTAKE_H
#define TOOLS_UNDO_MISTAKE_H

#include "tools/data_reader/write_search.h"
#include "tools/undo/key_value.h"

enum { REDIS_DATABASES = (1 << DATABASES) - 1 }; /* their bits */

struct selection;

/* All pointers are borrowed. */
struct mistake {
    /* The writes. All bounds are inclusive, and `first` > `last` means none. */
    uint64_t first;
    uint64_t last;
    uint64_t since_ms;
    uint64_t until_ms;
    bool is_search;              /* Otherwise `filter` selects only keys, and not writes. */
    struct write_filter filter;  /* as for kvapp inspect */
    struct selection *selection; /* NULL: the search ignores scripts and users */

    /* The keys: */
    uint32_t databases; /* a bit for each one */
    struct slice etcd_prefix;
    struct glob *functions; /* for LIBRARIES_DATABASE */
    struct glob *users;     /* for USERS_DATABASE */
};

/* Whether the write is within the bounds. `first_index` is the entry that began its request, which
 * may be a series. */
bool mistake_spans(const struct mistake *mistake, const struct entry *entry, uint64_t first_index);

/* Call it once for each write, just before the replay executes it. */
bool mistake_has_write(const struct mistake *mistake, const struct logged_write *write,
                       uint64_t first_index);

/* Whether the servers log the command on their own to end leases or to split a shard, so that it
 * is neither a part of the mistake nor a later write. */
bool mistake_ignores(const struct command *command);

bool mistake_has_key(const struct mistake *mistake, const struct map *map, struct key_name key);

/* ---- keys that a split has moved ---- */

/*
 * Decides which shard's run of undo restores a key. The history of a child begins with that of its
 * parent, so both runs see a mistake from before the split. Each restores the keys that its shard
 * owns now. The parent's run also names the moved keys that no other run can reach.
 */

struct shard_directory;

enum key_home {
    KEY_IS_HERE,
    KEY_IS_ELSEWHERE, /* Another shard's run restores it or names it. */
    KEY_IS_STRANDED,  /* A split has moved it to a shard whose run does not see the mistake. */
};

/* The caller zeroes it, and may set the first field. */
struct moved_keys {
    /* For each shard, the first entry that its run can replay. NULL: there are no other runs. */
    const uint64_t *first_indexes;
    struct shard_directory *directory; /* that of the last state */
    uint64_t records_digest;
};

/* `index` is the first entry of the mistake that has changed the key. */
enum key_home moved_keys_find(struct moved_keys *moved, const struct map *present,
                              struct key_name key, uint64_t index);

void moved_keys_done(struct moved_keys *moved);

/* Whether the key belongs to another shard in this state, which may still store it. */
bool key_is_foreign(const struct map *map, struct key_name key);

/* ---- --settled ---- */

/* The keys that the operator leaves out with --settled: patterns, separated by commas. */

/* A zeroed struct has no keys. */
struct settled_keys {
    struct glob **patterns;
    size_t count;
};

/* The result borrows the text. */
struct settled_keys settled_keys_parse(struct slice text);
void settled_keys_done(struct settled_keys *settled);

bool settled_keys_have(const struct settled_keys *settled, struct key_name key);

/* Adds a pattern that matches only this key to a list. */
void settled_keys_put_pattern(struct key_name key, struct buf *list);

#endif
