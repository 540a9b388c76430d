/*
 * `kvapp init --move ID=HOST...`: issues files with new addresses (cluster_directory.h), for a move
 * that leaves no quorum to run `member move`.
 *
 * Until that command can run, the membership has the old addresses. Meanwhile the servers find and
 * accept each other through their `cluster` lines, so every member gets a file that names it. Its
 * role comes from the state in its data directory (tools/machine/state.c).
 */
#ifndef TOOLS_SETUP_MOVE_H
#define TOOLS_SETUP_MOVE_H

#include "config/options.h"

/* `path` is --dir or its default. Returns the program's exit status. */
int move_main(const struct options *options, const char *path);

#endif
