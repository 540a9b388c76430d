search_sources += files(
    'catch_up.c',
    'engine.c',
    'hold.c',
    'id_table.c',
    'index.c',
    'record.c',
    'record_cells.c',
    'sorted_list.c',
    'terms.c',
)
