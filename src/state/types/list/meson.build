types_sources += files(
    'list.c',
    'list_effects.c',
    'list_kind.c',
    'list_positions.c',
    'list_rdb.c',
    'list_repair.c',
)
