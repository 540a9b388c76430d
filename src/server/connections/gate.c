#include "server/connections/gate.h"

#include "server/connections/front.h"

#include <stdio.h>

/* Returns the peer address of the leader or else of a reachable data member, or NULL. */
static const char *find_data_member(const struct front *front)
{
    const struct members members = view_members(front->node);
    const char *address = view_leader_address(front->node);
    for (size_t i = 0; i < members.count && address == NULL; i++) {
        if (!members.at[i].is_witness && members.at[i].takes_part) {
            address = members.at[i].address;
        }
    }
    return address;
}

static void turn_away(struct client_connection *connection, struct slice bytes,
                      const char *sentence)
{
    if (connection->protocol->turn_away == NULL) {
        connection_abort(connection);
    } else {
        connection->protocol->turn_away(connection, bytes, sentence);
    }
}

bool front_gate_admits(struct client_connection *connection, struct slice bytes)
{
    const struct front *front = connection->front;
    if (connection->protocol->has_gate || connection->port->is_http) {
        return true;
    }
    if (view_waiting(front->node) != NULL) {
        turn_away(connection, bytes, view_waiting(front->node));
        return false;
    }
    if (!front->config->is_witness) {
        return true;
    }
    char address[ADDRESS_SIZE_MAX];
    char sentence[ADDRESS_SIZE_MAX + 128];
    const char *member = find_data_member(front);
    const bool is_known =
        member != NULL && address_add_port(member, front->config->client_port_offset, address) == 0;
    (void)snprintf(sentence, sizeof sentence,
                   "this server is a witness, which serves no clients: use a data member%s%s",
                   is_known ? ", such as " : "", is_known ? address : "");
    TRACE(front->trace, TRACE_WARN, "turned away client %s: %s", connection_peer(connection).text,
          sentence);
    turn_away(connection, bytes, sentence);
    return false;
}
