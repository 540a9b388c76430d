/* Chooses the protocol of a connection by its first bytes. */
#ifndef FRONT_PROTOCOL_CHOICE_H
#define FRONT_PROTOCOL_CHOICE_H

#include "front/connections.h"

/* Chooses the protocol, unless the bytes so far are only the start of a preface. Returns the
 * partial preface that arrived before `bytes`, which may be empty. */
struct slice protocol_choose(struct client_connection *connection, struct slice bytes);

/* Sets the protocol, and creates its state. */
void protocol_use(struct client_connection *connection, const struct protocol *protocol);

#endif
