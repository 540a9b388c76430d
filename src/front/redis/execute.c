/*
 * Finds the function of a command that the connection executes itself.
 *
 * Three kinds of commands are not listed here. transaction_take (cmd_transactions.c) handles MULTI,
 * EXEC, DISCARD, WATCH and KV.FENCE. SCAN and EVAL become commands of the store (pipeline_batch.c).
 * COMMAND, and HELP of every container, only describe the command table (cmd_command.c).
 */
#include "front/redis/execute.h"

#include "front/front.h"
#include "front/redis/members.h"
#include "node/node.h"

#include <inttypes.h>
#include <stdio.h>

static redis_function *const functions[] = {
    [REDIS_ACL_CAT] = cmd_acl_cat,
    [REDIS_ACL_DRYRUN] = cmd_acl_dryrun,
    [REDIS_ACL_GENPASS] = cmd_acl_genpass,
    [REDIS_ACL_GETUSER] = cmd_acl_getuser,
    [REDIS_ACL_LIST] = cmd_acl_list,
    [REDIS_ACL_LOAD] = cmd_acl_file,
    [REDIS_ACL_LOG] = cmd_acl_log,
    [REDIS_ACL_SAVE] = cmd_acl_file,
    [REDIS_ACL_USERS] = cmd_acl_users,
    [REDIS_ACL_WHOAMI] = cmd_acl_whoami,
    [REDIS_AUTH] = cmd_auth,
    [REDIS_BGREWRITEAOF] = cmd_bgrewriteaof,
    [REDIS_BGSAVE] = cmd_bgsave,
    [REDIS_CLIENT_CACHING] = cmd_client_caching,
    [REDIS_CLIENT_GETNAME] = cmd_client_getname,
    [REDIS_CLIENT_GETREDIR] = cmd_client_getredir,
    [REDIS_CLIENT_ID] = cmd_client_id,
    [REDIS_CLIENT_INFO] = cmd_client_info,
    [REDIS_CLIENT_KILL] = cmd_client_kill,
    [REDIS_CLIENT_LIST] = cmd_client_list,
    [REDIS_CLIENT_NO_EVICT] = cmd_client_no_evict,
    [REDIS_CLIENT_NO_TOUCH] = cmd_client_no_touch,
    [REDIS_CLIENT_PAUSE] = cmd_client_pause,
    [REDIS_CLIENT_REPLY] = cmd_client_reply,
    [REDIS_CLIENT_SETINFO] = cmd_client_setinfo,
    [REDIS_CLIENT_SETNAME] = cmd_client_setname,
    [REDIS_CLIENT_TRACKING] = cmd_client_tracking,
    [REDIS_CLIENT_TRACKINGINFO] = cmd_client_trackinginfo,
    [REDIS_CLIENT_UNBLOCK] = cmd_client_unblock,
    [REDIS_CLIENT_UNPAUSE] = cmd_client_unpause,
    [REDIS_CLUSTER_INFO] = cmd_cluster_info,
    [REDIS_CLUSTER_KEYSLOT] = cmd_cluster_keyslot,
    [REDIS_CLUSTER_MYID] = cmd_cluster_myid,
    [REDIS_CLUSTER_MYSHARDID] = cmd_cluster_myshardid,
    [REDIS_CLUSTER_NODES] = cmd_cluster_nodes,
    [REDIS_CLUSTER_SHARDS] = cmd_cluster_shards,
    [REDIS_CLUSTER_SLOTS] = cmd_cluster_slots,
    [REDIS_CONFIG_GET] = cmd_config_get,
    [REDIS_CONFIG_RESETSTAT] = cmd_config_resetstat,
    [REDIS_CONFIG_REWRITE] = cmd_config_rewrite,
    [REDIS_CONFIG_SET] = cmd_config_set,
    [REDIS_DEBUG] = cmd_debug,
    [REDIS_ECHO] = cmd_echo,
    [REDIS_FAILOVER] = cmd_failover,
    [REDIS_FUNCTION_KILL] = cmd_script_kill,
    [REDIS_FUNCTION_STATS] = cmd_function_stats,
    [REDIS_HELLO] = cmd_hello,
    [REDIS_INFO] = cmd_info,
    [REDIS_KV_SLOWLOG] = cmd_kv_slowlog,
    [REDIS_LASTSAVE] = cmd_lastsave,
    [REDIS_LATENCY_DOCTOR] = cmd_latency_doctor,
    [REDIS_LATENCY_GRAPH] = cmd_latency_graph,
    [REDIS_LATENCY_HISTOGRAM] = cmd_latency_histogram,
    [REDIS_LATENCY_HISTORY] = cmd_latency_history,
    [REDIS_LATENCY_LATEST] = cmd_latency_latest,
    [REDIS_LATENCY_RESET] = cmd_latency_reset,
    [REDIS_MEMORY_DOCTOR] = cmd_memory_doctor,
    [REDIS_MEMORY_MALLOC_STATS] = cmd_memory_malloc_stats,
    [REDIS_MEMORY_PURGE] = cmd_memory_purge,
    [REDIS_MEMORY_STATS] = cmd_memory_stats,
    [REDIS_MODULE_LIST] = cmd_module_list,
    [REDIS_MONITOR] = cmd_monitor,
    [REDIS_PING] = cmd_ping,
    [REDIS_PSUBSCRIBE] = cmd_psubscribe,
    [REDIS_PUBLISH] = cmd_publish,
    [REDIS_PUBSUB_CHANNELS] = cmd_pubsub_channels,
    [REDIS_PUBSUB_NUMPAT] = cmd_pubsub_numpat,
    [REDIS_PUBSUB_NUMSUB] = cmd_pubsub_numsub,
    [REDIS_PUBSUB_SHARDCHANNELS] = cmd_pubsub_shardchannels,
    [REDIS_PUBSUB_SHARDNUMSUB] = cmd_pubsub_shardnumsub,
    [REDIS_PUNSUBSCRIBE] = cmd_punsubscribe,
    [REDIS_QUIT] = cmd_quit,
    [REDIS_READONLY] = cmd_readonly,
    [REDIS_READWRITE] = cmd_readwrite,
    [REDIS_RESET] = cmd_reset,
    [REDIS_ROLE] = cmd_role,
    [REDIS_SAVE] = cmd_save,
    [REDIS_SCRIPT_EXISTS] = cmd_script_exists,
    [REDIS_SCRIPT_FLUSH] = cmd_script_flush,
    [REDIS_SCRIPT_KILL] = cmd_script_kill,
    [REDIS_SCRIPT_LOAD] = cmd_script_load,
    [REDIS_SELECT] = cmd_select,
    [REDIS_SENTINEL_ADDRESS] = cmd_sentinel_address,
    [REDIS_SENTINEL_MASTER] = cmd_sentinel_master,
    [REDIS_SENTINEL_MASTERS] = cmd_sentinel_masters,
    [REDIS_SENTINEL_MYID] = cmd_cluster_myid,
    [REDIS_SENTINEL_REPLICAS] = cmd_sentinel_replicas,
    [REDIS_SENTINEL_SENTINELS] = cmd_sentinel_sentinels,
    [REDIS_SENTINEL_SLAVES] = cmd_sentinel_replicas,
    [REDIS_SHUTDOWN] = cmd_shutdown,
    [REDIS_SLOWLOG_GET] = cmd_slowlog_get,
    [REDIS_SLOWLOG_LEN] = cmd_slowlog_len,
    [REDIS_SLOWLOG_RESET] = cmd_slowlog_reset,
    [REDIS_SPUBLISH] = cmd_spublish,
    [REDIS_SSUBSCRIBE] = cmd_ssubscribe,
    [REDIS_SUBSCRIBE] = cmd_subscribe,
    [REDIS_SUNSUBSCRIBE] = cmd_sunsubscribe,
    [REDIS_TIME] = cmd_time,
    [REDIS_UNSUBSCRIBE] = cmd_unsubscribe,
    [REDIS_UNWATCH] = cmd_unwatch,
    [REDIS_WAIT] = cmd_wait,
    [REDIS_WAITAOF] = cmd_waitaof,
};

void redis_execute(struct client_connection *connection, const struct command_row *row,
                   const struct resp_request *request, const struct resp_writer *writer)
{
    if (connection->node->options.redis_mode == KVAPP_REDIS_STANDALONE &&
        strcmp(row->group, "cluster") == 0) {
        resp_error(writer, "ERR This instance has cluster support disabled");
        return;
    }
    const enum redis_id id = redis_id(row);
    redis_function *function =
        (size_t)id < sizeof functions / sizeof functions[0] ? functions[id] : NULL;
    if (function != NULL) {
        function(connection, request, writer);
    } else if (row->redis->refusal != NULL) {
        resp_error(writer, "ERR %s", row->redis->refusal);
    } else {
        redis_describe(row, request, writer);
    }
}

bool redis_needs_store(const struct command_row *row)
{
    return redis_id(row) == REDIS_FOR_STORE || redis_runs_script(row);
}

bool redis_redirect_write(const struct client_connection *connection, const struct command_row *row,
                          const struct resp_request *request, const struct resp_writer *writer)
{
    const struct kvapp_node *node = connection->node;
    bool may_write =
        (row->flags & ROW_WRITES) != 0 || (redis_runs_script(row) && (row->flags & ROW_READS) == 0);
    if (!may_write || node->options.redis_writes == KVAPP_REDIS_FORWARD ||
        raft_role(node->core.raft) == RAFT_LEADER) {
        return false;
    }
    char address[ADDRESS_SIZE_MAX];
    if (!members_leader_address(node, address)) {
        redis_error_of(KV_ERR_NO_LEADER, NULL, writer);
    } else if (node->options.redis_writes == KVAPP_REDIS_MOVED) {
        size_t place = 0;
        size_t key_count = redis_keys(row, request, &place, 1);
        unsigned slot = key_count == 0 ? 0 : redis_slot(request->arguments[place]);
        resp_error(writer, "MOVED %u %s", slot, address);
    } else {
        resp_error(writer, "READONLY You can't write against a read only replica.");
    }
    return true;
}

void put_number_string(const struct resp_writer *writer, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    resp_bulk_string(writer, text);
}
