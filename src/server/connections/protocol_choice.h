/* Chooses the protocol of a connection by its first bytes. */
#ifndef SERVER_CONNECTIONS_PROTOCOL_CHOICE_H
#define SERVER_CONNECTIONS_PROTOCOL_CHOICE_H

#include "server/connections/connections.h"

/* Chooses the protocol, unless the bytes so far are only the start of a preface. Returns the
 * partial preface that arrived before `bytes`, which may be empty. */
struct slice protocol_choose(struct client_connection *connection, struct slice bytes);

/* Returns the protocol of a connection that has no preface, and begins with this byte. */
const struct protocol *protocol_by_byte(const struct port *port, uint8_t first);

/* Sets the protocol, and creates its state. */
void protocol_use(struct client_connection *connection, const struct protocol *protocol);

/* Frees the protocol's state, and continues with another protocol at another port. The connection
 * must have no open request. Buffered replies are still sent. */
void protocol_hand_over(struct client_connection *connection, struct port *port,
                        const struct protocol *protocol);

#endif
