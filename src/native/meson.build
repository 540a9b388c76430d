native_sources = files(
    'backup.c',
    'config.c',
    'empty_server.c',
    'log.c',
    'native.c',
    'native_stats.c',
    'renumber.c',
    'shard_check.c',
    'status.c',
)
native_lib = static_library(
    'native',
    native_sources,
    kwargs: part,
)
