/* Reads the options of running servers, and derives those of a new member from them. */
#ifndef TOOLS_SETUP_RUNNING_OPTIONS_H
#define TOOLS_SETUP_RUNNING_OPTIONS_H

#include "kvapp/client.h"
#include "tools/setup/option_set.h"

/* Reads a server's options, without defaults and without those that identify it, such as its
 * address and certificate. Returns the status of the client library. */
int running_options_read(struct kvapp_client *client, const char *address,
                         struct option_set *ret_options);

/*
 * Chooses the options of a new member at `address`: for each option, the most common value among
 * the data members that reply. If members differ in a security setting, the new member gets the
 * strictest value. Appends a line to `notes` for each option that the user should check. Returns
 * the status of the client library if the server that has listed the `peers` does not reply.
 */
int running_options_inherit(struct kvapp_client *client, uint32_t client_port_offset,
                            const struct kvapp_peers *peers, const char *address,
                            struct option_set *ret_options, struct buf *notes);

#endif
