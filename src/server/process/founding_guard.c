#include "server/process/founding_guard.h"

#include "cluster/node.h"
#include "server/connections/front.h"
#include "server/options.h"
#include "server/process/initial_password.h"

#include <unistd.h>

void founding_guard_init(struct founding_guard *guard, const struct options *options,
                         struct kvapp_node_options *node_options)
{
    char ignored[OPTIONS_ERROR_SIZE];
    struct node_config config = {0};
    (void)node_config_init(node_options, &config, ignored, sizeof ignored);
    *guard = (struct founding_guard){0};
    guard->generated_password = initial_password_generated_path(options);
    founding_record_init(&guard->record, options, config.list_hash);
    struct buf warning = {0};
    if (!options_given(options, OPTION_FOUNDING) && node_options->join == NULL &&
        founding_record_forbids(&guard->record, &warning)) {
        node_options->founding = KVAPP_FOUNDING_MANUAL;
    }
    if (warning.size > 0 && node_options->log_level >= KVAPP_LOG_WARN) {
        node_options->log(node_options->log_context, KVAPP_LOG_WARN, (const char *)warning.data);
    }
    buf_done(&warning);
}

void founding_guard_step(struct founding_guard *guard, const struct kvapp_node *node)
{
    /* A server that replaces a lost member has generated a password that its cluster never gets. */
    if (guard->generated_password != NULL && node->config.join[0] != '\0') {
        (void)unlink(guard->generated_password);
        guard->generated_password = NULL;
    }
    if (guard->has_recorded_split || node->shared.state != NODE_SERVING ||
        raft_last_index(node->core.raft) == 0) {
        return;
    }
    /* With --shard, a new cluster serves nothing until it is assembled. */
    const bool is_split = !node->options.has_shard && node->front->shards->is_sharded;
    if (guard->has_recorded && !is_split) {
        return;
    }
    guard->has_recorded = true;
    guard->has_recorded_split = is_split;
    char error[OPTIONS_ERROR_SIZE];
    if (!founding_record_write(&guard->record, is_split, error, sizeof error)) {
        TRACE(&node->trace, TRACE_INFO,
              "cannot record that this server has data (%s): set `founding = manual` if its disk "
              "may be missing at a start",
              error);
    }
}
