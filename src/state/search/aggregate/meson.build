search_sources += files(
    'cursors.c',
    'datum.c',
    'formula.c',
    'functions.c',
    'key_filter.c',
    'parser.c',
    'property.c',
    'row_queue.c',
    'string_functions.c',
    'time_functions.c',
)
