/* Uses what the headers of e2670409 added to those of 6c11fd36, as an application of that time did.
 */
#include "program.h"

void check_places_e2670409(void)
{
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    EXPECT(node.initial_admin == NULL && !node.witness && node.snapshot_rate == UINT64_MAX);
    const struct kvapp_activity activity = {.witnesses = 1};
    EXPECT(activity.witnesses == 1 && activity.count == 0);
}

void use_client_e2670409(const char *address)
{
    const struct kvapp_client_options options = {.cluster = address, .timeout_ms = 20000};
    struct kvapp_client *client;
    EXPECT(kvapp_client_new(&options, &client) == 0);
    struct kvapp_member members[9] = {{.witness = true}};
    size_t count = 0;
    EXPECT(kvapp_status(client, 20000, members, &count) == 0);
    EXPECT(count == 1 && !members[0].witness);
    struct kvapp_peers peers = {.at = {{.witness = true}}};
    EXPECT(kvapp_members(client, &peers) == 0);
    EXPECT(peers.count == 1 && !peers.at[0].witness);
    kvapp_client_free(client);
}
