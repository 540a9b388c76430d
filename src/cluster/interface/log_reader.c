#include "cluster/interface/log_reader.h"

#include "cluster/node.h"

/* A rewind must be able to stop at every mark, and to write a snapshot there. */
static bool allows_mark(const struct kvapp_node *node)
{
    const struct kv *kv = node_kv(node);
    return view_map(node) != NULL && kv_applied_index(kv) >= raft_base_index(node->core.raft) &&
           !kv_is_in_series(kv) && quarantine_allows_snapshot(node);
}

bool log_reader_mark(struct kvapp_node *node, const struct log_request *request,
                     struct log_response *ret_response)
{
    if (!allows_mark(node)) {
        return false;
    }
    const struct raft *raft = node->core.raft;
    const struct kv *kv = node_kv(node);
    const uint64_t index = kv_applied_index(kv);
    struct backup_summary backups;
    kv_backups(kv, &backups);
    const struct archive_note *note = archives_find(&backups.archives, request->place);
    *ret_response = (struct log_response){
        .request_id = request->request_id,
        .action = LOG_MARK,
        .mark = {.cluster_id = node->cluster_id,
                 .index = index,
                 .term = raft_term_at(raft, index),
                 .time_ms = kv_time_ms(kv),
                 .digest = kv_digest(kv),
                 .membership = *raft_membership_at(raft, index)},
        .incarnation = node->incarnation,
        .base_index = raft_base_index(raft),
        .previous_term = request->first - 1 <= index ? raft_term_at(raft, request->first - 1) : 0,
        .voided_index = decisions_lowest_voided(node->core.decisions, request->first, index),
    };
    if (note != NULL) {
        ret_response->note = *note;
    }
    return true;
}

int log_reader_start(struct kvapp_node *node, const struct log_request *request,
                     struct storage_read *read, const char **ret_sentence)
{
    if (request->incarnation != node->incarnation) {
        *ret_sentence = "the mark is from another data directory: request a new mark";
        return KV_ERR_FOREIGN;
    }
    if (request->first <= raft_base_index(node->core.raft)) {
        *ret_sentence = "the requested entry is no longer in this server's log";
        return KV_ERR_NOT_FOUND;
    }
    if (request->last > node->core.commit_index) {
        *ret_sentence = "the requested entries are not known to be committed on this server";
        return KV_ERR_BUSY;
    }
    storage_read_start(node->core.storage, read, request->first, request->last, LOG_CHUNK_SIZE);
    return 0;
}
