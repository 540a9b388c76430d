/* Uses what the headers of e33d4c93 added to those of 732657f8, as an application of that time did.
 */
#include "program.h"

#include <kvapp/raft.h>

#include <string.h>

void check_places_e33d4c93(void)
{
    EXPECT(KV_ERR_READ_ONLY == -45 && strcmp(kvapp_err_name(-45), "READ_ONLY") == 0);
    EXPECT(KVAPP_BROWSE_AUTO == 0 && KVAPP_BROWSE_OFF == 1 && KVAPP_BROWSE_ANYWHERE == 2);
    const struct raft_event event = {.type = RAFT_COMMIT_RECALLED, .commit_index = 7};
    EXPECT(event.type == RAFT_ABSTAINED + 1 && event.commit_index == 7);
    const struct kvapp_void_request request = {17, true, false};
    EXPECT(request.index == 17 && request.dry_run && !request.force);
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    EXPECT(node.watchdog_ms == 60000 && !node.hold_feature_level);
    EXPECT(node.http_names == NULL && node.http_browse == KVAPP_BROWSE_AUTO);
    EXPECT(node.cluster_settings == NULL && node.cluster_setting_count == 0);
    EXPECT(node.etcd_max_txn_ops == 128 && node.etcd_max_request_bytes == 1572864);
    EXPECT(node.etcd_token_ttl_ms == 300000);
    EXPECT(node.redis_version == NULL && node.repl_backlog_size == 16777216);
}

void set_options_e33d4c93(struct kvapp_node_options *options)
{
    static const struct kvapp_setting settings[] = {{.name = "lfu-log-factor", .value = "7"}};
    options->watchdog_ms = 0;
    options->http_names = "db.example,*.db.example";
    options->cluster_settings = settings;
    options->cluster_setting_count = 1;
    options->hold_feature_level = true;
    options->etcd_max_txn_ops = 1024;
    options->etcd_max_request_bytes = 10485760;
    options->etcd_token_ttl_ms = 0;
    options->redis_version = "8.2.0";
    options->http_browse = KVAPP_BROWSE_OFF;
    options->repl_backlog_size = 1048576;
}

static void use_void(struct kvapp_client *client)
{
    const struct kvapp_void_request request = {.index = 1, .dry_run = true};
    struct kvapp_void_result result;
    EXPECT(kvapp_void(client, &request, &result) == KV_ERR_NOT_FOUND);
    EXPECT(result.index == 0 && strlen(result.text) < sizeof result.text);
}

static void use_read_only_cluster(struct kvapp_client *client)
{
    const struct kvapp_word start[] = {KVAPP_WORD("KV.FOLLOW"), KVAPP_WORD("START"),
                                       KVAPP_WORD("link"), KVAPP_WORD("REDIS"), KVAPP_WORD("none")};
    const struct kvapp_word stop[] = {KVAPP_WORD("KV.FOLLOW"), KVAPP_WORD("STOP")};
    struct kvapp_reply reply;
    EXPECT(kvapp_call(client, start, 5, &reply) == 0);
    EXPECT(kvapp_put(client, "key", 3, "value", 5, &reply) == KV_ERR_READ_ONLY);
    EXPECT(kvapp_call(client, stop, 2, &reply) == 0);
}

void use_client_e33d4c93(const char *address)
{
    const struct kvapp_client_options options = {.cluster = address, .timeout_ms = 20000};
    struct kvapp_client *client;
    EXPECT(kvapp_client_new(&options, &client) == 0);
    use_void(client);
    use_read_only_cluster(client);
    kvapp_client_free(client);
}
