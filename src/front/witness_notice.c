#include "front/witness_notice.h"

#include "front/front.h"

#include <stdio.h>

/* Returns the peer address, or NULL. */
static const char *find_data_member(const struct front *front)
{
    const struct members members = view_members(front->node);
    const char *address = view_of_member(front->node, view_leader(front->node)).address;
    for (size_t i = 0; i < members.count && address == NULL; i++) {
        if (!members.at[i].is_witness && members.at[i].takes_part) {
            address = members.at[i].address;
        }
    }
    return address;
}

struct witness_notice witness_notice_of(const struct front *front)
{
    struct witness_notice notice;
    char address[ADDRESS_SIZE_MAX];
    const char *member = find_data_member(front);
    const bool is_known =
        member != NULL && address_add_port(member, front->config->client_port_offset, address) == 0;
    (void)snprintf(notice.text, sizeof notice.text,
                   "this server is a witness, which serves no clients: use a data member%s%s",
                   is_known ? ", such as " : "", is_known ? address : "");
    return notice;
}
