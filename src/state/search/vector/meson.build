search_sources += files(
    'kernels.c',
    'kernels_neon.c',
    'kernels_x86.c',
    'linking.c',
    'nearest.c',
    'quantizer.c',
    'saved_graph.c',
    'slots.c',
    'vector.c',
    'vector_index.c',
    'vector_pool.c',
    'walk.c',
)
