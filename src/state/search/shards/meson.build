search_sources += files(
    'deletion.c',
    'foreign_documents.c',
    'merge.c',
    'merged_info.c',
    'part.c',
    'statistics.c',
    'steps.c',
)
