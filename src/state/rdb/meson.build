rdb_sources = files(
    'crc64.c',
    'file.c',
    'foreign.c',
    'input.c',
    'lzf.c',
    'module.c',
    'packed.c',
    'stream.c',
    'template.c',
    'value.c',
    'write.c',
)
