shards_sources = files(
    'admission.c',
    'changes.c',
    'cpu_contention.c',
    'direct_port.c',
    'directory.c',
    'link.c',
    'links.c',
    'overview.c',
    'shards.c',
    'slot_check.c',
    'statistics.c',
    'status.c',
    'user_copy.c',
    'redis_cluster/cmd_cluster.c',
    'redis_cluster/functions.c',
    'redis_cluster/moved.c',
    'redis_cluster/routing.c',
    'redis_cluster/slot_report.c',
    'split/child.c',
    'split/parent.c',
    'split/split.c',
)
shards_lib = static_library(
    'shards',
    shards_sources,
    kwargs: part,
)
libs_of_feature += {'shards': [shards_lib]}
