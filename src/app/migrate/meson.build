app_sources += files(
    'applier.c', 'channel.c', 'copy.c', 'follow.c', 'hand_over.c', 'migrate.c', 'target.c', 'url.c',
)
app_sources += files(
    'redis/check.c', 'redis/cut_over.c', 'redis/feed.c', 'redis/fingerprint.c',
    'redis/links.c', 'redis/follower.c', 'redis/full_sync.c', 'redis/roll_back.c', 'redis/source.c',
    'redis/mirror.c', 'redis/scan.c', 'redis/stream.c', 'redis/users.c', 'redis/verify.c',
    'redis/cycle.c', 'redis/stand_in.c', 'redis/trial_login.c', 'redis/subscribers.c',
    'redis/fence.c', 'redis/functions.c', 'redis/settings.c', 'redis/memory_estimate.c',
    'redis/site.c', 'redis/silent_changes.c',
)
subdir('etcd')
