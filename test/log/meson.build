storage_scene = static_library(
    'storage_scene',
    'scene.c', 'disk.c', 'batches.c', 'model.c', 'shots.c', 'run.c', 'bench.c',
    dependencies: [log, cmocka],
)
storage_tests = {}
foreach name, source : {
    'storage': 'test_storage.c',
    'storage_formats': 'test_formats.c',
    'storage_facts': 'test_facts.c',
    'storage_write': 'test_write.c',
    'storage_damage': 'test_damage.c',
    'storage_repair': 'test_repair.c',
    'storage_quarantine': 'test_quarantine.c',
    'storage_unreadable': 'test_unreadable.c',
    'storage_start': 'test_start.c',
    'storage_crash': 'test_crash.c',
    'storage_full': 'test_full.c',
    'storage_random': 'test_random.c',
    'storage_sectors': 'test_sectors.c',
    'storage_receive': 'test_receive.c',
    'storage_snapshot': 'test_snapshot.c',
    'storage_snapshot_crash': 'test_snapshot_crash.c',
    'storage_snapshot_backup': 'test_snapshot_backup.c',
    'storage_snapshot_discard': 'test_snapshot_discard.c',
    'storage_snapshot_read': 'test_snapshot_read.c',
    'storage_snapshot_stop': 'test_snapshot_stop.c',
    'storage_snapshot_damage': 'test_snapshot_damage.c',
}
    storage_tests += {
        name: executable(
            'test_' + name, source, link_with: storage_scene, dependencies: [log, cmocka, zstd],
        ),
    }
    test(
        name, storage_tests[name],
        protocol: 'tap', env: tap, suite: name == 'storage_random' ? ['full'] : [], timeout: 120,
    )
endforeach
test(
    'storage_random_few_seeds',
    storage_tests['storage_random'],
    protocol: 'tap',
    env: {'CMOCKA_MESSAGE_OUTPUT': 'TAP', 'STORAGE_SEED_COUNT': '40'},
)

# The same in the sector layout. Only the first one is among the quick tests.
tap_sectors = environment({'CMOCKA_MESSAGE_OUTPUT': 'TAP', 'STORAGE_LAYOUT': 'sectors'})
foreach name : ['storage', 'storage_damage', 'storage_random', 'storage_snapshot_damage']
    test(
        name + '_in_sectors',
        storage_tests[name],
        protocol: 'tap',
        env: tap_sectors,
        suite: name == 'storage' ? [] : ['full'],
        timeout: 120,
    )
endforeach

# The same on the kernel's own queue, where it is allowed.
tap_uring = environment({'CMOCKA_MESSAGE_OUTPUT': 'TAP', 'STORAGE_IO': 'uring'})
test('storage_uring', storage_tests['storage'], protocol: 'tap', env: tap_uring)
