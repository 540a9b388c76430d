configure_file(
    input: 'version.h.in',
    output: 'version.h',
    configuration: {'VERSION': meson.project_version()},
)
base_sources = files(
    'address_list.c', 'assert.c', 'base64.c', 'bytes.c', 'edit_distance.c', 'err.c', 'extended.c',
    'glob.c', 'hash.c', 'hash_avx2.c', 'hash_table.c', 'heap.c', 'heavy_hitters.c', 'histogram.c', 'json.c',
    'last_words.c', 'log_terms.c', 'memory.c', 'metrics_text.c', 'number.c', 'pause.c', 'prng.c', 'protobuf.c', 'secret.c',
    'relocation.c', 'sorter.c', 'trace.c', 'utf8.c',
)
base_lib = static_library(
    'base',
    base_sources,
    include_directories: inc,
    implicit_include_directories: false, # else <assert.h> of xxhash.h would be ours
    dependencies: [xxhash, openssl],
)
base = declare_dependency(link_with: base_lib, include_directories: inc)
