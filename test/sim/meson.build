test_sim = [
    files('test_sim.py'),
    '--kvapp', kvapp,
    '--release', meson.project_source_root() / 'build' / 'kvapp',
]
test('sim', python, args: test_sim, protocol: 'tap', timeout: 600, priority: 12)
test('sim_lessons', python, args: [files('test_lessons.py'), '--kvapp', kvapp], protocol: 'tap')
foreach name, suite : {'sim_long': 'full', 'sim_many_seeds': 'nightly'}
    test(
        name,
        python,
        args: test_sim + ['--suite', suite],
        protocol: 'tap',
        suite: 'full',
        timeout: suite == 'nightly' ? 1200 : 600,
        priority: 31,
    )
endforeach

# kvapp with all deliberate bugs, of which one is chosen at run time. Only the files with mutations are
# compiled again, and the linker prefers them to their copies in the libraries. Reading the header
# makes Meson search again when a mutation is added.
fs.read('../../src/base/mutation.h')
mutated_sources = run_command(
    'grep', '-rl', '--include=*.c', 'MUTATION(', meson.project_source_root() / 'src',
    check: true,
).stdout().strip().split('\n')
alias_target(
    'mutant',
    raft_mutant,
    executable(
        'kvapp-mutant',
        'mutant.c', mutated_sources,
        objects: kvapp.extract_all_objects(recursive: false),
        c_args: '-DKVAPP_MUTANT',
        dependencies: kvapp_dependencies,
        build_by_default: false,
    ),
)
