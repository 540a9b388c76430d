page_files = custom_target(
    'page_files',
    input: [
        'activity.js', 'chart.js', 'cluster.css', 'cluster.html', 'cluster.js', 'cluster_health.js',
        'cluster_members.js', 'cluster_panels.js', 'cluster_samples.js',
        'activity.css', 'activity.html', 'activity_clients.js', 'activity_monitor.js',
        'activity_page.js', 'activity_slowlog.js', 'activity_tools.js', 'monitor_lines.js',
        'commands.css', 'commands.html', 'commands.js', 'commands_help.js', 'commands_history.js',
        'commands_input.js', 'commands_replies.js', 'commands_session.js', 'commands_table.js',
        'commands_views.js', 'commands_words.js',
        'common.css', 'common.js', 'icon.svg',
        'commands_api.js', 'dialog.js', 'resp.js',
        'keys.css', 'keys.html', 'keys.js', 'keys_api.js', 'keys_bytes.js', 'keys_list.js',
        'keys_collection.js', 'keys_decode.js', 'keys_diff.js', 'keys_etcd.js', 'keys_keyboard.js',
        'keys_load.js', 'keys_msgpack.js', 'keys_panes.js', 'keys_range.js', 'keys_rows.js',
        'keys_document.js', 'keys_value.js',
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
