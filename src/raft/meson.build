raft_lib = static_library(
    'raft',
    'append_terms.c', 'check_quorum.c', 'create.c', 'durable.c', 'election.c', 'follower.c',
    'invariants.c', 'leader.c', 'membership.c', 'membership_change.c', 'message_check.c',
    'progress.c', 'quorum.c', 'raft.c', 'read_index.c', 'repair.c', 'role.c', 'snapshot.c',
    'transfer.c',
    include_directories: inc,
    dependencies: base,
)
raft = declare_dependency(link_with: raft_lib, include_directories: inc, dependencies: base)
