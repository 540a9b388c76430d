shards_lib = static_library(
    'shards',
    'admission.c',
    'changes.c',
    'directory.c',
    'drops.c',
    'link.c',
    'links.c',
    'overview.c',
    'queries.c',
    'query_parts.c',
    'shards.c',
    'status.c',
    'user_copy.c',
    include_directories: inc,
    dependencies: [base, node, store, kv, protocol, io],
)
shards = declare_dependency(link_with: shards_lib, include_directories: inc)
