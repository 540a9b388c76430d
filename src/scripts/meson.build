# The client library compiles these again, for their rows.
scripts_state_row_sources = files(
    'state/function_commands.c',
)
scripts_state_sources = scripts_state_row_sources + files('state/functions.c', 'state/publish.c')
scripts_state_lib = static_library(
    'scripts_state',
    scripts_state_sources,
    c_args: sections,
    kwargs: part,
)

# libkvapp lacks these, because its shared Lua cannot use the functions that the linker wraps.
lua_wrap_sources = files(
    'state/lua/lua_hooks.c',
    'state/lua/lua_strings.c',
    'state/lua/lua_tables.c',
)
lua_wrap = declare_dependency(
    link_args: [
        '-Wl,--wrap=luaS_newlstr,--wrap=luaC_step,--wrap=luaH_set',
        '-Wl,--wrap=lua_next,--wrap=lua_rawgeti,--wrap=lua_rawseti',
        '-Wl,--wrap=strcoll,--wrap=luaO_str2d,--wrap=strbuf_append_string',
    ],
)
scripts_sources = files(
    'cmd_function.c',
    'cmd_scripting.c',
    'front.c',
    'runner/deferred_scripts.c',
    'runner/script_checks.c',
    'runner/script_logging.c',
    'runner/script_runner.c',
    'runner/script_services.c',
    'state/library.c',
    'state/lua/lua_environment.c',
    'state/lua/lua_image.c',
    'state/lua/lua_interpreter.c',
    'state/lua/lua_json.c',
    'state/lua/lua_json_arrays.c',
    'state/lua/lua_library.c',
    'state/lua/lua_limits.c',
    'state/lua/lua_memory.c',
    'state/lua/lua_msgpack.c',
    'state/lua/lua_patterns.c',
    'state/lua/lua_redis.c',
    'state/lua/lua_reply.c',
    'state/lua/lua_run.c',
    'state/lua/lua_sort.c',
    'state/lua/lua_struct.c',
    'state/lua/lua_variables.c',
    'state/lua/pattern.c',
    'state/script.c',
    'state/script_cache.c',
    'state/script_calls.c',
    'state/script_reads.c',
    'state/script_slots.c',
    'state/script_state.c',
    'state/script_time.c',
    'state/script_transaction.c',
)
scripts_lib = static_library(
    'scripts',
    scripts_sources, lua_wrap_sources,
    dependencies: [lua, lua_wrap, md, math],
    kwargs: part,
)
libs_of_feature += {'scripts': [scripts_state_lib, scripts_lib]}
