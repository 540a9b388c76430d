#include "cluster/interface/backup_readers.h"

#include "base/amounts.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/snapshots/snapshots.h"
#include "store/records/backups.h"

/* ---- snapshots ---- */

static void on_file_done(struct storage_snapshot_file *file, int err, struct slice bytes,
                         const char *sentence)
{
    struct snapshot_reader *reader = CONTAINER_OF(file, struct snapshot_reader, file);
    if (err == KV_ERR_DAMAGED || err == KV_ERR_IO) {
        snapshot_renew(reader->node->snapshot);
    }
    reader->on_done(reader, err, bytes, sentence);
}

void snapshot_reader_begin(struct snapshot_reader *reader, struct kvapp_node *node,
                           snapshot_reader_done *on_done)
{
    /* The notes of backups are entries, too. They must not end the backups of a full disk. */
    *reader = (struct snapshot_reader){.node = node,
                                       .on_done = on_done,
                                       .index = snapshot_ask(node),
                                       .index_min = kv_index_before_notes(node_kv(node)),
                                       .file.on_done = on_file_done};
}

bool snapshot_reader_open(struct snapshot_reader *reader)
{
    struct kvapp_node *node = reader->node;
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    const bool has_failed = snapshot_is_delayed(node->snapshot, io_now_us(node->io));
    if (newest >= reader->index || (has_failed && newest > 0 && newest >= reader->index_min)) {
        storage_snapshot_file_open(node->core.storage, &reader->file);
        return true;
    }
    if (has_failed) {
        reader->on_done(reader, KV_ERR_FULL, slice_of(NULL, 0),
                        "the server could not write a snapshot: see its log for the cause");
    }
    return has_failed;
}

void snapshot_reader_read(struct snapshot_reader *reader, uint64_t offset, size_t size)
{
    storage_snapshot_file_read(reader->node->core.storage, &reader->file, offset,
                               least(size, reader->file.offer.size - offset));
}

void snapshot_reader_close(struct snapshot_reader *reader)
{
    /* Closing the storage has closed the file. */
    if (reader->node != NULL && reader->node->core.storage != NULL) {
        storage_snapshot_file_close(reader->node->core.storage, &reader->file);
    }
    reader->node = NULL;
}

/* ---- the log ---- */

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
