subdir('pages')

console_sources = files(
    'command_list.c',
    'command_route.c',
    'sessions.c',
    'site.c',
    'tunnel.c',
    'browse/admission.c',
    'browse/browse.c',
    'browse/commands.c',
    'browse/documents.c',
    'browse/etcd_keys.c',
    'browse/index_search.c',
    'browse/indexes.c',
    'browse/key_list.c',
    'browse/memory.c',
    'browse/read_log.c',
    'browse/reply.c',
    'browse/scan.c',
    'browse/session_routes.c',
    'browse/streams.c',
    'browse/ticket.c',
    'browse/values.c',
    'browse/viewer.c',
    'dashboard/history.c',
    'dashboard/http_activity.c',
    'dashboard/http_cluster.c',
    'dashboard/http_shards.c',
    'dashboard/panels.c',
    'pages/pages.c',
)
console_lib = static_library(
    'console',
    console_sources, page_files,
    override_options: cold_options,
    kwargs: part,
)
libs_of_feature += {'console': [console_lib]}
