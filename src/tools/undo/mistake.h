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

#endif
