/*
 * The server's side of `kvapp reset-admin`, which restores access when no administrator can log in.
 * The tool puts NAME:HASH into the data directory (io/request_file.h), and this server submits
 * KV.TRUST RESETADMIN. So it works on a follower or a witness, and when memory is full. The call
 * closes the user's connections, which must not gain the new permissions.
 */
#ifndef SERVER_ADMIN_RESET_H
#define SERVER_ADMIN_RESET_H

#include "cluster/requests/request.h"
#include "store/users/user.h"

#define ADMIN_RESET_FILE "reset-admin" /* in the data directory */
#define ADMIN_RESET_DONE "OK"          /* Every other reply describes an error. */

struct admin_reset {
    struct caller caller;
    uint64_t look_ms;          /* when to look for the file again */
    struct request_file *file; /* of the request in flight, or NULL */
    struct administrator administrator;
};

void admin_reset_init(struct kvapp_node *node);
void admin_reset_done(struct admin_reset *reset);
void admin_reset_step(struct kvapp_node *node);

#endif
