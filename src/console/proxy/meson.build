# `kvapp console`, which is not part of libkvapp.
console_proxy_sources = files(
    'console.c',
    'gate.c',
    'relay.c',
    'routes.c',
    'upstreams.c',
    'wire.c',
)
console_proxy_lib = static_library(
    'console_proxy',
    console_proxy_sources,
    dependencies: [jansson],
    override_options: cold_options,
    kwargs: part,
)
