"""Forms of the commands that proxies answer. pkg/testing/commands/forms.txt has their grammar and placeholders.

drawing.py replaces $row with a name from the command table, and appends a command to COMMAND GETKEYS.
"""

FORMS: list[str] = []
WEIGHTS: dict[str, int] = {}  # of rows


def add(names: str, *arguments: str, weight: int = 1) -> None:
    """Gives each of the names, which commas separate, a form with each of the arguments."""
    for name in names.split(", "):
        FORMS.extend(f"{name} {words}".strip() for words in arguments or [""])
        WEIGHTS[name.lstrip("!").replace(" ", "|")] = weight


NAME = r"name||with\x20space|a\nb|\x7f|!~|<100*n>|\x80"
PROTOCOL = "2|3|3|1|4|x||99999999999999999999"
SETTING = "maxclients|databases|save|appendfsync|maxmemory|maxmemory-policy|timeout|proto-max-bulk-len|MAXCLIENTS|max*|bogus||" \
          "data[b]ases|*-max-bulk-le?"
CHANGES = ("maxclients 10000", "bogus 1", "databases 3", "maxmemory-policy noeviction", "MaxClients x", "maxclients 0", "maxclients -1",
           "maxclients", 'maxclients ""')
ODD_ROW = r"?BOGUS||client\x7c|\x7cget|client\x7cbogus|get\x7cx"

add("!client, !command, !config, !latency, !memory, !module, !object, !pubsub, !script, !shardgroup, !slowlog",
    "", "bogus", "bogus a b", '""', r"\r\n", "<50*bogus> <200*x> y")
add("client help, command help, config help, latency help, memory help, module help, object help, !pubsub help, shardgroup help, "
    "slowlog help")
add("client getredir, client id, client info, client trackinginfo, client unpause, command count, config resetstat, lastsave, latency latest, "
    "latency reset, module list, !pubsub numpat, reset, role, shardgroup query, slowlog len, slowlog reset, time, !discard, !exec, !unwatch")
add("client getname, !multi", weight=2)

add("auth", "secret", '""', "default x", "nobody x", "a b c", r"\x00 \xff")
# Redis 7.0 applies the options before a bad one, and we apply none, as 7.2 does. acl_test.py covers that.
add("!hello", "", *(f"{PROTOCOL} ?AUTH,default,any {option}" for option in
                    (*[""] * 6, "AUTH default any", "AUTH nobody x", f"SETNAME {NAME}", "auth", "setname", "bogus 1")), weight=2)
add("echo", "$value")
add("ping, !quit", "?$value")
add("select", "$db")
add("!watch, !pubsub numsub, !pubsub shardnumsub", "$keys")
add("!pubsub channels, !pubsub shardchannels", "$pattern")
add("!subscribe, !psubscribe, !ssubscribe, !unsubscribe, !punsubscribe, !sunsubscribe", "channel")
# Never timeout 0 with a replica to wait for: Redis would wait for ever.
add("!wait", "0 0", "0 10", "x 10", "0 x", "0 -1", "-1 10", "-1 0", '0 ""', "0 9223372036854775808", "0", "0 0 0")

add("client caching", "YES|NO|maybe")
add("!client kill", "nobody:1", "ID 999999999", "ID 0", "ID x", "TYPE master", "TYPE x", "USER x", "ADDR nobody:1 SKIPME no", "SKIPME maybe",
    "LADDR nobody:1", "ID 1 ID", "x y")
add("client list", "", "", *["TYPE normal|master|replica|slave|pubsub|bogus"] * 6, "type", "id", "ID 999999999 ?999999998", "ID x|0|-1",
    "ID x|0|-1", "bogus ?normal", "type normal id 1")
add("client no-evict, client no-touch", "ON|OFF|ON|OFF|MAYBE|")
add("!client pause", "0", "0 WRITE", "0 ALL", "0 x", "-1", "x", "0 ALL x")
add("!client reply", "ON|ON|MAYBE")  # OFF and SKIP: connection_test.py
add("client setinfo", f"lib-name|LIB-NAME|lib-ver|LIB-VER|LIB {NAME}")
add("client setname", NAME, weight=2)
# Invalidations come between the replies, so nothing here turns tracking on: connection_cases.py does.
add("!client tracking", "OFF", "OFF noloop", "maybe", "on x", "on prefix a", "on bcast optin", "on optin optout", "on redirect x",
    "on redirect 999999999", "on redirect", "on bcast prefix a prefix ab")
add("client unblock", "999999999", "999999999 ERROR|TIMEOUT|x", "x")

add("command docs", *(f"{'$row ' * count}{ODD_ROW}" for count in (1, 1, 2, 5)))
add("command info", *(f"{'$row ' * count}{ODD_ROW}" for count in (1, 1, 2, 5)), weight=2)
add("!command getkeys, !command getkeysandflags", weight=5)
add("command list", "", "FILTERBY MODULE x", "FILTERBY ACLCAT string|bogus", "FILTERBY PATTERN *get*|GET", "filterby x y", "filterby pattern",
    "bogus")
add("!config get", f"1..3*{SETTING}", weight=2)
add("!config set", *CHANGES * 18, *(f"{first} {second}" for first in CHANGES for second in CHANGES), weight=2)
add("info", "0..3*SERVER|CLIENTS|MEMORY|STATS|REPLICATION|CPU|BOGUS|ALL|DEFAULT|EVERYTHING|CLUSTER|PERSISTENCE|KEYSPACE|COMMANDSTATS|"
    "ERRORSTATS")
add("!latency histogram", "nosuch")
add("latency history", "command|nosuch")
add("!monitor", "x")  # a monitor's lines would come between the replies
add("!slowlog get", "0", "-2", "x", "1 2")
add("!shardgroup join", "x 127.0.0.1:1")
add("!shardgroup leave", "x")
add("!shardgroup move", "x 0")
