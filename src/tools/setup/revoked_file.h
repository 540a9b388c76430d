/*
 * The file revoked.txt, next to the administrator's file: one revoked key per line, in hexadecimal.
 * It outlives the cluster, so a restore from an earlier backup does not revive a key.
 *
 * A restore runs on the servers, so `kvapp init --restore` copies the keys into their files, as
 * comments.
 */
#ifndef TOOLS_SETUP_REVOKED_FILE_H
#define TOOLS_SETUP_REVOKED_FILE_H

#include "base/key_hash.h"

#include <limits.h>

#define REVOKED_FILE_NAME "revoked.txt"

struct revoked_file {
    char path[PATH_MAX];
    bool exists;
    struct buf keys; /* a set of base/key_hash.h */
    char error[PATH_MAX + 200];
};

/* Reads the file in the directory of `neighbor`. A missing one is empty. Both functions return
 * false with a message in `error`. Call revoked_file_done in either case. */
bool revoked_file_open(struct revoked_file *file, const char *neighbor);
/* Adds keys, and saves the file if one was new. */
bool revoked_file_add(struct revoked_file *file, struct slice keys);
void revoked_file_done(struct revoked_file *file);

/* Appends the comments for a server's file. */
void revoked_put_comments(struct slice keys, struct buf *out);
/* Adds the keys in those comments to a set. Returns false if the text has no such list. */
bool revoked_read_comments(struct slice text, struct buf *set);

#endif
