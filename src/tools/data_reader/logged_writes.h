/*
 * Splits log entries into individual client writes, with their Redis or etcd names, and matches
 * them against a search. It needs no state, so it also finds a write that had no effect, and it
 * does not know which keys a lease or an expiry has removed.
 *
 * A request that was logged in parts is reassembled. Only such requests use memory.
 */
#ifndef TOOLS_DATA_READER_LOGGED_WRITES_H
#define TOOLS_DATA_READER_LOGGED_WRITES_H

#include "log/entry.h"
#include "store/encoding/command.h"
#include "store/encoding/origin.h"

struct glob;
struct logged_upload;
struct path;

struct logged_write {
    const struct entry *entry;
    /* For etcd, the arguments have the whole request. A JOIN stands for a large request whose parts
     * precede the entries that were read. */
    const struct command *command;
};

/* The caller zeroes it and sets on_write, which returns false to skip the rest of the entry. For
 * origins, it also sets `level`. */
struct logged_writes {
    bool (*on_write)(struct logged_writes *writes, const struct logged_write *write);
    uint32_t level; /* the feature level, which the log's memberships update */
    struct logged_upload *uploads;
    size_t upload_count;
    size_t upload_capacity;
    uint64_t used_index;  /* the last entry that has used an upload */
    bool has_several;     /* during on_write: the request has other writes, too */
    uint64_t last_index;  /* of the last entry with a command */
    uint64_t first_index; /* of the series that it belongs to; 0: that entry was not read */
    uint64_t position;    /* of the current command in its entry or series */
};

/* Calls on_write for each write of an entry that is not void. Entries must come in order. */
void logged_writes_add(struct logged_writes *writes, const struct entry *entry);
void logged_writes_done(struct logged_writes *writes);

/* Returns the origin of the current write, during on_write. */
struct write_origin logged_writes_origin(const struct logged_writes *writes,
                                         const struct logged_write *write);

/* The same for a write at this position of its entry or series, logged at this feature level. */
struct write_origin logged_write_origin(const struct logged_write *write, uint64_t position,
                                        uint32_t level);

/* Returns the name in lower case, such as "flushall", "hset" or "etcd.del". */
const char *logged_write_name(const struct logged_write *write);

/* Appends the name and the arguments, shortened, and without passwords. */
void logged_write_describe(const struct logged_write *write, struct buf *out);

/* Whether it is a FLUSHALL, a FLUSHDB, or a delete of keys, indexes, functions or users. */
bool logged_write_deletes(const struct logged_write *write);

/* Whether it is a note about backups. An archiver logs its progress all the time. */
bool logged_write_is_backup_note(const struct logged_write *write);

/* Whether it is one of the many steps that delete the keys which a split has moved. */
bool logged_write_is_sweep(const struct logged_write *write);

/* What a write changes. Search indexes count as keys. Undo cannot restore WRITES_OTHER, such as
 * settings. */
enum write_target { WRITES_KEYS, WRITES_FUNCTIONS, WRITES_USERS, WRITES_OTHER };

enum write_target logged_write_target(const struct logged_write *write);

/* A write must match every field that is set. write_search.h reads them from the command line. */
struct write_filter {
    const char *command;  /* a name in any letter case, or a part of names; NULL: any */
    struct slice key;     /* data is NULL: any */
    struct glob *pattern; /* NULL: any */
    struct slice prefix;  /* of all keys that match the pattern */
    struct slice field;   /* of a hash; data is NULL: any */
    struct path *path;    /* in a JSON document; NULL: any */
    const char *script;   /* the start of a SHA-1, or a function's name; NULL: any */
    const char *user;     /* NULL: any */
};

bool write_filter_has_key(const struct write_filter *filter, struct slice key);

/* Ignores `script` and `user`: see write_search.h. */
bool logged_write_matches(const struct logged_write *write, const struct write_filter *filter);

/* Whether the filter's command matches an etcd put (`is_put`) or delete. */
bool write_filter_takes_etcd(const struct write_filter *filter, bool is_put, bool is_in_txn);

/* ---- named_parts.c ---- */

enum { SEARCHED_SEGMENTS_MAX = 63 }; /* of filter->path */

/* Whether the command names the filter's field, or a path at or below the filter's path, in a key
 * that the filter selects. There is no document to look at, so a wildcard or a filter expression
 * matches every name and index. */
bool named_parts_match(const struct command *command, const struct write_filter *filter);

#endif
