# The client library compiles these again, for their rows.
scripts_state_row_sources = files(
    'state/function_commands.c',
)
scripts_state_sources = scripts_state_row_sources + files('state/functions.c')
scripts_state_lib = static_library(
    'scripts_state',
    scripts_state_sources,
    c_args: sections,
    kwargs: part,
)

# libkvapp lacks these, because its shared Lua cannot use the functions that the linker wraps.
lua_wrap_sources = files(
    'state/lua_hooks.c',
    'state/lua_strings.c',
    'state/lua_tables.c',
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
    'state/lua_environment.c',
    'state/lua_image.c',
    'state/lua_interpreter.c',
    'state/lua_json.c',
    'state/lua_json_arrays.c',
    'state/lua_library.c',
    'state/lua_limits.c',
    'state/lua_memory.c',
    'state/lua_msgpack.c',
    'state/lua_patterns.c',
    'state/lua_redis.c',
    'state/lua_reply.c',
    'state/lua_run.c',
    'state/lua_struct.c',
    'state/lua_variables.c',
    'state/pattern.c',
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
