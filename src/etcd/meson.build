etcd_sources = files(
    'auth.c', 'auth_changes.c',
    'calls.c', 'compact.c', 'describe.c', 'errors.c', 'import.c', 'keyspace.c', 'layout.c', 'leases.c',
    'listing.c', 'messages.c', 'range.c', 'request.c', 'selection.c', 'txn.c', 'txn_writes.c', 'versions.c',
    'range_changes.c', 'view.c', 'writer.c',
)
etcd_lib = static_library(
    'etcd',
    etcd_sources,
    include_directories: inc,
    dependencies: [base, values],
)
etcd = declare_dependency(link_with: etcd_lib, include_directories: inc, dependencies: [base, values])
