#include "tools/common/shard_choice.h"

#include "client/client.h"

#include <stdlib.h>

bool shard_choice_find_members(const struct kvapp_client_options *options,
                               char ret_list[SHARD_LIST_SIZE])
{
    struct kvapp_client_options any = *options;
    struct kvapp_client *client = NULL;
    struct shard_report report = {0};
    any.has_shard = false;
    if (!options->has_shard || address_list_count_shards(options->cluster) > 1 ||
        kvapp_client_new(&any, &client) != 0) {
        return false;
    }
    (void)client_shard_report(client, false, &report);
    kvapp_client_free(client);
    const bool is_other = report.directory != NULL && report.number != options->shard &&
                          options->shard < report.directory->count;
    if (is_other) {
        struct buf list = {0};
        shard_row_put_cluster(&report.directory->rows[options->shard], &list);
        text_copy(ret_list, SHARD_LIST_SIZE, slice_of_string((const char *)list.data));
        buf_done(&list);
    }
    free(report.directory);
    return is_other;
}
