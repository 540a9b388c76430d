search_sources += files(
    'kernels.c',
    'kernels_neon.c',
    'kernels_x86.c',
    'vector.c',
    'vector_index.c',
)
