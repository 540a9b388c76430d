foreach file : [
    'test_base.c', 'test_decimal.c', 'test_extended.c', 'test_heavy_hitters.c', 'test_histogram.c',
    'test_log_terms.c', 'test_metrics_text.c', 'test_number.c', 'test_portable_math.c',
    'test_slabs.c',
]
    program = executable(fs.stem(file), file, dependencies: [base, state, math, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach
