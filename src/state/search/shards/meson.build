search_sources += files(
    'foreign_documents.c',
    'merge.c',
    'merged_info.c',
    'part.c',
    'statistics.c',
    'steps.c',
)
