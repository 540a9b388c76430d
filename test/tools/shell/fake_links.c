/* The fake client has no servers, so its links reach none. test/e2e/test_keyspaces.py has real
 * ones. */
#include "client/client.h"
#include "tools/connection/links.h"
#include "tools/connection/shard_discovery.h"
#include "tools/connection/transaction.h"

#include <stdlib.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"
// NOLINTBEGIN(misc-unused-parameters)

static int fail(struct kvapp_reply *ret_reply)
{
    *ret_reply = (struct kvapp_reply){.status = KV_ERR_CONNECTION};
    return KV_ERR_CONNECTION;
}

const char *client_server_address(struct kvapp_client *client)
{
    return "[::1]:7001";
}

void client_select(struct kvapp_client *client, uint8_t database)
{
    CHECK(database == 0);
}

struct redis_link *redis_link_new(struct kvapp_client *client, const char *member, uint32_t wait_ms)
{
    return NULL;
}

size_t redis_link_own_connections(const struct redis_link *link, const struct redis_link *other,
                                  const struct grpc_link *etcd)
{
    return 0;
}

void redis_link_free(struct redis_link *link)
{
}

int redis_link_call(struct redis_link *link, uint8_t database, const struct slice *words,
                    size_t count, struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

struct redis_link *redis_link_for_keys(struct redis_link *link)
{
    return link;
}

int redis_link_call_at(struct redis_link *link, enum redis_target target, uint8_t database,
                       const struct slice *words, size_t count, struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

struct grpc_link *grpc_link_new(struct kvapp_client *client)
{
    return NULL;
}

void grpc_link_free(struct grpc_link *link)
{
}

int grpc_link_open(struct grpc_link *link)
{
    return KV_ERR_CONNECTION;
}

bool grpc_link_accepts_login(struct grpc_link *link)
{
    return false;
}

int transaction_watch(struct transaction *transaction, struct kvapp_client *client,
                      uint8_t database, struct slice key)
{
    return KV_ERR_CONNECTION;
}

int transaction_execute(const struct transaction *transaction, struct kvapp_client *client,
                        struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

int redis_link_transact(struct redis_link *link, const struct transaction *transaction,
                        struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

int etcd_keys_get(struct grpc_link *link, struct slice key, struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

int etcd_keys_put(struct grpc_link *link, struct slice key, struct slice value,
                  const struct kvapp_how *how, struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

int etcd_keys_delete(struct grpc_link *link, struct slice key, const struct kvapp_how *how,
                     struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

int etcd_keys_stat(struct grpc_link *link, struct slice key, struct kvapp_reply *ret_reply,
                   struct kvapp_stat *ret_stat)
{
    return fail(ret_reply);
}

int etcd_keys_list(struct grpc_link *link, const struct kvapp_range *range,
                   struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

int etcd_keys_delete_range(struct grpc_link *link, const struct kvapp_range *range,
                           struct kvapp_reply *ret_reply)
{
    return fail(ret_reply);
}

/* ---- The fake cluster has no shards. ---- */

uint32_t shard_discovery_wait_ms(const struct kvapp_client *client)
{
    return 0;
}

struct shard_discovery shard_discover(struct kvapp_client *client)
{
    return (struct shard_discovery){.presence = SHARDS_NONE};
}

struct shard_discovery shard_discover_patiently(struct kvapp_client *client)
{
    return shard_discover(client);
}

const struct shard_directory *shard_known_directory(const struct kvapp_client *client)
{
    return NULL;
}

bool shard_directory_is_confirmed(const struct kvapp_client *client)
{
    return false;
}

int shard_of_doubtful_write(const struct kvapp_client *client, uint64_t session)
{
    return -1;
}

int kvapp_shard_count(struct kvapp_client *client, uint32_t *ret_count)
{
    *ret_count = 0;
    return 0;
}

int kvapp_shard_client(struct kvapp_client *client, uint32_t shard,
                       struct kvapp_client **ret_client)
{
    return KV_ERR_INVALID;
}

int client_shard_report(struct kvapp_client *client, bool is_for_assembly,
                        struct shard_report *ret_report)
{
    *ret_report = (struct shard_report){0};
    return 0;
}

void client_learn_shards(struct kvapp_client *client, struct shard_directory *directory,
                         unsigned source)
{
    free(directory);
}

int client_shard_directory(struct kvapp_client *client,
                           const struct shard_directory **ret_directory)
{
    *ret_directory = NULL;
    return 0;
}

int client_new_for_server(struct kvapp_client *client, const char *address,
                          struct kvapp_client **ret_client)
{
    return KV_ERR_CONNECTION;
}

void client_explain(struct kvapp_client *client, const char *format, ...)
{
}

// NOLINTEND(misc-unused-parameters)
