search_sources += files(
    'attributes.c',
    'explain.c',
    'filters.c',
    'grammar.c',
    'lexer.c',
    'parser.c',
    'request.c',
    'synonym_table.c',
    'term_pattern.c',
    'terms.c',
    'vectors.c',
)
