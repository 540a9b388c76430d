app_sources += files('channel.c', 'migrate.c', 'response.c', 'target.c', 'url.c')
subdir('etcd')
