# libkvapp has only these: its shared Lua cannot use lua_strings.c.
scripts_sources = files(
    'library.c', 'lua_environment.c', 'lua_interpreter.c', 'lua_json.c', 'lua_library.c',
    'lua_limits.c', 'lua_memory.c', 'lua_msgpack.c', 'lua_redis.c', 'lua_reply.c', 'lua_run.c',
    'lua_patterns.c', 'lua_struct.c', 'pattern.c', 'script.c',
    'script_cache.c', 'script_calls.c', 'script_header.c', 'script_state.c', 'script_transaction.c',
)
lua_wrap = declare_dependency(link_args: '-Wl,--wrap=luaS_newlstr')
scripts_lib = static_library(
    'scripts',
    scripts_sources, 'lua_strings.c',
    include_directories: inc,
    dependencies: [base, redis, kv, lua, lua_wrap, md, math, rdb],
)
scripts = declare_dependency(link_with: scripts_lib, include_directories: inc, dependencies: [base, redis, kv])
