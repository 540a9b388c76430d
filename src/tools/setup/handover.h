/*
 * What a server hands to a new administrator's machine, as one line of JSON:
 *
 *     kvapp reset-admin --export ─► a login, the members, the options, the CA ─► kvapp init
 * --recover
 *
 * It contains no private key.
 */
#ifndef TOOLS_SETUP_HANDOVER_H
#define TOOLS_SETUP_HANDOVER_H

#include "config/config_file.h"
#include "kvapp/raft.h"
#include "tools/setup/option_set.h"

#include <jansson.h>
#include <stdio.h>

#define HANDOVER_NO_SHARDS                                                                         \
    "does not work with shards, because one machine does not know the others' files. "             \
    "docs/reference/shard-files.md explains how to recreate the directory from them"

/* The strings belong to `json`. */
struct handover {
    json_t *json;
    const char *user;
    const char *password;
    const char *authorities; /* in PEM format */
    const char *names;       /* as for --names */
    struct address_list members;
    struct address_list witnesses;
    struct option_set options;
};

/* `file` is the server's. Returns false if the output has failed. */
bool handover_write(FILE *out, const struct config_file *file,
                    const struct raft_membership *membership, const char *user,
                    const char *password);

/* Returns false if the input is no handover. Call handover_done in either case. */
bool handover_read(FILE *in, struct handover *ret_handover);
void handover_done(struct handover *handover);

#endif
