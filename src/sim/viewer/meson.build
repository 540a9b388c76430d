viewer_lib = static_library(
    'viewer',
    'lessons.c',
    'messages.c',
    'orders.c',
    'report.c',
    'run.c',
    'scene_player.c',
    'scenes.c',
    include_directories: inc,
    dependencies: [base, sim, server, client, kv, storage, raft, protocol, io_sim],
    override_options: cold_options,
)
viewer = declare_dependency(link_with: viewer_lib, include_directories: inc, dependencies: [base, sim])
