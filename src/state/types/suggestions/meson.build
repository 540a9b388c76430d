types_sources += files(
    'case_folding.c',
    'completion.c',
    'suggestions.c',
    'suggestions_commands.c',
    'suggestions_kind.c',
    'suggestions_rdb.c',
    'summaries.c',
)
