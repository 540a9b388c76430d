values_sources = files(
    'changes.c',
    'collection.c',
    'element_value.c',
    'events.c',
    'hash_fields.c',
    'item_digest.c',
    'links.c',
    'map.c',
    'savepoint.c',
    'scan_cursor.c',
    'settings.c',
    'sorted_set.c',
    'stream.c',
    'stream_check.c',
    'stream_entries.c',
    'stream_groups.c',
    'stream_producers.c',
    'string_value.c',
    'usage.c',
    'victims.c',
)
values_lib = static_library(
    'values',
    values_sources,
    include_directories: inc,
    dependencies: [base, tree],
)
values = declare_dependency(link_with: values_lib, include_directories: inc, dependencies: [base, tree])
