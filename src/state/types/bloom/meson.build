types_sources += files(
    'bloom.c',
    'bloom_chunks.c',
    'bloom_commands.c',
    'bloom_info.c',
    'bloom_kind.c',
    'bloom_rdb.c',
    'subfilter.c',
)
