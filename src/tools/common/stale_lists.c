#include "tools/common/stale_lists.h"

#include "client/client.h"
#include "config/config_file.h"
#include "config/program/config_save.h"
#include "tools/common/cli.h"
#include "tools/connection/shard_discovery.h"

#include <stdlib.h>

static struct address_list list_of(const char *lists, size_t shard)
{
    char ignored[OPTIONS_ERROR_SIZE];
    struct address_list list = {0};
    (void)address_list_parse_shard(lists, shard, &list, ignored, sizeof ignored);
    return list;
}

/* Asks the servers of one list, or with SHARDS_MAX those of all. The caller frees the client. */
static struct shard_discovery discover(struct kvapp_client_options options, size_t shard,
                                       struct kvapp_client **ret_client)
{
    struct buf text = {0};
    if (shard < SHARDS_MAX) {
        const struct address_list list = list_of(options.cluster, shard);
        address_list_write(&list, &text);
        options.cluster = (const char *)text.data;
    }
    *ret_client = NULL;
    const int err = kvapp_client_new(&options, ret_client);
    buf_done(&text);
    return err == 0 ? shard_discover(*ret_client)
                    : (struct shard_discovery){.presence = SHARDS_UNKNOWN};
}

/* SHARDS_NONE is certain: the list's leader has confirmed it. */
static struct shard_discovery ask_list(struct kvapp_client_options options, size_t shard)
{
    struct kvapp_client *client;
    struct shard_discovery found = discover(options, shard, &client);
    for (int asks_leader = 0; asks_leader <= 1 && found.presence == SHARDS_NONE; asks_leader++) {
        struct shard_report report = {0};
        if (client_shard_report(client, asks_leader, &report) != 0 || report.directory != NULL) {
            found.presence = SHARDS_UNKNOWN;
        }
        free(report.directory);
    }
    kvapp_client_free(client);
    return found;
}

/* Whether the list has a data member of its shard, and no member of another one. */
static bool fits(const struct shard_directory *directory, const char *lists, size_t shard)
{
    const struct address_list list = list_of(lists, shard);
    bool has_own = false;
    for (size_t other = 0; other < directory->count; other++) {
        const struct shard_row *row = &directory->rows[other];
        for (size_t i = 0; i < row->member_count; i++) {
            const bool is_listed =
                address_list_find_address(&list, row->members[i].address) != NULL;
            if (is_listed && other != shard) {
                return false;
            }
            has_own |= is_listed && !row->members[i].is_witness;
        }
    }
    return has_own;
}

/* A list stays if its servers wait for `shard assemble`, or are a shard that the directory has not
 * heard of yet. */
static bool are_stale(const struct kvapp_client_options *options,
                      const struct shard_directory *directory)
{
    bool is_stale = false;
    for (size_t shard = 0; shard < address_list_count_shards(options->cluster); shard++) {
        if (fits(directory, options->cluster, shard)) {
            continue;
        }
        const struct shard_discovery found = ask_list(*options, shard);
        if (found.presence == SHARDS_UNASSEMBLED ||
            (found.presence == SHARDS_PRESENT && found.responder >= directory->count)) {
            return false;
        }
        is_stale = true;
    }
    return is_stale;
}

/* Appends the right lists and a NUL, or nothing if the present ones may be right. */
static void find_lists(const struct kvapp_client_options *options, struct buf *out)
{
    /* Shard 0 normally has the directory, so a command's cost does not grow with the shards. */
    struct kvapp_client *client;
    enum shard_presence presence = discover(*options, 0, &client).presence;
    if (presence != SHARDS_PRESENT) {
        kvapp_client_free(client);
        presence = discover(*options, SHARDS_MAX, &client).presence;
    }
    const struct shard_directory *directory =
        presence == SHARDS_PRESENT ? shard_known_directory(client) : NULL;
    if (directory != NULL && directory->rows[0].epoch > 1 && are_stale(options, directory)) {
        for (size_t shard = 0; shard < directory->count; shard++) {
            shard_row_put_cluster(&directory->rows[shard], out);
            out->data[out->size - 1] = shard + 1 < directory->count ? '/' : '\0';
        }
    }
    kvapp_client_free(client);
    const size_t count = presence == SHARDS_NONE ? address_list_count_shards(options->cluster) : 0;
    for (size_t shard = 0; shard < count && out->size == 0; shard++) {
        if (ask_list(*options, shard).presence == SHARDS_NONE) {
            const struct address_list list = list_of(options->cluster, shard);
            address_list_write(&list, out);
        }
    }
}

void stale_lists_correct(struct cli_connection *connection)
{
    struct kvapp_client_options *options = &connection->options;
    struct config_file *file = connection->given->file;
    if (connection->given->values[OPTION_CLUSTER].source != OPTION_FROM_FILE ||
        !file->is_for_client || file->key_line == 0 ||
        address_list_count_shards(options->cluster) == 1) {
        return;
    }
    struct buf lists = {0};
    find_lists(options, &lists);
    if (lists.size > 0) {
        char ignored[OPTIONS_ERROR_SIZE]; /* The next command finds the same lists. */
        const struct config_change change = {
            .option = &option_table[OPTION_CLUSTER],
            .value = option_texts_keep(&file->texts, slice_of(lists.data, lists.size - 1))};
        options->cluster = (const char *)change.value.data;
        (void)config_save(file->path, &change, 1, ignored, sizeof ignored);
    }
    buf_done(&lists);
}
