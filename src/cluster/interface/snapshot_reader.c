#include "cluster/interface/snapshot_reader.h"

#include "base/amounts.h"
#include "cluster/node.h"

static void on_file_done(struct storage_snapshot_file *file, int err, struct slice bytes,
                         const char *sentence)
{
    struct snapshot_reader *reader = CONTAINER_OF(file, struct snapshot_reader, file);
    if (err == KV_ERR_DAMAGED || err == KV_ERR_IO) {
        snapshot_renew(&reader->node->snapshot);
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
    const bool has_failed = snapshot_is_delayed(&node->snapshot, io_now_us(node->io));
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
