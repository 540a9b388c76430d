/*
 * Remembers outside the data directory that a server has had data, so that it does not mistake an
 * unmounted disk for a first start (cluster/founding.h). The server then founds a cluster only
 * manually:
 *
 *     if its file is from `kvapp init`           always; such a server needs no record
 *     if it is a service of the Debian package   with the same members as before
 *     if a split has made it shard 0             with the same members as before
 *     otherwise                                  if the directory is on another mount than before
 *
 * So a developer who deletes every data directory gets a new cluster.
 *
 * A record is a file in /etc/kvapp for a service, and otherwise in $XDG_STATE_HOME/kvapp, by
 * default
 * ~/.local/state/kvapp. Its name has a hash of the data directory's path. Its lines are the mount
 * point, that path, and in the second and third case a hash of the members.
 */
#ifndef CONFIG_PROGRAM_FOUNDING_RECORD_H
#define CONFIG_PROGRAM_FOUNDING_RECORD_H

#include "config/options.h"

#include <limits.h>

struct founding_record {
    char path[PATH_MAX]; /* of the record itself; "": the server needs none */
    char data[PATH_MAX]; /* the data directory, as an absolute path with its links */
    uint64_t list_hash;
    bool is_of_service;
};

void founding_record_init(struct founding_record *record, const struct options *options,
                          uint64_t list_hash);

/* Whether a server has run in the directory. One that cannot be read counts as used, so that the
 * server reports that error. */
bool founding_record_finds_data(const char *directory);

/* Whether the server must not found a cluster automatically. If a record is the reason and the data
 * directory is empty, this appends a NUL-terminated warning. */
bool founding_record_forbids(const struct founding_record *record, struct buf *warning);

/* Records that the server has data now. Returns false with a message in `error` if that fails. */
bool founding_record_write(const struct founding_record *record, bool is_split, char *error,
                           size_t error_size);

#endif
