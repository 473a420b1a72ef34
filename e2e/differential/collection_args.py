"""Arguments for the commands of hashes, lists, sets and sorted sets.

Collections stay small here, and scores are multiples of 0.5, which Redis 7.0 prints as later versions do. The tests of pkg/exec
compare large collections and all scores with Redis 7.4.
"""


def words(*choices):
    """Picks one of the texts, and returns its words."""
    return lambda g: g.pick(*choices).encode().split()


def key_of(kind):
    """Usually a key of the type. Sometimes one that the commands of all types share."""
    return lambda g: g.tagged_key() if g.one_in(8) else [b"{t}%s%d" % (kind, g.random.randrange(2))]


def several(*makers):
    return lambda g: [word for _ in range(g.pick(1, 2, 3, 6)) for maker in makers for word in maker(g)]


def counted(maker):
    def make(g):
        keys = several(maker)(g)
        return [b"%d" % len(keys), *keys]

    return make


def element(g):
    return [g.pick(b"a", b"b", b"c", b"d", b"1", b"2", b"-7", b"", b"\x00\r\n")]


def index(g):
    return [b"%d" % g.random.randrange(-6, 7)]


def score(g):
    return [b"%g" % (g.random.randrange(-6, 7) / 2)]


HASH, LIST, SET, ZSET = (key_of(kind) for kind in (b"hash", b"list", b"set", b"zset"))
# The order of a range by member is defined only if all scores are equal, so no other command changes this key.
LEX = words("{t}lex")
END = words("LEFT", "right")
EXTREME = words("MIN", "max")
COUNT = words("", "", "0", "1", "3", "-1")
COUNT_OPTION = words("", "COUNT 2", "count 100", "COUNT 0")
TIMEOUT = words("0.002", "0.002", "0.002", "-1", "x")  # never 0, which would block for ever
SCORE_BOUND = words("-inf", "+inf", "0", "(0", "1.5", "(-2", "x")
LEX_BOUND = words("-", "+", "[a", "(a", "[c", "(2", "a")
LIMIT = words("", "", "LIMIT 0 2", "limit 1 -1")
CARDINALITY_LIMIT = words("", "LIMIT 1", "limit 0", "LIMIT -1")
WITH_SCORES = words("", "WITHSCORES")
AGGREGATE = words("", "AGGREGATE MIN", "aggregate max", "AGGREGATE x")
SCAN = words("0", "0 MATCH [a-c]", "0 COUNT 100", "0 COUNT 0", "x")


def zadd_args(g):
    if g.one_in(4):
        return LEX(g) + several(words("0"), element)(g)
    return ZSET(g) + g.some((b"nx", b"xx", b"gt", b"lt", b"ch", b"incr"), 1) + several(score, element)(g)


# The makers of each row's arguments. Any argument may be spoiled.
FREE = {
    "hdel": (HASH, several(element)),
    "hexists": (HASH, element),
    "hget": (HASH, element),
    "hgetall": (HASH,),
    "hincrby": (HASH, element, lambda g: g.integer()),
    "hincrbyfloat": (HASH, element, score),
    "hkeys": (HASH,),
    "hlen": (HASH,),
    "hmget": (HASH, several(element)),
    "hmset": (HASH, several(element, element)),
    "hrandfield": (HASH, words("", "2", "-3", "0", "100 WITHVALUES")),
    "hset": (HASH, several(element, element)),
    "hsetnx": (HASH, element, element),
    "hstrlen": (HASH, element),
    "hvals": (HASH,),
    "lindex": (LIST, index),
    "linsert": (LIST, words("BEFORE", "after"), element, element),
    "llen": (LIST,),
    "lmove": (LIST, LIST, END, END),
    "lmpop": (counted(LIST), END, COUNT_OPTION),
    "lpop": (LIST, COUNT),
    "lpos": (LIST, element, words("", "RANK -1", "rank 2", "COUNT 0", "COUNT 2 MAXLEN 3")),
    "lpush": (LIST, several(element)),
    "lpushx": (LIST, several(element)),
    "lrange": (LIST, index, index),
    "lrem": (LIST, index, element),
    "lset": (LIST, index, element),
    "ltrim": (LIST, index, index),
    "rpop": (LIST, COUNT),
    "rpoplpush": (LIST, LIST),
    "rpush": (LIST, several(element)),
    "rpushx": (LIST, several(element)),
    "sadd": (SET, several(element)),
    "scard": (SET,),
    "sdiff": (several(SET),),
    "sdiffstore": (SET, several(SET)),
    "sinter": (several(SET),),
    "sintercard": (counted(SET), CARDINALITY_LIMIT),
    "sismember": (SET, element),
    "smembers": (SET,),
    "smismember": (SET, several(element)),
    "smove": (SET, SET, element),
    "srandmember": (SET, COUNT),
    "srem": (SET, several(element)),
    "sunion": (several(SET),),
    "sunionstore": (SET, several(SET)),
    "zcard": (ZSET,),
    "zcount": (ZSET, SCORE_BOUND, SCORE_BOUND),
    "zdiff": (counted(ZSET), WITH_SCORES),
    "zdiffstore": (ZSET, counted(ZSET)),
    "zinter": (counted(ZSET), AGGREGATE, WITH_SCORES),
    "zintercard": (counted(ZSET), CARDINALITY_LIMIT),
    "zinterstore": (ZSET, counted(ZSET), words("AGGREGATE MIN", "AGGREGATE MAX")),
    "zmpop": (counted(ZSET), EXTREME, COUNT_OPTION),
    "zmscore": (ZSET, several(element)),
    "zpopmax": (ZSET, COUNT),
    "zpopmin": (ZSET, COUNT),
    "zrandmember": (ZSET, words("", "2", "-3", "0", "100 WITHSCORES")),
    "zrange": (ZSET, index, index, words("", "REV", "BYSCORE", "byscore rev"), LIMIT, WITH_SCORES),
    "zrangebyscore": (ZSET, SCORE_BOUND, SCORE_BOUND, WITH_SCORES, LIMIT),
    "zrangestore": (ZSET, ZSET, index, index, words("", "REV", "BYSCORE")),
    "zrem": (ZSET, several(element)),
    "zremrangebyrank": (ZSET, index, index),
    "zremrangebyscore": (ZSET, SCORE_BOUND, SCORE_BOUND),
    "zrevrange": (ZSET, index, index, WITH_SCORES),
    "zrevrangebyscore": (ZSET, SCORE_BOUND, SCORE_BOUND, WITH_SCORES, LIMIT),
    "zscore": (ZSET, element),
    "zunion": (counted(ZSET), AGGREGATE, WITH_SCORES),
    "zunionstore": (ZSET, counted(ZSET), words("AGGREGATE MIN", "AGGREGATE MAX")),
}

# These have a number of keys. COMMAND GETKEYS gets them unspoiled: Redis reads that number more loosely there than the command does.
COUNTED = ("lmpop", "sintercard", "zdiff", "zdiffstore", "zinter", "zintercard", "zinterstore", "zmpop", "zunion", "zunionstore")

# A spoiled argument could block for ever, or lead to a reply that is unspecified or has changed since Redis 7.0.
FIXED = {
    "blmove": (LIST, LIST, END, END, TIMEOUT),
    "blmpop": (TIMEOUT, counted(LIST), END, COUNT_OPTION),
    "blpop": (several(LIST), TIMEOUT),
    "brpop": (several(LIST), TIMEOUT),
    "brpoplpush": (LIST, LIST, TIMEOUT),
    "bzmpop": (TIMEOUT, counted(ZSET), EXTREME, COUNT_OPTION),
    "bzpopmax": (several(ZSET), TIMEOUT),
    "bzpopmin": (several(ZSET), TIMEOUT),
    "hscan": (HASH, SCAN),
    "sinterstore": (SET, several(SET)),  # Redis 7.0 has other key flags for it
    "spop": (SET, words("0", "1000", "-1", "x")),  # no member or all: the servers would choose different ones
    "sscan": (SET, SCAN),
    "zadd": (zadd_args,),
    "zincrby": (ZSET, score, element),
    "zlexcount": (LEX, LEX_BOUND, LEX_BOUND),
    "zrangebylex": (LEX, LEX_BOUND, LEX_BOUND, LIMIT),
    "zrank": (ZSET, element),  # Redis 7.2 added an argument
    "zremrangebylex": (LEX, LEX_BOUND, LEX_BOUND),
    "zrevrangebylex": (LEX, LEX_BOUND, LEX_BOUND, LIMIT),
    "zrevrank": (ZSET, element),
    "zscan": (ZSET, SCAN),
}
