app_sources += files('compare.c', 'cut_over.c', 'etcd.c', 'follower.c', 'grpc_channel.c', 'source.c', 'users.c')
