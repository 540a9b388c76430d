foreach file : ['test_archive_object.c', 'test_moment.c']
    program = executable(fs.stem(file), file, dependencies: [tools, log, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach
