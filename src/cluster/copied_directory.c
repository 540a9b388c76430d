#include "cluster/copied_directory.h"

#include "cluster/node.h"
#include "raft/repair.h"

#include <inttypes.h>
#include <stdio.h>

static const char waiting_sentence[] =
    "started from a copy of a running or crashed server's directory, which may lack acknowledged "
    "writes. It neither votes nor serves reads until it has caught up with a majority of servers "
    "that are not such copies: start them. If too few are left, stop all servers and run `kvapp "
    "recover` with all their directories (see RECOVERY.md)";

void copied_directory_start(struct kvapp_node *node, struct storage_recovered *restored,
                            bool is_only_member)
{
    if (!storage_is_copy(node->core.storage)) {
        return;
    }
    /* No other server has later writes, or relies on this server's votes. */
    if (is_only_member && restored->lost_until == 0) {
        TRACE(&node->trace, TRACE_INFO,
              "%s is a copy of a running or crashed server's directory: it has the writes up to "
              "the time of the copy",
              restored->path);
        storage_repaired(node->core.storage);
        return;
    }
    TRACE(&node->trace, TRACE_WARN, "this server %s", waiting_sentence);
    restored->lost_until = UINT64_MAX;
    restored->lost_term = REPAIR_TERM_UNKNOWN;
}

void copied_directory_note_read(struct kvapp_node *node, uint64_t from)
{
    if (from == node->core.leader && repair_awaits_term(node->core.raft)) {
        repair_confirm_term(node->core.raft);
        TRACE(&node->trace, TRACE_INFO,
              "a majority has confirmed node %" PRIu64
              " as the leader: this server catches up, and votes again after the next election",
              from);
    }
}

uint64_t copied_directory_highest_term(const struct kvapp_node *node)
{
    return repair_awaits_term(node->core.raft) ? REPAIR_TERM_UNKNOWN : raft_term(node->core.raft);
}

bool copied_directory_explain(const struct kvapp_node *node, char *text, size_t size)
{
    if (!storage_is_copy(node->core.storage)) {
        return false;
    }
    (void)snprintf(text, size, "node %" PRIu64 " %s", node->config.id,
                   repair_awaits_term(node->core.raft)
                       ? waiting_sentence
                       : "started from a copy of its directory, and is catching up: meanwhile it "
                         "counts as down, so do not stop another server");
    return true;
}
