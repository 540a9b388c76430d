types_sources += files(
    'member_heap.c',
    'set.c',
    'set_algebra.c',
    'set_effects.c',
    'set_kind.c',
    'set_rdb.c',
    'set_repair.c',
)
