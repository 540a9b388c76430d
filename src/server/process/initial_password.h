/*
 * The option --initial-password-file. The first server of a new cluster generates a missing file.
 * The other servers get the password through the log, and protected mode covers them until then.
 */
#ifndef SERVER_PROCESS_INITIAL_PASSWORD_H
#define SERVER_PROCESS_INITIAL_PASSWORD_H

#include "config/program/password.h"
#include "kvapp/node.h"

struct initial_password {
    char password[PASSWORD_SIZE];
    char notice[512]; /* how to read a password that was just generated; "": none was */
};

/* Sets `initial_password` of the node's options, which then borrow from `room`. Returns false with
 * a message in `error`. */
bool initial_password_fill(const struct options *options, struct initial_password *room,
                           struct kvapp_node_options *node_options, char *error, size_t error_size);

/* Returns the file's path if it can only have been generated for a founding that is still to come:
 * it is in the data directory of a server that has no data and no --join. Otherwise NULL. */
const char *initial_password_generated_path(const struct options *options);

#endif
