node_lib = static_library(
    'node',
    'admin.c', 'alarm.c', 'apply.c', 'apply_stall.c', 'cluster_clock.c', 'compaction.c',
    'disk_full.c', 'follower_reads.c', 'health.c', 'latency_monitor.c', 'leadership_transfer.c',
    'level.c', 'log.c', 'memory_limit.c', 'node.c',
    'orphaned_writes.c', 'pending_writes.c', 'propose.c', 'read_delay.c', 'reads.c',
    'reads_reply.c', 'request.c', 'request_queue.c', 'snapshot_create.c', 'snapshot_load.c',
    'state_machine.c', 'state_digest.c', 'step.c', 'tls.c', 'write_delay.c',
    'write_phases.c', 'etcd_duties.c',
    'members/membership.c', 'members/membership_plan.c', 'members/other_cluster.c',
    'waits/held_replies.c', 'waits/queued_wait.c', 'waits/served_waits.c', 'waits/stream_ends.c',
    'waits/stream_waits.c',
    'waits/wait_command.c', 'waits/wait_messages.c', 'waits/wait_queue.c', 'waits/wait_serve.c',
    'waits/waits.c', 'waits/user_changes.c',
    include_directories: inc,
    c_args: mutation,
    dependencies: [base, raft, storage, kv, wire, io],
)
node = declare_dependency(link_with: node_lib, include_directories: inc)
