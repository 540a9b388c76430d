/*
 * All commands of redis-server 7.0.15, as its COMMAND INFO shows them. ACL rules may name any of
 * them, so that rules written for Redis work here, and ACL LIST takes them into account. If kvapp
 * implements a command, its row takes precedence, and a test compares the categories.
 */
#include "store/users/command_set.h"

const struct redis_commands redis_commands[] = {
    {"admin fast dangerous", "lastsave role"},
    {"admin slow dangerous",
     "acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|log acl|save acl|setuser acl|users "
     "bgrewriteaof bgsave cluster|addslots cluster|addslotsrange cluster|bumpepoch "
     "cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover "
     "cluster|flushslots cluster|forget cluster|meet cluster|replicas cluster|replicate "
     "cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|slaves "
     "config|get config|resetstat config|rewrite config|set debug failover latency|doctor "
     "latency|graph latency|histogram latency|history latency|latest latency|reset module|list "
     "module|load module|loadex module|unload monitor psync replconf replicaof save shutdown "
     "slaveof slowlog|get slowlog|len slowlog|reset sync"},
    {"admin slow dangerous connection",
     "client|kill client|list client|no-evict client|pause client|unblock client|unpause"},
    {"fast", "time"},
    {"fast connection", "asking auth echo hello ping quit readonly readwrite reset select"},
    {"fast transaction", "discard multi unwatch watch"},
    {"hyperloglog admin slow dangerous", "pfselftest"},
    {"keyspace read fast", "dbsize exists expiretime pexpiretime pttl touch ttl type"},
    {"keyspace read slow",
     "dump object|encoding object|freq object|idletime object|refcount randomkey scan"},
    {"keyspace read slow dangerous", "keys"},
    {"keyspace slow", "object|help"},
    {"keyspace write fast", "expire expireat move persist pexpire pexpireat renamenx unlink"},
    {"keyspace write fast dangerous", "swapdb"},
    {"keyspace write slow", "copy del rename"},
    {"keyspace write slow dangerous", "flushall flushdb migrate restore restore-asking"},
    {"pubsub fast", "publish spublish"},
    {"pubsub slow",
     "psubscribe pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels "
     "pubsub|shardnumsub punsubscribe ssubscribe subscribe sunsubscribe unsubscribe"},
    {"read bitmap fast", "bitfield_ro getbit"},
    {"read bitmap slow", "bitcount bitpos"},
    {"read fast", "lolwut"},
    {"read geo slow", "geodist geohash geopos georadius_ro georadiusbymember_ro geosearch"},
    {"read hash fast", "hexists hget hlen hmget hstrlen"},
    {"read hash slow", "hgetall hkeys hrandfield hscan hvals"},
    {"read hyperloglog slow", "pfcount"},
    {"read list fast", "llen"},
    {"read list slow", "lindex lpos lrange"},
    {"read set fast", "scard sismember smismember"},
    {"read set slow", "sdiff sinter sintercard smembers srandmember sscan sunion"},
    {"read set sortedset list slow dangerous", "sort_ro"},
    {"read slow", "memory|usage"},
    {"read sortedset fast", "zcard zcount zlexcount zmscore zrank zrevrank zscore"},
    {"read sortedset slow",
     "zdiff zinter zintercard zrandmember zrange zrangebylex zrangebyscore zrevrange "
     "zrevrangebylex zrevrangebyscore zscan zunion"},
    {"read stream fast", "xlen"},
    {"read stream slow", "xinfo|consumers xinfo|groups xinfo|stream xpending xrange xrevrange"},
    {"read stream slow blocking", "xread"},
    {"read string fast", "get mget strlen"},
    {"read string slow", "getrange lcs substr"},
    {"slow",
     "acl acl|cat acl|genpass acl|help acl|whoami client cluster cluster|countkeysinslot "
     "cluster|getkeysinslot cluster|help cluster|info cluster|keyslot cluster|links cluster|myid "
     "cluster|nodes cluster|shards cluster|slots config config|help function latency latency|help "
     "memory memory|doctor memory|help memory|malloc-stats memory|purge memory|stats module "
     "module|help object pubsub pubsub|help script slowlog slowlog|help xgroup xinfo"},
    {"slow connection",
     "client|caching client|getname client|getredir client|help client|id client|info client|reply "
     "client|setname client|tracking client|trackinginfo command command|count command|docs "
     "command|getkeys command|getkeysandflags command|help command|info command|list wait"},
    {"slow dangerous", "info"},
    {"slow scripting",
     "eval eval_ro evalsha evalsha_ro fcall fcall_ro function|dump function|help function|kill "
     "function|list function|stats script|debug script|exists script|flush script|help script|kill "
     "script|load"},
    {"slow transaction", "exec"},
    {"stream slow", "xgroup|help xinfo|help"},
    {"write bitmap slow", "bitfield bitop setbit"},
    {"write geo slow", "geoadd georadius georadiusbymember geosearchstore"},
    {"write hash fast", "hdel hincrby hincrbyfloat hmset hset hsetnx"},
    {"write hyperloglog admin slow dangerous", "pfdebug"},
    {"write hyperloglog fast", "pfadd"},
    {"write hyperloglog slow", "pfmerge"},
    {"write list fast", "lpop lpush lpushx rpop rpush rpushx"},
    {"write list slow", "linsert lmove lmpop lrem lset ltrim rpoplpush"},
    {"write list slow blocking", "blmove blmpop blpop brpop brpoplpush"},
    {"write set fast", "sadd smove spop srem"},
    {"write set slow", "sdiffstore sinterstore sunionstore"},
    {"write set sortedset list slow dangerous", "sort"},
    {"write slow scripting", "function|delete function|flush function|load function|restore"},
    {"write sortedset fast", "zadd zincrby zpopmax zpopmin zrem"},
    {"write sortedset fast blocking", "bzpopmax bzpopmin"},
    {"write sortedset slow",
     "zdiffstore zinterstore zmpop zrangestore zremrangebylex zremrangebyrank zremrangebyscore "
     "zunionstore"},
    {"write sortedset slow blocking", "bzmpop"},
    {"write stream fast", "xack xadd xautoclaim xclaim xdel xsetid"},
    {"write stream slow",
     "xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xtrim"},
    {"write stream slow blocking", "xreadgroup"},
    {"write string fast", "append decr decrby getdel getex getset incr incrby incrbyfloat setnx"},
    {"write string slow", "mset msetnx psetex set setex setrange"},
    {NULL, NULL},
};

/*
 * The commands and ACL categories of Redis 8.8 and its modules that are neither in kvapp nor in
 * Redis 7.0. A rule may name them, so that users can be copied from Redis and back. Such a rule is
 * stored, but allows and denies nothing.
 */

static const char *const names[] = {
    "@array @cms @cuckoo @tdigest @timeseries @topk",
    "cluster|migration cluster|slot-stats cluster|syncslots hotkeys hotkeys|get hotkeys|help "
    "hotkeys|reset hotkeys|start hotkeys|stop trimslots",
    "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget "
    "armset arnext arop arring arscan arseek arset",
    "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
    "cf.add cf.addnx cf.compact cf.count cf.debug cf.del cf.exists cf.info cf.insert cf.insertnx "
    "cf.loadchunk cf.mexists cf.reserve cf.scandump",
    "cms.incrby cms.info cms.initbydim cms.initbyprob cms.merge cms.query",
    "ft.add ft.del ft.dictadd ft.dictdel ft.dictdump ft.get ft.mget ft.safeadd ft.spellcheck "
    "ft.synadd",
    "tdigest.add tdigest.byrank tdigest.byrevrank tdigest.cdf tdigest.create tdigest.info "
    "tdigest.max tdigest.merge tdigest.min tdigest.quantile tdigest.rank tdigest.reset "
    "tdigest.revrank tdigest.trimmed_mean",
    "topk.add topk.count topk.incrby topk.info topk.list topk.query topk.reserve",
    "ts.add ts.alter ts.create ts.createrule ts.decrby ts.del ts.deleterule ts.get ts.incrby "
    "ts.info ts.madd ts.mget ts.mrange ts.mrevrange ts.queryindex ts.range ts.revrange",
};

bool access_is_foreign(struct slice name)
{
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (slice_is_one_of(name, names[i])) {
            return true;
        }
    }
    return false;
}
