test('watch', executable('test_watch', 'test_watch.c', dependencies: [sim, cmocka]), kwargs: unit)
test('sim', python, args: [files('test_sim.py'), binaries], protocol: 'tap', suite: 'cases')
test('sim_lessons', python, args: [files('test_lessons.py'), '--kvapp', kvapp], protocol: 'tap')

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

# The simulator without any feature. It links only if the core needs none.
core_sim = executable(
    'kvapp-core-sim',
    'core_sim.c', sim_table_source,
    c_args: '-DKVAPP_CORE_ONLY',
    link_with: [core_libs, core_features_lib, config_lib, client_lib, history_lib, sim_general_lib],
    link_args: '-Wl,--wrap=free', # sim/memory/heap.c
    dependencies: [sim_world, math],
)
test('sim_core', python, args: [files('test_core.py'), '--kvapp', core_sim], protocol: 'tap')
