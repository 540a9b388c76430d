search_sources += files(
    'distances.c',
    'fusion.c',
    'hits.c',
    'id_list.c',
    'join.c',
    'plan.c',
    'profile.c',
    'proximity.c',
    'score.c',
    'search.c',
    'select.c',
    'sort.c',
)
