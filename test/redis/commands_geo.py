"""Random requests for points on the earth; see random_requests.py."""

import resp
from vocabulary import DISTANCES_KEY, POINT_KEYS

KEYS = POINT_KEYS[:1] * 3 + POINT_KEYS[1:] + [b"sorted:2"]
SHARE = 1.0
SCAN = None
READ = [b"ZRANGE", b"0", b"-1", b"WITHSCORES"]  # everything in a key, which is the second word
COMMANDS = [word.encode() for word in (
    "geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro "
    "geosearch geosearchstore").split()]
UNITS = [b"m", b"km", b"km", b"km", b"ft", b"mi"]
PLACES = [b"Palermo", b"Catania", b"edge", b"x", b"1"]


class Maker:
    """Makes the words of requests for points."""

    def __init__(self, make):
        self.make, self.random, self.choice = make, make.random, make.random.choice

    def key(self):
        return self.make.key(KEYS)

    def member(self):
        how = self.random.random()
        if how < 0.45:
            return b"p%d" % self.random.randrange(60)
        return self.choice(PLACES) if how < 0.95 else self.make.element()

    def coordinate(self, end, center):
        how = self.random.random()
        if how < 0.002:
            return self.choice([self.make.number(), b"%d" % (end + 1)])
        if how < 0.03:
            return self.choice([b"%.8f" % end, b"-%.8f" % end, b"0", b"1e-9"])
        if how < 0.75:  # Most points are near each other.
            return b"%.*f" % (self.random.randrange(6, 12), center + self.random.gauss(0, 2))
        return b"%.6f" % self.random.uniform(-end, end)

    def point(self):
        """Returns longitude and latitude. No two points are equal."""
        longitude = self.coordinate(180, 13)
        return [longitude, b"%.9f" % (38 + self.random.gauss(0, 2)) if len(longitude) < 9 else
                self.coordinate(85.05112878, 38)]

    def points(self, count):
        return [word for _ in range(count) for word in self.point() + [self.member()]]

    def unit(self):
        return self.choice(UNITS) if self.random.random() < 0.97 else self.choice([b"M", b"x", b""])

    def length(self):
        """Returns a length and its unit: mostly some 100 km."""
        if self.random.random() < 0.04:
            return [self.choice([self.make.number(), b"0", b"-1"]), self.unit()]
        unit, kilometres = self.unit(), 10 ** self.random.uniform(0.5, 4.4)
        metres = {b"m": 1, b"ft": 0.3048, b"mi": 1609.34}.get(unit, 1000)
        return [b"%.*f" % (self.random.randrange(4), kilometres * 1000 / metres), unit]

    def result(self):
        """Returns options that the older searches and the newer ones have."""
        return self.make.options([
            lambda: [b"WITHDIST"], lambda: [b"WITHCOORD"], lambda: [b"WITHHASH"], lambda: [b"ASC"],
            lambda: [b"DESC"], lambda: [b"COUNT", self.make.count()], lambda: [b"COUNT", b"3"],
            lambda: [b"COUNT", b"2", b"ANY"], lambda: [b"ANY"]], 0.55)

    def destination(self):
        if self.random.random() < 0.4:
            return [b"STOREDIST", DISTANCES_KEY]
        return [b"STORE", self.key()]

    def area(self):
        """Returns the options of GEOSEARCH that say where to search, and seldom too many."""
        center = [b"FROMMEMBER", self.member()] if self.random.random() < 0.5 else \
            [b"FROMLONLAT"] + self.point()
        size = [b"BYRADIUS"] + self.length() if self.random.random() < 0.5 else \
            [b"BYBOX", self.length()[0]] + self.length()
        parts = [center, size]
        if self.random.random() < 0.05:
            parts.append(self.choice([center, size, [b"BYRADIUS", b"1", b"km"],
                                      [b"FROMMEMBER", b"x"]]))
        self.random.shuffle(parts)
        return [word for part in parts for word in part]


def requests(make):
    """
    Returns pairs: a function that makes a request, and its weight. The first two add elements.
    """
    the = Maker(make)
    choice, key, member, several = make.random.choice, the.key, the.member, make.several

    def by_point(name, more):
        return [name, key()] + the.point() + the.length() + the.result() + more

    def by_member(name, more):
        return [name, key(), member()] + the.length() + the.result() + more

    return [
        (lambda: [b"GEOADD", key()] + the.points(choice([1, 3, 10])), 12),
        (lambda: [b"GEOADD", key()] + the.points(choice([40, 150])), 3),
        (lambda: [b"GEOADD", key()] + make.options([lambda: [b"NX"], lambda: [b"XX"],
                                                    lambda: [b"CH"]]) + the.points(2), 4),
        (lambda: [b"GEOPOS", key()] + several(member), 5),
        (lambda: [b"GEOPOS", choice([b"sorted:1", b"sorted:2"])] + several(make.element), 2),
        (lambda: [b"GEOHASH", key()] + several(member), 4),
        (lambda: [b"GEODIST", key(), member(), member()] + choice([[], [the.unit()]]), 7),
        (lambda: by_point(choice([b"GEORADIUS", b"GEORADIUS_RO"]), []), 6),
        (lambda: by_member(choice([b"GEORADIUSBYMEMBER", b"GEORADIUSBYMEMBER_RO"]), []), 6),
        (lambda: choice([by_point, by_member])(
            choice([b"GEORADIUS", b"GEORADIUSBYMEMBER"]), the.destination()), 3),
        (lambda: [b"GEOSEARCH", key()] + the.area() + the.result(), 14),
        (lambda: [b"GEOSEARCHSTORE", key(), key()] + the.area() + the.result(), 4),
        (lambda: [b"GEOSEARCHSTORE", DISTANCES_KEY, key()] + the.area() + the.result() +
         [b"STOREDIST"], 3),
        (lambda: [b"ZRANGE", DISTANCES_KEY, b"0", b"-1"] + choice([[], [b"WITHSCORES"]]), 3),
        (lambda: [b"ZREM", key()] + several(member), 3),
    ]


def is_near(one, other):
    """Whether two parsed replies are equal, but for the last digit of distances."""
    if isinstance(one, list) and isinstance(other, list):
        return len(one) == len(other) and all(map(is_near, one, other))
    try:
        return one == other or abs(float(one) - float(other)) <= 1e-9 * abs(float(one)) + 1e-4
    except (TypeError, ValueError):
        return False


def same_distances(_words, found, wanted):
    """
    Compares results with distances: C libraries round sines differently, so Redis's may have
    another last digit. Members with equal distances have no order, unless all are returned as they
    are found.
    """
    ours, theirs = resp.parse(found)[0], resp.parse(wanted)[0]
    return is_near(ours, theirs)


def storing(words):
    """Returns the places of the destinations of a search, in lower case, and of its source."""
    if words[0] == b"geosearchstore":
        return [1], 2
    return [at for at in range(2, len(words)) if words[at - 1] in (b"store", b"storedist")
            and words[0] in (b"georadius", b"georadiusbymember")], 1


def tame(words):
    """Changes searches after which the databases could stay different."""
    lower = [word.lower() for word in words]
    destinations, source = storing(lower)
    if max(destinations + [source]) >= len(words):
        return words
    has_ties = words[source] not in POINT_KEYS
    for at in destinations:
        if b"storedist" in lower:
            words[at] = DISTANCES_KEY
        elif has_ties and words[at] in POINT_KEYS or words[at] == DISTANCES_KEY:
            words[at] = b"sorted:2"
    return [word for word in words if word.lower() != b"count"] if has_ties else words


def waiting(_make):
    """Returns pairs: a command that waits for elements, and a function that makes a request."""
    return []


def scripts(_make):
    """Returns pairs: a command, and a function that makes the words of an EVAL which uses it."""
    return []
