vector_corpus = static_library('vector_corpus', 'corpus.c', dependencies: [state, cmocka])
foreach name : ['kernels', 'saved_graph', 'vector_index']
    program = executable(
        'test_' + name, 'test_' + name + '.c',
        link_with: vector_corpus,
        dependencies: [state, math, threads, cmocka],
    )
    test(name, program, protocol: 'tap', env: tap, timeout: 120)
endforeach
