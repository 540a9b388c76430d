# The program itself is made in the root's meson.build, so that it is build/kvapp.
app_sources = files(
    'audit.c', 'backup_file.c', 'cert.c', 'certificate.c', 'certificate_files.c', 'cluster_options.c',
    'config_check.c',
    'config_save.c', 'data_dir_replace.c', 'line_writer.c', 'log.c', 'log_replay.c', 'main.c',
    'probe.c', 'recover.c', 'recover_candidates.c', 'restore.c', 'server.c', 'server_check.c',
    'server_options.c', 'service_manager.c', 'settings.c', 'sim.c', 'sim_jobs.c', 'sim_report.c',
    'sim_shrink.c', 'static_program.c', 'storage_blocking.c', 'transfer/export.c',
    'transfer/export_file.c', 'transfer/import.c', 'transfer/import_keys.c', 'verify.c',
    'transfer/import_lz4.c',
    'watch/replay.c', 'watch/web.c', 'inspect/inspect.c', 'inspect/inspect_directory.c',
    'inspect/inspect_entries.c', 'inspect/inspect_json.c', 'inspect/inspect_log.c',
    'inspect/inspect_snapshots.c',
    'config_reload.c', 'machine_check.c', 'new_revisions.c',
)
subdir('migrate')
