foreach file : ['test_cpu_contention.c']
    program = executable(fs.stem(file), file, dependencies: [server, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# Sharded clusters of real servers.
foreach file : [
    'test_backup.py', 'test_check_slots.py', 'test_cluster_page.py', 'test_console.py',
    'test_console_pages.py', 'test_health.py', 'test_history.py',
    'test_direct_port.py', 'test_following.py', 'test_functions.py', 'test_pins.py',
    'test_proxy.py', 'test_proxy_failures.py', 'test_proxy_messages.py',
    'test_init.py', 'test_machines.py', 'test_migration.py', 'test_move.py', 'test_restore.py',
    'test_room.py', 'test_routing.py', 'test_shell.py', 'test_split.py', 'test_split_backup.py',
    'test_split_command.py', 'test_split_history.py', 'test_split_refusals.py',
    'test_supervisor.py', 'test_transfer.py', 'test_users.py',
]
    test('shards-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
