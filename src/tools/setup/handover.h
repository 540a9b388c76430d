/*
 * What a server hands to a new administrator's machine, as one line of JSON: a login, the members,
 * the machines, the options and the CAs. It contains no private key.
 *
 *     kvapp reset-admin --export | kvapp init --recover
 */
#ifndef TOOLS_SETUP_HANDOVER_H
#define TOOLS_SETUP_HANDOVER_H

#include "config/options.h"
#include "kvapp/raft.h"

struct machine;

/* Prints it. `options` and `membership` are those of one server, and `machine` may be NULL. Both
 * functions return the program's exit status. */
int handover_export(const struct options *options, const struct machine *machine,
                    const struct raft_membership *membership, const char *user,
                    const char *password);

/* Reads it from standard input, and creates the files in the directory `path`. */
int handover_import(const struct options *options, const char *path);

#endif
