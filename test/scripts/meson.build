foreach file : [
    'state/test_kv_functions.c', 'state/test_library.c', 'state/test_script.c',
    'state/test_script_libraries.c', 'state/test_script_patterns.c',
]
    program = executable(fs.stem(file), file, dependencies: [server, lua, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach

# Scripts and functions on real servers.
foreach file : ['test_functions.py', 'test_script_limits.py', 'test_scripts.py']
    test('redis-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
