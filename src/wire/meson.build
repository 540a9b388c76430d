wire_lib = static_library(
    'wire',
    'activity.c', 'admin.c', 'admission.c', 'backup.c', 'config.c', 'forward.c', 'frame.c',
    'frame_reader.c', 'grpc.c', 'membership.c', 'native.c', 'peer.c', 'pubsub.c', 'quarantine.c',
    'report.c', 'timeline.c', 'waits.c',
    include_directories: inc,
    dependencies: [base, commands],
)
wire = declare_dependency(link_with: wire_lib, include_directories: inc, dependencies: [base, commands])
