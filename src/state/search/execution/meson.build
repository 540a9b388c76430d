search_sources += files(
    'distances.c',
    'hits.c',
    'id_list.c',
    'plan.c',
    'proximity.c',
    'score.c',
    'search.c',
    'select.c',
    'sort.c',
)
