app_sources += files('compare.c', 'etcd.c', 'follower.c', 'grpc_channel.c', 'source.c')
