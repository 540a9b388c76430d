types_sources += files(
    'blocking.c',
    'collection_scan.c',
    'sort.c',
)
