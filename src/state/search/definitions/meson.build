search_sources += files(
    'catalog.c',
    'field.c',
    'parser.c',
    'schema.c',
)
