storage_lib = static_library(
    'storage',
    'batch.c', 'cache.c', 'data_dir.c', 'entry.c', 'extent.c', 'identity.c', 'log_read.c',
    'log_walk.c', 'payload_list.c', 'quarantine.c', 'read_retry.c', 'recovery.c',
    'recovery_create.c', 'recovery_finish.c', 'recovery_log.c', 'recovery_loss_bound.c',
    'recovery_read.c', 'recovery_retry.c', 'recovery_segment.c', 'recovery_snapshot.c', 'segment.c',
    'segment_prealloc.c', 'snapshot_file_read.c', 'snapshot_file_receive.c', 'snapshot_format.c',
    'snapshot_list.c', 'snapshot_read.c', 'snapshot_tempfile.c',
    'snapshot_walk.c', 'snapshot_write.c', 'stage.c', 'storage.c', 'vote.c', 'writer.c',
    include_directories: inc,
    dependencies: [base, io, zstd],
)
storage = declare_dependency(link_with: storage_lib, include_directories: inc, dependencies: [base, io])
