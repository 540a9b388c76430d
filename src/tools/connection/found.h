/*
 * Gives servers the permission to found their cluster (cluster/founding.h).
 *
 * `kvapp init` leaves a *ticket* next to admin.conf, and the first tool that uses that file founds
 * the cluster. The ticket is used up in steps, so that an interrupted tool can be run again, and a
 * cluster that has lost its disks is not founded a second time:
 *
 *     blank ──a server has drawn the id──► names that cluster ──a server has a log──► deleted
 *
 * It has a line "SHARD ID" for each shard that has an id, with the id in hexadecimal.
 */
#ifndef TOOLS_CONNECTION_FOUND_H
#define TOOLS_CONNECTION_FOUND_H

#include "kvapp/client.h"

struct config_file;

enum found_result {
    FOUND_RESULT_NEW,    /* At least one shard was founded. */
    FOUND_RESULT_EXISTS, /* Every shard has a server with data, so nothing was changed. */
    FOUND_RESULT_FAILED, /* `options->reason` says why. */
};

/* Founds the cluster of `options`, or those of its shards that are empty, without a ticket. It
 * waits for the timeout of `options`, and prints what it waits for. */
enum found_result found_cluster(const struct kvapp_client_options *options);

/* If `file`, which may be NULL, is a client's file with a ticket next to it, founds the cluster. It
 * prints a note if that fails. Returns whether it has founded a shard. */
bool found_with_ticket(const struct kvapp_client_options *options, const struct config_file *file);

/* Creates a blank ticket for the administrator's file. Returns 0, or KV_ERR_IO with a message. */
int found_ticket_create(const char *admin_path, char *error, size_t error_size);
void found_ticket_delete(const char *admin_path);

#endif
