foreach file : [
    'state/test_kv_shard_search.c', 'state/test_postings.c', 'state/test_query.c',
    'state/test_words.c',
]
    program = executable(fs.stem(file), file, dependencies: [state, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach
subdir('state/vector')

# The FT.* commands on whole servers.
foreach file : [
    'test_aggregate.py', 'test_cursors.py', 'test_definitions.py', 'test_graph_files.py',
    'test_hybrid.py', 'test_indexer.py', 'test_interleaving.py', 'test_manual.py', 'test_model.py',
    'test_monitoring.py', 'test_numbers.py', 'test_permissions.py', 'test_queries.py',
    'test_readiness.py', 'test_routing.py', 'test_synonym_lists.py', 'test_texts.py',
]
    test('search-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
test('types-suggestions', python, args: [files('test_suggestions.py'), binaries], kwargs: cases)

# The same across shards.
foreach file : [
    'fan_out/test_search.py', 'fan_out/test_search_pages.py', 'fan_out/test_search_results.py',
]
    test('shards-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach
