search_sources += files(
    'catalog.c',
    'drop.c',
    'field.c',
    'parser.c',
    'schema.c',
    'shared_catalog.c',
    'synonyms.c',
)
