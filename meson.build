project(
    'kvapp',
    'c',
    version: '0.9.0',
    license: 'Apache-2.0',
    meson_version: '>=1.0.0',
    # C23, under the name that Debian 12's Meson knows.
    default_options: ['c_std=gnu2x', 'warning_level=2', 'buildtype=release', 'b_lto=false'],
)

cc = meson.get_compiler('c')
if cc.version().version_compare(cc.get_id() == 'gcc' ? '<16' : '<22')
    error('kvapp needs GCC 16 or Clang 22, but the C compiler is', cc.get_id(), cc.version())
endif
add_project_arguments(
    cc.get_supported_arguments(
        '-Wshadow', '-Wconversion', '-Wstrict-prototypes', '-Wmissing-prototypes',
        '-Wvla', '-Wundef', '-fvisibility=hidden', '-fno-strict-aliasing',
        # `rep stos` takes longer to start than memset needs for a struct of a few hundred bytes.
        '-mstringop-strategy=libcall',
    ),
    # All processors must compute the same. ARM64 would round a * b + c only once, and its plain char has no sign.
    '-ffp-contract=off', '-fsigned-char',
    '-D_GNU_SOURCE',
    language: 'c',
)

# The training run (deploy/train.py) leaves out most commands. They must not be optimized for size.
if get_option('b_pgo') == 'use'
    add_project_arguments('-fprofile-partial-training', '-Wno-missing-profile', language: 'c')
    add_project_link_arguments('-fprofile-partial-training', language: 'c')
endif

inc = include_directories('include', 'src')

# Whether the program must need no shared libraries, see `./dev static`.
is_static = get_option('prefer_static')
# In the static program, libraries outside the server's hot paths are optimized for size.
cold_options = is_static ? ['optimization=s'] : []
if is_static
    add_project_arguments('-ffunction-sections', language: 'c')
endif

# Each library links only against what it may include. test/tidy/tidy.py has the table.
xxhash = dependency('libxxhash')
zstd = dependency('libzstd')
liburing = dependency('liburing')
# Debian calls the static library libuv_a.a.
libuv = is_static ? cc.find_library('uv_a') : dependency('libuv')
openssl = dependency('openssl', version: '>=3.0')
# Programs contain Lua: see src/scripts/state/lua/lua_strings.c. Debian's static Lua cannot be part of a shared library.
lua = []
lua_shared = []
foreach name : ['lua5.1-cjson', 'lua5.1-bitop', 'lua5.1']
    lua += dependency(name, static: true)
    lua_shared += dependency(name)
endforeach
md = dependency('libmd')
nghttp2 = dependency('libnghttp2')
zlib = dependency('zlib')
stemmer = cc.find_library('stemmer', static: is_static)
utf8proc = cc.find_library('utf8proc', static: is_static)
math = cc.find_library('m')
threads = dependency('threads')

# The arguments of every library in src. Without the second, <assert.h> would be the one in base.
part = {'include_directories': inc, 'implicit_include_directories': false}
# Lets the linker drop what the client library does not use.
sections = ['-ffunction-sections', '-fdata-sections']

# The features of the server, as in src/feature_list.h.
features = [
    'types',
    'redis',
    'etcd',
    'shards',
    'search',
    'scripts',
    'console',
]

# Each feature's meson.build adds its libraries. The tools and the simulator use all of them.
libs_of_feature = {}
foreach name : [
    'base', 'io', 'raft', 'log', 'store', 'wire', 'config', 'cluster', 'server', 'native',
    'types', 'redis', 'etcd', 'shards', 'search', 'scripts', 'console',
    'client',
]
    subdir('src' / name)
endforeach

# These two bind the core to the features. They are always optimized, so that the compiler drops what
# they do not use of a feature.h, and the linker does not look for it.
features_store_lib = static_library('features_store', 'src/features_store.c', c_args: ['-O2'] + sections, kwargs: part)
features_server_lib = static_library('features_server', 'src/features_server.c', c_args: '-O2', kwargs: part)

# The state machine with the deterministic code of all features.
state_libs = [
    features_store_lib, store_lib,
    types_lib, redis_state_lib, etcd_state_lib, search_state_lib, scripts_state_lib,
]
core_libs = [
    base_lib, io_lib, raft_lib, log_lib, store_lib, wire_lib, option_table_lib, cluster_lib, server_lib,
    native_lib,
]
server_libs = core_libs + [features_store_lib, features_server_lib]
foreach name : features
    server_libs += libs_of_feature[name]
endforeach
all_feature_libs = []
foreach name, libs : libs_of_feature
    all_feature_libs += libs
endforeach
base = declare_dependency(link_with: base_lib, include_directories: inc)
io = declare_dependency(link_with: io_lib, dependencies: [base, libuv, liburing, openssl, threads])
raft = declare_dependency(link_with: raft_lib, dependencies: base)
log = declare_dependency(link_with: log_lib, dependencies: io)
server = declare_dependency(link_with: [server_libs, all_feature_libs], dependencies: [io, math, nghttp2, zlib])
state = declare_dependency(link_with: state_libs, dependencies: [base, math])
wire = declare_dependency(link_with: wire_lib, dependencies: [raft, log, state])
client = declare_dependency(link_with: client_lib, dependencies: [state, wire, io])

# Objects, unlike link_whole, do not bring the dependencies of their libraries.
library_objects = []
foreach each : server_libs + client_lib
    if each.name() == 'scripts' # without lua_wrap_sources
        library_objects += each.extract_objects(scripts_sources)
    else
        library_objects += each.extract_all_objects(recursive: false)
    endif
endforeach

# What other programs link: what the public headers mark as KVAPP_PUBLIC, and nothing else. Until 1.0 the
# public structs may grow with any version, so each is a library of its own.
kvapp_library = library(
    'kvapp',
    objects: library_objects,
    link_with: etcd_state_lib, # The console reads etcd's databases, even if a server has none.
    dependencies: [xxhash, zstd, liburing, libuv, openssl, lua_shared, md, nghttp2, zlib, stemmer, utf8proc, math, threads],
    # A thread of the resolver may outlive dlclose.
    link_args: cc.get_supported_link_arguments('-Wl,-z,nodelete'),
    version: meson.project_version(),
    soversion: meson.project_version(),
    install: true,
)
# The rows without their implementations, for the client library: see base/server_function.h.
client_rows_lib = static_library(
    'client_rows',
    store_row_sources, types_row_sources, etcd_state_row_sources, search_state_row_sources,
    scripts_state_row_sources,
    c_args: sections + ['-DKVAPP_CLIENT_LIBRARY', '-Wno-unused-function'],
    kwargs: part,
)
# Only client.h and err.h. The linker takes from the archives what the client uses, and no more.
client_library = library(
    'kvapp-client',
    # The rows are objects, or the linker could take those with implementations from `store`.
    objects: [
        client_lib.extract_all_objects(recursive: false),
        client_rows_lib.extract_all_objects(recursive: false),
        base_lib.extract_objects('err.c'),
    ],
    dependencies: [state, wire, io],
    link_args: cc.get_supported_link_arguments('-Wl,-z,nodelete', '-Wl,--gc-sections'),
    version: meson.project_version(),
    soversion: meson.project_version(),
    install: true,
)
alias_target('client_library', client_library)
install_headers(
    'include/kvapp/client.h', 'include/kvapp/err.h', 'include/kvapp/node.h', 'include/kvapp/raft.h',
    'include/kvapp/reads.h',
    subdir: 'kvapp',
)
# The library brings its own dependencies, so programs need no development files of them.
import('pkgconfig').generate(
    name: 'kvapp',
    description: 'A replicated key-value store: its client, and its server to embed',
    libraries: ['-L${libdir}', '-lkvapp'],
)
import('pkgconfig').generate(
    name: 'kvapp-client',
    description: 'The client of kvapp, a replicated key-value store',
    libraries: ['-L${libdir}', '-lkvapp-client'],
)
# Programs find a new library only after this.
if run_command('id', '-u', check: true).stdout().strip() == '0'
    meson.add_install_script('ldconfig', skip_if_destdir: true)
endif

# A project that embeds this one installs the library beside its program, which must find it there.
rpath = '-Wl,-rpath,' + get_option('prefix') / get_option('libdir')
kvapp_dep = declare_dependency(
    link_with: kvapp_library,
    link_args: rpath,
    include_directories: include_directories('include'),
)
meson.override_dependency('kvapp', kvapp_dep)
kvapp_client_dep = declare_dependency(
    link_with: client_library,
    link_args: rpath,
    include_directories: include_directories('include'),
)
meson.override_dependency('kvapp-client', kvapp_client_dep)

# A project that embeds this one gets the libraries and nothing else.
if meson.is_subproject()
    subdir_done()
endif

libedit = dependency('libedit')
jansson = dependency('jansson')
lz4 = dependency('liblz4')

foreach name : ['server/process', 'console/proxy', 'tools', 'sim']
    subdir('src' / name)
endforeach

config = declare_dependency(link_with: [config_lib, option_table_lib], dependencies: [state, log])
tools = declare_dependency(
    link_with: [tools_lib, links_lib, history_lib, process_lib],
    dependencies: [config, client, server, jansson, libedit, lz4],
)
sim_world = declare_dependency(link_with: sim_world_lib, dependencies: io)
sim = declare_dependency(
    link_with: [sim_lib, history_lib],
    link_args: '-Wl,--wrap=free', # sim/memory/heap.c
    dependencies: [sim_world, tools],
)
subdir('src/tools/manual')

kvapp_dependencies = [tools, sim, declare_dependency(link_with: console_proxy_lib)]
kvapp_link_args = is_static ? ['-static-pie', '-Wl,--gc-sections'] + editor_static_args : []
# Tests start thousands of processes, and relocating the sanitizers' tables would slow each start.
if get_option('b_sanitize') == 'address,undefined'
    kvapp_link_args += '-no-pie'
endif
kvapp = executable(
    'kvapp',
    'src/main.c', 'src/static_program.c',
    include_directories: inc,
    implicit_include_directories: false,
    dependencies: kvapp_dependencies,
    c_args: is_static ? '-DKVAPP_STATIC' : [],
    link_args: kvapp_link_args,
    install: true,
)

if get_option('tests')
    subdir('examples')
    subdir('test')
endif
