"""Commands that cause keyspace notifications, and a way to collect these."""

import resp
from tap import wait_until

COMMANDS = """
SET s v|SET s v EX 100|SETNX s w|SETEX s 100 v|GETSET s x|APPEND s y|SETRANGE s 1 zz|INCR n
DECRBY n 3|INCRBYFLOAT n 1.5|MSET a 1 b 2|GETEX a EX 100|GETEX a PERSIST|GETDEL a|DEL b
EXPIRE s 100|PERSIST s|EXPIRE s -1|SET s v|RENAME s t|COPY t u|MOVE u 1|HSET h a 1 b 2
HSETNX h c 3|HINCRBY h a 2|HINCRBYFLOAT h a 0.5|HDEL h a b c|RPUSH l a b c d|LPUSH l z|RPUSHX l e
LSET l 0 y|LINSERT l BEFORE a q|LREM l 1 q|LTRIM l 0 4|LPOP l|RPOP l|RPOPLPUSH l m
LMOVE l m LEFT RIGHT|LMPOP 1 m LEFT COUNT 5|BLPOP l 1|SADD x a b c|SREM x a|SMOVE x y b|SPOP y
SADD x d|SINTERSTORE i x x|SUNIONSTORE i x|SDIFFSTORE i x x|ZADD z 1 a 2 b 3 c 4 d|ZADD z INCR 2 a
ZINCRBY z 1 a|ZREM z a|ZPOPMIN z|ZPOPMAX z|ZADD z 5 e 6 f|ZREMRANGEBYSCORE z 5 5
ZREMRANGEBYRANK z 0 0|ZREMRANGEBYLEX z - +|ZADD z 1 a|ZUNIONSTORE w 1 z|ZRANGESTORE v z 0 -1
SORT x ALPHA STORE k|SORT x ALPHA STORE k|ZUNIONSTORE w 1 z|ZRANGESTORE v z 0 -1|SINTERSTORE s x
SDIFFSTORE i x none|ZINTERSTORE w 1 z|ZDIFFSTORE w 1 z|GEOADD g 1 1 a|GEORADIUS g 1 1 1 km STORE w
GEOSEARCHSTORE w g FROMMEMBER a BYRADIUS 1 km|SDIFFSTORE i x x|SET one v|SET two v|BITOP NOT two one
COPY one two REPLACE|RENAME one two
XADD e 1-1 f v|XADD e MAXLEN 1 2-1 f v|XTRIM e MAXLEN 0|XDEL e 1-1
SETBIT bits 9 1|SETBIT bits 9 1|SETBIT bits 9 0|SETBIT bits 20 0
BITFIELD bits SET u8 0 200 INCRBY u8 0 1|BITFIELD bits SET u8 0 201|BITOP NOT c bits
BITOP AND c none none|PFADD p a b|PFADD p a|PFMERGE q p
EVAL return(redis.call('RESTORE','r',0,redis.call('DUMP','t'))) 0
EVAL return(redis.call('RESTORE','r',1,redis.call('DUMP','t'),'ABSTTL','REPLACE')) 0
SET s v|SET s v PXAT 1|EXISTS s|SET s v EXAT 1|EXISTS s|SET s v|GETEX s PXAT 1|SET s v|PEXPIREAT s 1
""".replace("\n", "|").strip("|").split("|")


class Listener:
    def __init__(self, address):
        self.connection = resp.Connection(address)
        self.connection.ask("PSUBSCRIBE", "__key*@*__:*")
        self.heard = []

    def hear(self):
        """Takes all messages up to the one about the last key."""
        while not self.heard or self.heard[-1] != (b"__keyevent@0__:set", b"last"):
            _, _, channel, message = self.connection.receive()
            self.heard.append((channel, message))
        self.connection.close()
        return self.heard


def events(addresses, commands, classes="AKEn"):
    """What subscribers at each address hear while a client of the first one sends the commands."""
    with resp.Connection(addresses[0]) as connection:
        connection.ask("CONFIG", "SET", "notify-keyspace-events", classes)
        for address in addresses:
            wait_until(lambda at=address: resp.ask(at, "CONFIG", "GET", "notify-keyspace-*")[1],
                       10, "every server notifies")
        listeners = [Listener(address) for address in addresses]
        for command in commands + ["SET last v"]:
            connection.ask(*command.split())
    return [listener.hear() for listener in listeners]
