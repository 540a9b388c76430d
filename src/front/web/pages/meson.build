page_files = custom_target(
    'page_files',
    input: [
        'activity.js', 'chart.js', 'cluster.css', 'cluster.html', 'cluster.js', 'cluster_health.js',
        'cluster_members.js', 'cluster_panels.js', 'cluster_samples.js',
        'common.css', 'common.js', 'icon.svg',
        'commands_api.js', 'dialog.js', 'resp.js',
        'keys.css', 'keys.html', 'keys.js', 'keys_api.js', 'keys_bytes.js', 'keys_list.js',
        'keys_collection.js', 'keys_decode.js', 'keys_diff.js', 'keys_etcd.js', 'keys_keyboard.js',
        'keys_load.js', 'keys_msgpack.js', 'keys_panes.js', 'keys_range.js', 'keys_rows.js',
        'keys_document.js', 'keys_value.js',
        'keys_kubernetes.js', 'keys_notation.js', 'keys_parse.js', 'keys_php.js', 'keys_pickle.js',
        'keys_python.js', 'keys_xxhash.js', 'keys_zstd.js', 'keys_zstd_block.js',
        'keys_zstd_entropy.js',
        'login.js',
        'memory.css', 'memory.html', 'memory.js', 'memory_scan.js', 'memory_treemap.js',
        'memory_views.js',
        'search.css', 'search.html', 'search.js', 'search_views.js',
        'watch.css', 'watch.html', 'watch.js', 'watch_cluster.js', 'watch_labels.js', 'watch_list.js',
        'watch_logs.js', 'watch_menu.js', 'watch_run.js', 'watch_stage.js',
    ],
    command: [find_program('embed.sh'), '@INPUT@'],
    capture: true,
    output: 'page_files.c',
)
pages_lib = static_library('pages', 'pages.c', page_files, include_directories: inc)
pages = declare_dependency(link_with: pages_lib, include_directories: inc, dependencies: base)
