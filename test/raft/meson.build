raft_cluster = static_library(
    'raft_cluster',
    'cluster.c', 'cluster_check.c', 'core.c', 'entry_log.c',
    dependencies: raft,
)

raft_script = executable(
    'test_raft_script',
    'script.c', 'commands.c', 'show.c',
    link_with: raft_cluster,
    dependencies: [raft, cmocka],
)

# The same with the deliberate bugs of the read index, for test/sim/mutations.py.
raft_mutant = executable(
    'raft-mutant',
    'script.c', 'commands.c', 'show.c', '../sim/mutant.c', '../../src/raft/read_index.c',
    c_args: '-DKVAPP_MUTANT',
    link_with: raft_cluster,
    dependencies: [raft, cmocka],
    build_by_default: false,
)

# The lessons, in the order of a course.
test(
    'raft_scripts',
    raft_script,
    args: meson.current_source_dir() / 'lessons',
    protocol: 'tap',
    env: tap,
)

test(
    'raft_links',
    executable(
        'test_raft_links',
        'links.c', 'commands.c', 'show.c',
        link_with: raft_cluster,
        dependencies: [raft, cmocka],
    ),
    protocol: 'tap',
    env: tap,
)

test(
    'raft_transfer',
    executable(
        'test_raft_transfer',
        'transfer.c', 'commands.c', 'show.c',
        link_with: raft_cluster,
        dependencies: [raft, cmocka],
    ),
    protocol: 'tap',
    env: tap,
)

test(
    'raft_input',
    executable(
        'test_raft_input',
        'input.c', 'core.c',
        dependencies: [raft, cmocka],
        link_args: '-Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc',
    ),
    protocol: 'tap',
    env: tap,
)

test(
    'raft_refusals',
    executable('test_raft_refusals', 'refusals.c', 'core.c', dependencies: [raft, cmocka]),
    protocol: 'tap',
    env: tap,
)

test(
    'raft_snapshots',
    executable('test_raft_snapshots', 'snapshots.c', 'core.c', dependencies: [raft, cmocka]),
    protocol: 'tap',
    env: tap,
)

test(
    'raft_members',
    executable('test_raft_members', 'members.c', 'core.c', dependencies: [raft, cmocka]),
    protocol: 'tap',
    env: tap,
)

raft_random = executable(
    'test_raft_random',
    'random.c', 'churn.c',
    link_with: raft_cluster,
    dependencies: [raft, cmocka],
)
test('raft_random', raft_random, args: '40', protocol: 'tap', env: tap)
test(
    'raft_random_many_seeds',
    raft_random,
    protocol: 'tap',
    env: tap,
    suite: 'full',
    timeout: 120,
    priority: 32,
)

# Optimised even in a debug build: the world is copied and named millions of times.
test(
    'raft_exhaustive',
    executable(
        'test_raft_exhaustive',
        'exhaustive.c',
        'small.c', 'small_copy.c', 'small_events.c', 'small_failover.c', 'small_key.c', 'small_log.c',
        'small_members.c',
        dependencies: [raft, cmocka],
        override_options: ['optimization=2'],
    ),
    protocol: 'tap',
    env: tap,
    suite: 'full',
    timeout: 240,
    priority: 32,
)
