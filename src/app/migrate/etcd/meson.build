app_sources += files('compare.c', 'etcd.c', 'follower.c', 'grpc.c', 'source.c')
