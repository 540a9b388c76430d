sim_command_lib = static_library(
    'sim_command',
    'sim.c',
    'sim_jobs.c',
    'sim_report.c',
    'sim_shrink.c',
    '../viewer/server/replay.c',
    '../viewer/server/web.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: [base, config, program, sim, viewer, pages, protocol, jansson],
    override_options: cold_options,
)
sim_command = declare_dependency(
    link_with: sim_command_lib,
    include_directories: inc,
    dependencies: [base, config, program, sim, viewer, pages, protocol, jansson],
)
