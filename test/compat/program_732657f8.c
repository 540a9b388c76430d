/* Uses what the headers of 732657f8 added to those of 4b95f18, as an application of that time did.
 */
#include "program.h"

#include <stdlib.h>
#include <string.h>

void check_places_732657f8(void)
{
    EXPECT(KV_ERR_UPLOAD_GONE == -44 && strcmp(kvapp_err_name(-44), "UPLOAD_GONE") == 0);
    EXPECT(KVAPP_NETWORK_THREADS_AUTO == UINT32_MAX);
    struct kvapp_node_options node;
    kvapp_node_options_init(&node);
    EXPECT(node.http_url == NULL && node.etcd_port == 0 && node.network_threads == 0);
    EXPECT(node.etcd_progress_interval_ms == 600000);
    EXPECT(node.etcd_history_ms == 3600000 && node.etcd_history_percent == 10);
}

void set_options_732657f8(struct kvapp_node_options *options)
{
    options->etcd_progress_interval_ms = 5000;
    options->etcd_history_ms = 0;
    options->etcd_history_percent = 50;
    options->network_threads = 1;
}

/* The value exceeds both a log entry and a reply. */
static void use_large_value(struct kvapp_client *client)
{
    enum { SIZE = 5 * 1024 * 1024 };
    char *value = malloc(SIZE);
    EXPECT(value != NULL);
    if (value == NULL) {
        return;
    }
    for (size_t i = 0; i < SIZE; i++) {
        value[i] = (char)('a' + i % 23);
    }
    struct kvapp_reply reply;
    EXPECT(kvapp_put(client, "large", 5, value, SIZE, &reply) == 0);
    EXPECT(kvapp_get(client, "large", 5, &reply) == 0 && reply.size == SIZE &&
           memcmp(reply.data, value, SIZE) == 0);
    free(value);
}

static void use_backup_age(struct kvapp_client *client, const char *address)
{
    const struct kvapp_word done[] = {
        KVAPP_WORD("KV.BACKUP"), KVAPP_WORD("DONE"), KVAPP_WORD("folder"), KVAPP_WORD("0"),
        KVAPP_WORD("program"),   KVAPP_WORD("5000"), KVAPP_WORD("a test")};
    struct kvapp_health health;
    struct kvapp_reply reply;
    EXPECT(kvapp_health(client, address, &health) == 0 && health.backup_by[0] == '\0');
    EXPECT(kvapp_call(client, done, 7, &reply) == 0);
    EXPECT(kvapp_health(client, address, &health) == 0);
    EXPECT(strcmp(health.backup_by, "a test") == 0 && health.backup_age_ms >= 5000);
}

void use_client_732657f8(const char *address)
{
    const struct kvapp_client_options options = {.cluster = address, .timeout_ms = 20000};
    struct kvapp_client *client;
    EXPECT(kvapp_client_new(&options, &client) == 0);
    use_large_value(client);
    use_backup_age(client, address);
    kvapp_client_free(client);
}
