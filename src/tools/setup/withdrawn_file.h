/*
 * The file withdrawn.txt, next to the administrator's file. It has the users that `kvapp client`
 * has changed or deleted, so that a restore from an earlier backup does not bring back their old
 * passwords and permissions. Each user has one line:
 *
 *     TIME NAME FORMER,FORMER... RULES
 *
 * TIME is that of the last change, in milliseconds since 1970. Each FORMER is a hash of a withdrawn
 * password, or of earlier rules. A deleted user has no RULES.
 *
 * A restore runs on the servers, so `kvapp init --restore` copies the lines into their files, as
 * comments.
 */
#ifndef TOOLS_SETUP_WITHDRAWN_FILE_H
#define TOOLS_SETUP_WITHDRAWN_FILE_H

#include "base/bytes.h"

#include <limits.h>

#define WITHDRAWN_FILE_NAME "withdrawn.txt"

struct changed_user {
    uint64_t time_ms;
    struct buf name;
    struct buf former; /* u64, oldest first */
    struct buf rules;  /* empty: it was deleted */
};

struct withdrawn_file {
    char path[PATH_MAX];
    bool exists;
    struct changed_user *users;
    size_t count;
    char error[PATH_MAX + 200];
};

/* Reads the file in the directory of `neighbor`. A missing one is empty. The functions that return
 * false leave a message in `error`. Call withdrawn_file_done in either case. */
bool withdrawn_file_open(struct withdrawn_file *file, const char *neighbor);
bool withdrawn_file_save(struct withdrawn_file *file);
void withdrawn_file_done(struct withdrawn_file *file);

/* Notes that a user's rules have changed. `before` is empty for a new user, and `after` for a
 * deleted one. Returns whether the file must be saved. */
bool withdrawn_file_note(struct withdrawn_file *file, struct slice name, struct slice before,
                         struct slice after, uint64_t time_ms);

/* Appends the comments for a server's file, unless they are too large for it. */
void withdrawn_put_comments(const struct withdrawn_file *file, struct buf *out);
/* Adds the users in those comments, unless the file has a later change of them. Sets `exists` if
 * the text has such a list. */
bool withdrawn_read_comments(struct withdrawn_file *file, struct slice text, const char *path);

/* Whether `rules`, which the user has in a state from `time_ms`, are older than the change. Rules
 * with a withdrawn password always are, whatever the clocks say. If the time is not known, pass 0:
 * then only rules that the user is known to have had count. */
bool changed_user_outdates(const struct changed_user *user, struct slice rules, uint64_t time_ms);

#endif
