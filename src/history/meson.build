history_lib = static_library(
    'history',
    'archive_object.c',
    'history.c',
    'moment.c',
    include_directories: inc,
    dependencies: [base, kv, storage, zstd],
)
history = declare_dependency(link_with: history_lib, include_directories: inc, dependencies: [base, kv, storage, protocol, node])
