"""Arguments for the commands of field expiry, HyperLogLog, geo and SORT.

They are not spoiled, and they avoid replies whose order is open. The tests of pkg/exec compare the rest with Redis 7.4.
"""

from e2e.differential.collection_args import element, index, several, words

SKETCH = words("{t}hll0", "{t}hll1", "{t}hll2")
PLACES = words("{t}geo")
PLACE = words("oslo", "turin", "suva", "nowhere")
POINT = words("10 50", "-3.5 48", "179.5 -17")
RADIUS = words("900 km", "2000 mi", "0 m", "1 yd")
SHAPE = words("BYRADIUS 1500 km", "bybox 3000 2500 km")
RESULT = words("ASC", "desc WITHDIST", "COUNT 1 withcoord withhash")
# Redis uses its locale for ALPHA and stops at a zero byte, unless it stores the result.
SORTING = words("", "BY {t}none*", "by {t}none* DESC", "BY nosort GET # GET {t}none*")

FIELD_EXPIRY = ("hexpire", "hexpireat", "hexpiretime", "hpersist", "hpexpire", "hpexpireat", "hpexpiretime", "hpttl", "httl")

FIXED = {
    "geoadd": (PLACES, words("", "NX", "xx ch"), words("10.75 59.91 oslo", "7.68 45.07 turin", "178.44 -18.14 suva", "0 90 pole")),
    "geodist": (PLACES, PLACE, PLACE, words("", "km")),
    "geohash": (PLACES, several(PLACE)),
    "geopos": (PLACES, several(PLACE)),
    "georadius": (PLACES, POINT, RADIUS, words("ASC", "STORE {t}near")),
    "georadius_ro": (PLACES, POINT, RADIUS, RESULT),
    "georadiusbymember": (PLACES, PLACE, RADIUS, RESULT),
    "georadiusbymember_ro": (PLACES, PLACE, RADIUS, RESULT),
    "geosearch": (PLACES, words("FROMLONLAT"), POINT, SHAPE, RESULT),
    "geosearchstore": (words("{t}near"), PLACES, words("FROMMEMBER"), PLACE, SHAPE),
    "pfadd": (SKETCH, several(element)),
    "pfcount": (several(SKETCH),),
    "pfmerge": (several(SKETCH),),
    "sort": (words("{t}list0", "{t}list1"), SORTING, words("", "ALPHA STORE {t}sorted")),
    "sort_ro": (words("{t}list0", "{t}list1"), SORTING, words("LIMIT"), index, index),
}
# Redis 7.0 lacks these, so they must change nothing.
FIXED |= {row: (words("nothing FIELDS 1 a" if row.endswith(("time", "ttl", "persist")) else "nothing 1 FIELDS 1 a"),) for row in FIELD_EXPIRY}
# The same holds for these. newer_test.py compares them with Redis 8 and Valkey 9.
NEWEST = {"delex": "nothing IFEQ x", "delifeq": "nothing x", "digest": "nothing", "hgetdel": "nothing FIELDS 1 a",
          "hgetex": "nothing FIELDS 1 a", "hsetex": "nothing FXX FIELDS 1 a 1", "msetex": "1 nothing x XX"}
FIXED |= {row: (words(arguments),) for row, arguments in NEWEST.items()}
