<?php
// Laravel's cache, sessions and queue. test_cache.py says what it prints.
// Laravel gives sessions an expiry, so volatile-lru may evict them, in Redis too. Here their
// handler stores them without one.
foreach (['Cache', 'Container', 'Queue', 'Redis', 'Session'] as $part) {
    require_once "Illuminate/$part/autoload.php";
}

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Container\Container;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\RedisManager;
use Illuminate\Session\CacheBasedSessionHandler;
use Illuminate\Session\Store;

const PAGE_SIZE = 60000;

class LastingSessions extends CacheBasedSessionHandler
{
    #[\ReturnTypeWillChange]
    public function write($id, $data)
    {
        return $this->cache->forever($id, $data);
    }
}

class NumberedJob
{
    public function fire($job, $number)
    {
        echo "done $number\n";
        $job->delete();
    }
}

function open_session($handler, $id)
{
    $session = new Store('session', $handler, $id);
    $session->start();
    return $session;
}

function check_session($handler, $number, $id)
{
    echo open_session($handler, $id)->get('user') === $number ? 'session' : 'lost', " $number\n";
}

function input_has_ended()
{
    $streams = [STDIN];
    $none = null;
    return stream_select($streams, $none, $none, 0, 500000) > 0;
}

function serve($redis, $queue)
{
    $cache = new Repository(new RedisStore($redis, 'cache', 'cache'));
    $handler = new LastingSessions(new Repository(new RedisStore($redis, 'session')), 0);
    $ids = [];
    while (!input_has_ended()) {
        $number = count($ids);
        foreach ([0, 1] as $part) {
            $cache->put("page:$number:$part", random_bytes(PAGE_SIZE), 7200) or exit("refused\n");
        }
        $session = open_session($handler, null);
        $session->put('user', $number);
        $session->save();
        $ids[] = $session->getId();
        $queue->push(NumberedJob::class, $number);
        echo "added $number\n";
        $earlier = random_int(0, $number);
        echo $cache->get("page:$earlier:0") === null ? "miss\n" : "hit\n";
        check_session($handler, $earlier, $ids[$earlier]);
    }
    foreach ($ids as $number => $id) {
        check_session($handler, $number, $id);
    }
    echo "checked\n";
}

$server = ['host' => getenv('REDIS_HOST'), 'port' => (int)getenv('REDIS_PORT')];
$container = new Container();
$redis = new RedisManager($container, 'phpredis', [
    'default' => $server + ['database' => 2],
    'cache' => $server + ['database' => 3],
]);
$queue = new RedisQueue($redis, 'default', null, 60, 2);
$queue->setContainer($container);
$queue->setConnectionName('redis');
if ($argc == 1) {
    serve($redis, $queue);
    exit;
}
while (true) {
    $queue->pop()?->fire();
}
