search_sources += files(
    'highlight.c',
    'results.c',
)
