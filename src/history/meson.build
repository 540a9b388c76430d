history_lib = static_library(
    'history',
    'history.c',
    'moment.c',
    include_directories: inc,
    dependencies: [base, kv, storage],
)
history = declare_dependency(link_with: history_lib, include_directories: inc, dependencies: [base, kv, storage])
