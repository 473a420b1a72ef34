"""Arguments of bitmap commands; `g` is the generator."""

MAX_BITS = (16 << 20) * 8
MAX_READ_BITS = 1 << 32  # our reads reach as far as those of Redis with its default limit


def bit(g):
    return [g.pick(b"0", b"1", b"0", b"1", b"0", b"1", b"2", b"-1", b"x")]


def offset(g, limit=MAX_BITS):
    """Beyond the last bit, or far from it: Redis stores a field that ends behind the limit."""
    if g.one_in(40):
        return [g.pick(b"%d" % limit, b"-1", b"9223372036854775807", b"1000000")]
    return [b"%d" % g.random.randrange(g.pick(60, 60, 60, 2000))]


def read_offset(g):
    return offset(g, MAX_READ_BITS)


def unit(g):
    return [g.any_case(g.pick(b"bit", b"byte", b"bit", b"byte", b"bits"))]


def count_range(g):
    if g.one_in(4):
        return []
    return g.position() + g.position() + g.pick([], unit(g))


def position_range(g):
    return g.pick([], g.position(), count_range(g))


def operation(g):
    """BITOP's, with keys of one slot."""
    name = g.pick(b"and", b"or", b"xor", b"not", b"nand")
    sources = 1 if name == b"not" and not g.one_in(4) else g.pick(1, 2, 3, 8)
    return [g.any_case(name)] + [g.tagged_key()[0] for _ in range(1 + sources)]


def field(g, limit=MAX_BITS):
    if g.one_in(40):
        kind = g.pick(b"u64", b"i65", b"u0", b"x8", b"u", b"", b"I8")
    else:
        kind = g.pick(b"u%d", b"i%d") % g.random.randrange(1, 64)
    return [kind] + g.pick(offset(g, limit), offset(g, limit), [b"#%d" % g.random.randrange(20)])


def reads(g):
    steps = []
    for _ in range(g.random.randrange(4)):
        steps += [g.any_case(b"get")] + field(g, MAX_READ_BITS)
    return steps


def operand(g):
    """Not the lowest integers: Redis saturates them to the highest."""
    return [g.pick(b"9223372036854775807", b"-1", b"x", b"%d" % g.random.randrange(-1000, 1000), b"%d" % g.random.randrange(-1000, 1000))]


def steps(g):
    out = reads(g)
    for _ in range(g.random.randrange(5)):
        if g.one_in(3):
            out += [g.any_case(b"overflow"), g.any_case(g.pick(b"wrap", b"sat", b"fail", b"sat", b"fail", b"clip"))]
        out += [g.any_case(g.pick(b"set", b"incrby"))] + field(g) + operand(g)
    return out
