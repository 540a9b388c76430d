/* Uses what the headers of 834378b9 added to those of e2670409, as an application of that time did.
 */
#include "program.h"

#include <kvapp/raft.h>
#include <string.h>

static uint64_t send_limit(void *context, uint8_t child)
{
    (void)context;
    return child;
}

static void check_raft(void)
{
    EXPECT(RAFT_CUT == RAFT_HEARTBEAT_ASKED + 1 && RAFT_GENERATION_SHIFT == 32);
    const struct raft_member member = {.witness = true, .child = 1};
    const struct raft_cut cut = {.index = 7, .time_ms = 1000, .campaigns = true};
    const struct raft_event event = {.type = RAFT_CUT, .cut = cut};
    const struct raft_config config = {.send_limit = send_limit};
    EXPECT(member.witness && event.cut.index == 7 && config.send_limit(NULL, member.child) == 1);
}

void check_places_834378b9(void)
{
    EXPECT(KV_ERR_WRONG_SHARD == -46 && strcmp(kvapp_err_name(-46), "WRONG_SHARD") == 0);
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    EXPECT(!node.http_edit && !node.has_shard && node.shard == 0);
    EXPECT(!node.await_split && node.added_shards == NULL);
    check_raft();
}

/* The cluster has no shards. */
void use_client_834378b9(const char *address)
{
    struct kvapp_client_options options = {.cluster = address, .timeout_ms = 20000};
    struct kvapp_client *client;
    struct kvapp_client *of_shard;
    uint32_t count = 1;
    EXPECT(kvapp_client_new(&options, &client) == 0);
    EXPECT(kvapp_shard_count(client, &count) == 0 && count == 0);
    EXPECT(kvapp_shard_client(client, 1, &of_shard) == KV_ERR_INVALID);
    kvapp_client_free(client);

    options.has_shard = true;
    options.shard = 1;
    struct kvapp_reply reply;
    EXPECT(kvapp_client_new(&options, &client) == 0);
    EXPECT(kvapp_get(client, "key", 3, &reply) == KV_ERR_REFUSED);
    kvapp_client_free(client);
}
