/*
 * The native protocol of a server whose data directory is empty. It takes a client's permission to
 * found a cluster, and tells all other clients what the server waits for.
 */
#ifndef NATIVE_EMPTY_SERVER_H
#define NATIVE_EMPTY_SERVER_H

#include "server/connections/connections.h"
#include "wire/native_frames/frame_reader.h"

/* Takes a FoundRequest, in any state of the server. Returns a result for frame_reader_push. */
int empty_server_take_found(struct client_connection *connection, struct slice payload);

/* Takes the bytes of a client that connected while the directory was empty. */
int empty_server_take(struct client_connection *connection, struct frame_reader *reader,
                      struct slice bytes);

#endif
