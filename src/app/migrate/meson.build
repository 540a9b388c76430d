app_sources += files('channel.c', 'migrate.c', 'target.c', 'url.c')
app_sources += files(
    'redis/applier.c', 'redis/check.c', 'redis/cut_over.c', 'redis/feed.c', 'redis/fingerprint.c',
    'redis/follow.c', 'redis/follower.c', 'redis/full_sync.c', 'redis/roll_back.c', 'redis/source.c',
    'redis/mirror.c', 'redis/scan.c', 'redis/stream.c', 'redis/users.c', 'redis/verify.c',
    'redis/cycle.c', 'redis/stand_in.c', 'redis/trial_login.c', 'redis/copy_guard.c',
    'redis/fence.c', 'redis/functions.c', 'redis/settings.c',
)
subdir('etcd')
