search_sources += files(
    'catalog.c',
    'drop.c',
    'field.c',
    'parser.c',
    'schema.c',
    'synonyms.c',
)
