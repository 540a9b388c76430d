foreach file : ['test_message_queue.c']
    program = executable(fs.stem(file), file, dependencies: [server, cmocka])
    test(fs.stem(file).substring(5), program, kwargs: unit)
endforeach
foreach name, file : {'redis-slowlog': 'test_slowlog.c', 'redis-tracked-keys': 'test_tracked_keys.c'}
    test(name, executable(fs.stem(file), file, dependencies: [server, cmocka]), kwargs: unit)
endforeach

# Whole servers, compared with redis-server and used by real clients.
hiredis = dependency('hiredis', required: false)
if hiredis.found()
    executable('hiredis_client', 'clients/hiredis_client.c', dependencies: hiredis)
endif
foreach file : [
    'test_admin.py', 'test_connections.py', 'test_databases.py', 'test_differential.py',
    'test_events.py', 'test_pubsub.py', 'test_redis.py', 'test_restarts.py', 'test_round_trips.py',
    'test_server.py', 'test_tracking.py', 'test_users.py', 'test_versions.py', 'test_waits.py',
    'clients/test_budgets.py', 'clients/test_cache.py', 'clients/test_ceiling.py',
    'clients/test_change_stream.py', 'clients/test_clients.py', 'clients/test_containers.py',
    'clients/test_draining.py', 'clients/test_fragmentation.py', 'clients/test_full_cache.py',
    'clients/test_key_sizes.py', 'clients/test_large_differential.py',
    'clients/test_large_elements.py', 'clients/test_large_messages.py',
    'clients/test_large_replies.py', 'clients/test_large_requests.py',
    'clients/test_large_strings.py', 'clients/test_long_pipelines.py', 'clients/test_newer.py',
    'clients/test_pipelines.py', 'clients/test_reclaim.py', 'clients/test_reply_delivery.py',
    'clients/test_reply_memory.py', 'clients/test_request_jobs.py', 'clients/test_scaling.py',
    'clients/test_sentinel.py', 'clients/test_temporary_memory.py', 'clients/test_work.py',
    'contexts/test_contexts.py',
]
    test('redis-' + fs.stem(file).substring(5), python, args: [files(file), binaries], kwargs: cases)
endforeach

subdir('state')
