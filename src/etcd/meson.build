etcd_lib = static_library(
    'etcd',
    'errors.c',
    include_directories: inc,
    dependencies: [base, values],
)
etcd = declare_dependency(link_with: etcd_lib, include_directories: inc, dependencies: [base, values])
