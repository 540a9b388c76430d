commands_sources = files(
    'arguments.c', 'blocking.c', 'call.c', 'collection_scan.c', 'command.c', 'expiry.c',
    'executor/batch.c', 'executor/executor.c', 'executor/fork_notes.c',
    'function_commands.c', 'functions.c', 'hash.c', 'hash_expiry.c', 'keys.c',
    'keyspace.c', 'largest_keys.c', 'list/list.c', 'list/list_positions.c', 'member_heap.c', 'operations.c',
    'ranges.c', 'rendering.c', 'reply.c', 'scan.c', 'set.c', 'set_algebra.c', 'sort.c', 'translation.c',
    'admin/backups.c', 'admin/follow.c', 'admin/settings.c',
    'admin/source.c', 'dump/dump_file.c',
    'admin/users.c', 'dump/dump.c', 'dump/dump_stream.c', 'dump/load.c', 'dump/load_arguments.c',
    'dump/restore.c', 'sorted_set/sorted_set.c', 'sorted_set/sorted_set_algebra.c',
    'sorted_set/sorted_set_combine.c', 'sorted_set/sorted_set_range.c',
    'sorted_set/sorted_set_reply.c', 'sorted_set/sorted_set_run.c', 'stream/stream_delete.c',
    'geo/angles.c', 'geo/area.c', 'geo/geo.c', 'geo/points.c',
    'geo/search.c', 'stream/stream.c', 'stream/stream_arguments.c', 'stream/stream_claim.c',
    'stream/group_reader.c', 'stream/read_request.c',
    'stream/stream_group_commands.c', 'stream/stream_info.c', 'stream/stream_read.c',
    'stream/stream_rows.c', 'string/lcs.c', 'string/string.c', 'string/bitfield.c',
    'string/bitmap.c', 'string/hyperloglog.c', 'string/hyperloglog_commands.c',
    'string/string_compare.c', 'string/string_lcs.c', 'string/string_numbers.c',
    'string/string_parts.c', 'large/uploads.c', 'large/loans.c', 'large/large_elements.c',
    'string/growth.c',
)
commands_lib = static_library(
    'commands',
    commands_sources,
    include_directories: inc,
    dependencies: [base, access, values, rdb, etcd, math],
)
commands = declare_dependency(link_with: commands_lib, include_directories: inc, dependencies: [base, access, values, rdb, etcd, math])
