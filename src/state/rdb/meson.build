rdb_sources = files(
    'crc64.c',
    'file.c',
    'foreign.c',
    'input.c',
    'lzf.c',
    'packed.c',
    'stream.c',
    'template.c',
    'value.c',
    'write.c',
)
rdb_lib = static_library(
    'rdb',
    rdb_sources,
    include_directories: inc,
    dependencies: base,
)
rdb = declare_dependency(link_with: rdb_lib, include_directories: inc, dependencies: base)
