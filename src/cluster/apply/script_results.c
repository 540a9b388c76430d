#include "cluster/apply/script_results.h"

#include "base/amounts.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/waits/waits.h"
#include "store/commands/store.h"

struct staged_result {
    struct fork_result *result;
    uint64_t term;
    uint64_t first;
    uint64_t last;
};

void script_results_add(struct script_results *results, struct fork_result *result, uint64_t term,
                        uint64_t first, uint64_t last)
{
    const struct staged_result staged = {
        .result = result, .term = term, .first = first, .last = last};
    buf_append(&results->queue, &staged, sizeof staged);
}

static struct staged_result oldest(const struct script_results *results)
{
    struct staged_result staged;
    memcpy(&staged, results->queue.data, sizeof staged);
    return staged;
}

static void drop_oldest(struct script_results *results)
{
    fork_result_free(oldest(results).result);
    buf_consume(&results->queue, sizeof(struct staged_result));
}

void script_results_clear(struct script_results *results)
{
    while (results->queue.size > 0) {
        drop_oldest(results);
    }
    buf_done(&results->queue);
}

bool script_results_are_waited_for(const struct kvapp_node *node, struct slice written)
{
    for (struct reader keys = reader_of(written); keys.left > 0;) {
        const uint8_t database = reader_u8(&keys);
        const struct slice key = reader_sized(&keys);
        if (database == WRITTEN_ALL || waits_have_key(node->waits, database, key)) {
            return true;
        }
    }
    return false;
}

static bool may_adopt(struct kvapp_node *node, const struct staged_result *staged)
{
    struct slice encoded;
    /* In another term, the log may have other entries. A blocked client must be served before the
     * reply to the entry that woke it, and only executing the entries tells which one that is. */
    return staged->term == raft_term(node->core.raft) && staged->last <= node->core.commit_index &&
           !quarantine_is_active(node->quarantine) &&
           storage_get(node->core.storage, staged->first, &encoded) == 0 &&
           !script_results_are_waited_for(node,
                                          fork_result_records(staged->result, JOURNAL_ELEMENTS));
}

bool script_results_adopt(struct kvapp_node *node, struct script_results *results, bool is_cached)
{
    const struct staged_result staged = oldest(results);
    if (staged.first > kv_applied_index(node_kv(node)) + 1) {
        return false;
    }
    const bool is_adopted =
        is_cached && may_adopt(node, &staged) && kv_adopt(node_kv(node), staged.result);
    drop_oldest(results);
    if (is_adopted) {
        state_machine_note_adopted(&node->machine, staged.last);
    }
    return is_adopted;
}
