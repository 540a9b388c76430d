<?php
// A Laravel queue that fills the memory, and its worker; see test_backlogs.py.
foreach (['Container', 'Queue', 'Redis'] as $part) {
    require_once "Illuminate/$part/autoload.php";
}

class PaddedJob
{
    public function fire($job, $data)
    {
        echo "done $data[0]\n";
        $job->delete();
    }
}

$url = parse_url(getenv('REDIS_URL'));
$container = new Illuminate\Container\Container();
$redis = new Illuminate\Redis\RedisManager($container, 'phpredis', [
    'default' => ['host' => $url['host'], 'port' => $url['port']],
]);
$queue = new Illuminate\Queue\RedisQueue($redis, 'default', null, 60, 2);
$queue->setContainer($container);
$queue->setConnectionName('redis');
while ($argv[1] == 'work') {
    $queue->pop()?->fire();
}
try {
    // Every tenth job is delayed. The worker moves all of these in one script.
    for ($number = 0;; $number++) {
        $data = [$number, str_repeat('p', (int)$argv[2])];
        if ($number % 10 == 0) {
            $queue->later(1, PaddedJob::class, $data);
        } else {
            $queue->push(PaddedJob::class, $data);
        }
        echo "added $number\n";
    }
} catch (RedisException $error) {
    str_contains($error->getMessage(), 'OOM') or throw $error;
}
