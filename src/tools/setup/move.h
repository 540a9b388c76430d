/*
 * `kvapp init --move ID=HOST...`: gives servers new addresses in the files of their cluster
 * (cluster_directory.h), for a move that leaves no quorum to run `member move`.
 *
 * Until that command can run, the membership has the old addresses. Meanwhile the servers find and
 * accept each other through their `cluster` lines, so every member's file changes.
 */
#ifndef TOOLS_SETUP_MOVE_H
#define TOOLS_SETUP_MOVE_H

#include "config/options.h"

/* `path` is --dir or its default. Returns the program's exit status. */
int move_main(const struct options *options, const char *path);

#endif
