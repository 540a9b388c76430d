"""
A model of the JSON commands on Python's own values, with random documents, paths and requests.
The functions in READS and WRITES return a request and its reply in RESP2, and update the model.
"""

import copy
import dataclasses
import json
import math
import operator
import random
import re
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

CONTAINER_SIZE = 32 * 1024  # above which a document stores a container's children separately
NAMES = ("a", "b", "c", "id", "\u00e9", "two words", 'q"\n', "")
SCALARS = (None, True, False, 0, 1, 2, -7, 40000, 2**62, 1.0, 2.5, -0.25,
           "", "a", "ab", "b12", "\u20ac\t\\", "\U0001f600")
TYPES = {type(None): "null", bool: "boolean", int: "integer", float: "number", str: "string",
         list: "array", dict: "object"}
MATCHES_MAX = 1000
LONG_LENGTH = 9000  # of an array of numbers that exceeds CONTAINER_SIZE
OK = b"OK"

Step = tuple[tuple[Any, ...], Any]


class Text(bytes):
    """A reply with JSON text, in which a double may have another notation."""


class Refused(Exception):
    """The reply is an error, and nothing changes."""


def text_of(value: Any) -> Text:
    return Text(json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode())


def type_of(value: Any) -> str:
    return TYPES[type(value)]


def is_number(value: Any) -> bool:
    return type_of(value) in ("integer", "number")


def keys_of(value: Any) -> list[Any]:
    return list(value if isinstance(value, dict) else
                range(len(value)) if isinstance(value, list) else ())


def are_equal(one: Any, other: Any) -> bool:
    """Unlike in Python, true is not 1."""
    if isinstance(one, (list, dict)):
        return one == other and all(are_equal(one[key], other[key]) for key in keys_of(one))
    return one == other and isinstance(one, bool) == isinstance(other, bool)


# ---- values ----

def random_number() -> int | float:
    """Returns a count, a measurement or a component of an embedding."""
    return random.choice((random.randrange(100), random.randint(-999, 999) / 10,
                          random.randint(-2**33, 2**33) >> random.randrange(32),
                          float(f"{random.gauss(0, 0.05):.{random.randint(6, 17)}g}")))


def random_value(size: int, string_size: int = 4000) -> Any:
    """Returns a value of about `size` bytes, whose strings have at most `string_size`."""
    if size < 12:
        return random.choice(SCALARS) if random.random() < 0.8 else random_number()
    if size <= string_size and random.random() < 0.8:
        return random.choice("ab") * size
    count = min(random.choice((2, 3, 6, 30)), size // 6)
    shares = [random.random() ** 3 + 0.001 for _ in range(count)]
    unit = (size - 6) / sum(shares)
    children = [random_value(int(unit * share), string_size) for share in shares]
    if random.random() < 0.5:
        return children
    names = random.sample(NAMES, len(NAMES)) + [f"m{number}" for number in range(count)]
    return dict(zip(names, children))


def random_document(has_numbers: bool) -> Any:
    size = random.choice((100, 2000, CONTAINER_SIZE - 2000, CONTAINER_SIZE + 2000,
                          3 * CONTAINER_SIZE, 8 * CONTAINER_SIZE))
    parts = [[random_number() for _ in range(LONG_LENGTH)] if has_numbers
             else random_value(size, size // 8), [1, True, "a", [], {}]]
    return parts if random.random() < 0.3 else dict(zip(NAMES, parts))


# ---- paths ----

class Match(NamedTuple):
    place: tuple[Any, ...]
    parent: Any

    @property
    def value(self) -> Any:
        return self.parent[self.place[-1]]

    def children(self, keys: list[Any]) -> list[Match]:
        return [Match((*self.place, key), self.value) for key in keys]

    def descendants(self) -> Iterator[Match]:
        yield self
        for child in self.children(keys_of(self.value)):
            yield from child.descendants()


class Selector(NamedTuple):
    text: str
    select: Callable[[Any], list[Any]]  # returns the keys of a value's children
    key: Any = None  # if it is a name or an index


def selector_of(key: str | int) -> Selector:
    def select(value: Any) -> list[Any]:
        if isinstance(key, str):
            return [key] if isinstance(value, dict) and key in value else []
        is_inside = isinstance(value, list) and -len(value) <= key < len(value)
        return [key % len(value)] if is_inside else []
    return Selector(text_of(key).decode(), select, key)


WILDCARD = Selector("*", keys_of)


def far_index() -> int:
    return random.randint(-LONG_LENGTH, LONG_LENGTH) // 2


def random_slice() -> Selector:
    bounds = [random.choice((None, None, 0, 1, 3, 20, -1, -4, -99, far_index())) for _ in range(2)]
    bounds.append(random.choice((None, None, 2, 9, 200, -1, -3)))
    return Selector(":".join("" if bound is None else str(bound) for bound in bounds),
                    lambda value: keys_of(value)[slice(*bounds)] if isinstance(value, list) else [])


def random_term(root: Any) -> tuple[str, Callable[[Any], list[Any]]]:
    """Returns a path in a filter, and a function that finds its values."""
    if random.random() < 0.5:
        return "@", lambda current: [current]
    start = random.choice("@@@$")
    selector = random.choice((WILDCARD, selector_of(0), selector_of("a"), selector_of("b")))

    def find(current: Any) -> list[Any]:
        value = current if start == "@" else root
        return [value[key] for key in selector.select(value)]
    return f"{start}[{selector.text}]", find


def compare(sign: str, one: Any, other: Any) -> bool:
    if sign in ("==", "!=", "in"):
        return are_equal(one, other)
    if sign == "=~":
        return isinstance(one, str) and re.search(other, one) is not None
    if not (is_number(one) and is_number(other)) and (
            type_of(one) != type_of(other) or isinstance(one, (list, dict))):
        return False
    order = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}[sign]
    return order(0, 0) if one is None else order(one, other)


def random_condition(root: Any) -> tuple[str, Callable[[Any], bool]]:
    sign = random.choice(("==", "!=", "<", "<=", ">", ">=", "=~", "in", "", "!", "&&", "||"))
    if sign in ("!", "&&", "||"):
        (text, first), (other_text, second) = random_condition(root), random_condition(root)
        if sign == "!":
            return f"!({text})", lambda value: not first(value)
        combine = all if sign == "&&" else any
        return (f"({text}){sign}({other_text})",
                lambda value: combine((first(value), second(value))))
    text, left = random_term(root)
    if not sign:
        return text, lambda value: bool(left(value))
    literals = ([random.choice(("^a", "b.", "[0-9]{2}|^$"))] if sign == "=~" else
                random.sample(SCALARS, 4 if sign == "in" else 1))
    other_text, right = text_of(literals if sign == "in" else literals[0]).decode(), None
    if sign not in ("=~", "in") and random.random() < 0.2:
        other_text, right = random_term(root)

    def holds(value: Any) -> bool:
        others = literals if right is None else right(value)
        return any(compare(sign, one, other)
                   for one in left(value) for other in others) != (sign == "!=")
    return f"{text} {sign} {other_text}", holds


def random_selector(value: Any, root: Any, is_single: bool) -> Selector:
    """Prefers the large children of the value."""
    choice = random.random()
    if is_single or choice < 0.3:
        keys = keys_of(value)
        if not keys or random.random() < 0.15:
            return selector_of(random.choice((*NAMES, "new", 0, 50, -50)))
        key = max(random.sample(keys, min(len(keys), 3)),
                  key=lambda key: len(keys_of(value[key])) * random.random())
        return selector_of(key - len(keys) if isinstance(key, int) and choice < 0.1 else key)
    if choice < 0.7:
        return random_slice() if isinstance(value, list) and choice < 0.5 else WILDCARD
    text, holds = random_condition(root)
    return Selector(f"?({text})", lambda value: [key for key in keys_of(value)
                                                 if holds(value[key])])


@dataclasses.dataclass
class Path:
    matches: list[Match]
    text: str = "$"
    is_legacy: bool = False
    is_single: bool = True
    last_key: Any = None  # the name or index with which it ends
    parents: list[Match] = dataclasses.field(default_factory=list)  # the matches before that

    def extend(self, selectors: list[Selector], descends: bool) -> None:
        key = selectors[0].key if len(selectors) == 1 else None
        if isinstance(key, str) and key.isalnum() and random.random() < 0.7:
            self.text += ".." + key if descends else "." + key
        else:
            self.text += ".." * descends + "[" + ",".join(one.text for one in selectors) + "]"
        self.is_single = self.is_single and key is not None and not descends
        self.last_key, self.parents = key, self.matches
        starts = self.matches
        if descends:
            starts = [below for match in starts for below in match.descendants()]
        self.matches = [child for match in starts for selector in selectors
                        for child in match.children(selector.select(match.value))]

    @property
    def is_root(self) -> bool:
        return self.text in ("$", ".")


class Document:
    def __init__(self, key: str, has_numbers: bool = False) -> None:
        """A document with a long array of numbers takes the model much longer."""
        self.key = key
        self.level = 11  # the feature level of the cluster that has it
        self.holder: list[Any] = [random_document(has_numbers)]  # empty if the key does not exist

    def any_path(self) -> Path:
        path = Path([Match((0,), self.holder)])
        is_single = random.random() < 0.5
        length = random.choice((0, 1, 1, 2, 2, 2, 3, 3, 4, 5))
        descent = -1 if is_single else random.randrange(2 * length + 1)
        for number in range(length):
            if not 0 < len(path.matches) <= MATCHES_MAX:
                break
            value = random.choice(path.matches).value
            count = 1 if is_single else random.choice((1, 1, 1, 2, 3))
            path.extend([random_selector(value, self.holder[0], is_single) for _ in range(count)],
                        number == descent)
        if random.random() < 0.3:
            path.is_legacy = True
            path.text = re.sub(r"^\$\.(?=\w)" if length % 2 else r"^\$", "", path.text)
            path.text = path.text.removeprefix("$") or "."
        return path

    def path(self, *types: str) -> Path:
        """Usually returns a path that has a match of one of these types, or else is not $."""
        for _ in range(8):
            path = self.any_path()
            if any(type_of(match.value) in types for match in path.matches) or not (
                    types or path.is_root):
                break
        return path


def random_operand(path: Path) -> Text:
    sizes = (0, 0, 30, 300, 3000, 3000, CONTAINER_SIZE + 4000)
    return text_of(random_value(random.choice(sizes if len(path.matches) < 3 else sizes[:3])))


def attempt(request: tuple[Any, ...], execute: Callable[[], Any]) -> Step:
    try:
        return request, execute()
    except Refused:
        return request, Refused


# ---- reads ----

def get(path: Path, is_legacy: bool) -> Any:
    if is_legacy and not path.matches:
        raise Refused()
    return path.matches[0].value if is_legacy else [match.value for match in path.matches]


def read_text(document: Document) -> Step:
    paths = {path.text: path for path in (document.path() for _ in range(random.choice((1, 1, 3))))}
    is_legacy = all(path.is_legacy for path in paths.values())

    def execute() -> Text:
        found = {text: get(path, is_legacy) for text, path in paths.items()}
        return text_of(found if len(found) > 1 else found.popitem()[1])
    return attempt(("JSON.GET", document.key, *paths), execute)


def read_many(document: Document) -> Step:
    path = document.path()
    text = text_of(get(path, path.is_legacy)) if path.matches or not path.is_legacy else None
    return ("JSON.MGET", document.key, "missing", document.key, path.text), [text, None, text]


def as_resp(value: Any) -> Any:
    if isinstance(value, list):
        return [b"[", *map(as_resp, value)]
    if isinstance(value, dict):
        return [b"{", *(as_resp(part) for member in value.items() for part in member)]
    if isinstance(value, bool):
        return bytes(text_of(value))
    return value.encode() if isinstance(value, str) else value


def read_each(document: Document, path: Path, request: tuple[Any, ...], wanted: str,
              result: Callable[[Any], Any]) -> Step:
    """`wanted` is the type for which there is a result; "": any."""
    name, *arguments = request
    fits = [wanted in ("", type_of(match.value)) for match in path.matches]
    reply: Any = [result(match.value) if fit else None for match, fit in zip(path.matches, fits)]
    if path.is_legacy and not reply:
        reply = None if name in ("TYPE", "OBJLEN", "OBJKEYS") else Refused
    elif path.is_legacy:
        reply = reply[0] if fits[0] else Refused
    return ("JSON." + name, document.key, path.text, *arguments), reply


def read_fact(document: Document) -> Step:
    name, wanted, result = random.choice((
        ("TYPE", "", lambda value: type_of(value).encode()),
        ("RESP", "", as_resp),
        ("STRLEN", "string", lambda value: len(value.encode())),
        ("ARRLEN", "array", len),
        ("OBJLEN", "object", len),
        ("OBJKEYS", "object", lambda value: [name.encode() for name in value])))
    return read_each(document, document.path(*wanted.split()), (name,), wanted, result)


def resolve(index: int, array: list[Any]) -> int:
    return index if index >= 0 else max(len(array) + index, 0)


def read_index(document: Document) -> Step:
    path = document.path("array")
    wanted = random.choice([element for match in path.matches[:3] if isinstance(match.value, list)
                            for element in match.value] or SCALARS)
    start, stop = random.choice((0, 0, 1, -2, 99)), random.choice((0, 0, 2, -1, 99))

    def result(array: list[Any]) -> int:
        first = max(min(resolve(start, array), len(array) - 1), 0)
        return next((index for index in keys_of(array)[first:stop or None]
                     if are_equal(array[index], wanted)), -1)
    return read_each(document, path, ("ARRINDEX", text_of(wanted), start, stop), "array", result)


# ---- writes ----

def outermost(matches: list[Match]) -> list[Match]:
    places = {match.place for match in matches}
    return [match for match in matches
            if not any(match.place[:size] in places for size in range(len(match.place)))]


def change(matches: list[Match], edit: Callable[[Any], Any] | None) -> int:
    """Changes each value once, inner ones first, or deletes it. Returns their number."""
    unique = {match.place: match for match in matches}.values()
    for match in sorted(unique, reverse=True, key=lambda match: (
            len(match.place), match.place[-1] if isinstance(match.parent, list) else 0)):
        if edit is None:
            del match.parent[match.place[-1]]
        else:
            match.parent[match.place[-1]] = edit(match.value)
    return len(unique)


def merged(target: Any, patch: Any) -> Any:
    if not isinstance(patch, dict):
        return patch
    target = target if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            target.pop(name, None)
        else:
            target[name] = merged(target.get(name), value)
    return target


def store(path: Path, operand: bytes, option: str = "") -> Any:
    """`option` is NX, XX or MERGE."""
    if path.matches and option == "MERGE":
        change(path.matches, lambda value: merged(value, json.loads(operand)))
    elif path.matches and option != "NX":
        change(outermost(path.matches), lambda _: json.loads(operand))
    elif option == "XX" or (path.matches and path.is_single):
        return None
    elif not path.is_single or not isinstance(path.last_key, str):
        raise Refused()
    elif path.parents and isinstance(path.parents[0].value, dict):
        path.parents[0].value[path.last_key] = json.loads(operand)
    else:
        return None
    return OK


def write_set(document: Document) -> Step:
    path, option = document.path(), random.choice(("", "", "", "NX", "XX"))
    operand = random_operand(path)
    return attempt(("JSON.SET", document.key, path.text, operand, *option.split()),
                   lambda: store(path, operand, option))


def write_merge(document: Document) -> Step:
    path = document.path("object")
    patch = {name: random.choice((None, json.loads(random_operand(path)), {"a": None, "c": {}}))
             for name in random.sample((*NAMES, "m0", "m1", "new"), 3)}
    operand = text_of(patch) if random.random() < 0.9 else random_operand(path)
    return attempt(("JSON.MERGE", document.key, path.text, operand),
                   lambda: store(path, operand, "MERGE"))


def write_many(document: Document) -> Step:
    before = text_of(document.holder)
    request: tuple[Any, ...] = ("JSON.MSET",)
    for _ in range(3):
        path = document.path()
        operand = random_operand(path)
        request += (document.key, path.text, operand)
        try:
            store(path, operand)
        except Refused:
            document.holder = json.loads(before)
            return request, Refused
    return request, OK


def write_delete(document: Document) -> Step:
    path = document.path()
    count = change(outermost(path.matches), None)
    if count > 0 and document.holder in ([[]], [{}]):
        document.holder.clear()
    return (random.choice(("JSON.DEL", "JSON.FORGET")), document.key, path.text), count


def write_clear(document: Document) -> Step:
    path = document.path()
    matches = [match for match in path.matches
               if match.value and not isinstance(match.value, (bool, str))]
    return (("JSON.CLEAR", document.key, path.text),
            change(outermost(matches), lambda value: 0 if is_number(value) else type(value)()))


def array_order(match: Match) -> list[tuple[int, Any]]:
    """Redis changes arrays in this order: names, then numbers downwards, then their container."""
    return [(1, -int(key)) if re.fullmatch(r"\+?[0-9]+", str(key)) else (0, key.encode())
            for key in match.place] + [(2, 0)]


def legacy_result(name: str, matches: list[Match], edit: Callable[[Any], tuple[Any, Any]],
                  level: int) -> Any:
    if name not in ("ARRINSERT", "ARRPOP", "ARRTRIM"):
        return edit(matches[-1].value)[1]
    if level < 11:
        return edit(matches[0].value)[1]
    last = max(matches, key=array_order)
    depth = len(last.place)
    inner = [match for match in matches if match.place[:-1][:depth] == last.place]
    value, inner = copy.deepcopy((last.value, inner)) if inner else (last.value, [])
    change(inner, lambda array: edit(array)[0])
    return edit(value)[1]


def write_each(document: Document, path: Path, request: tuple[Any, ...], types: tuple[str, ...],
               edit: Callable[[Any], tuple[Any, Any]]) -> Step:
    """`edit` returns a new value and the result, and leaves its argument unchanged."""
    name, *arguments = request
    matches = [match for match in path.matches if type_of(match.value) in types]

    def execute() -> Any:
        results = {match.place: edit(match.value)[1] for match in matches}
        if path.is_legacy and not matches:
            raise Refused()
        reply: Any = [results.get(match.place) for match in path.matches]
        if path.is_legacy:
            reply = legacy_result(name, matches, edit, document.level)
        change(matches, lambda value: edit(value)[0])
        return text_of(reply) if name.startswith("NUM") else reply
    return attempt(("JSON." + name, document.key, path.text, *arguments), execute)


def write_number(document: Document) -> Step:
    path = document.path("integer", "number")
    name, function = random.choice((("NUMINCRBY", operator.add), ("NUMMULTBY", operator.mul),
                                    ("NUMPOWBY", operator.pow)))
    operand = random.choice((1, 2, -3, 32767, 0.5))
    if name == "NUMPOWBY":  # Python's powers of doubles depend on the C library.
        operand = 0 if any(isinstance(match.value, float) for match in path.matches) else 3

    def edit(value: Any) -> tuple[Any, Any]:
        result = function(value, operand)
        if not (-2**63 <= result < 2**63 if isinstance(result, int) else math.isfinite(result)):
            raise Refused()
        return result, result
    return write_each(document, path, (name, operand), ("integer", "number"), edit)


def write_string(document: Document) -> Step:
    path = document.path("string")
    end = random.choice(("", "\u00e9\n", "b" * 125, "a" * (3000 // (1 + len(path.matches)))))
    return write_each(document, path, ("STRAPPEND", text_of(end)), ("string",),
                      lambda value: (value + end, len((value + end).encode())))


def write_boolean(document: Document) -> Step:
    path = document.path("boolean")
    return write_each(document, path, ("TOGGLE",), ("boolean",), lambda value: (
        not value, as_resp(not value) if path.is_legacy else int(not value)))


def write_insert(document: Document) -> Step:
    path = document.path("array")
    operands = [random_operand(path) for _ in range(random.randint(1, 3))]
    index = random.choice((None, None, None, 0, 1, 2, -1, -3, far_index()))

    def edit(array: list[Any]) -> tuple[Any, Any]:
        at = len(array) if index is None else index
        if abs(at) > len(array):
            raise Refused()
        return array[:at] + list(map(json.loads, operands)) + array[at:], len(array) + len(operands)
    request = ("ARRAPPEND", *operands) if index is None else ("ARRINSERT", index, *operands)
    return write_each(document, path, request, ("array",), edit)


def write_pop(document: Document) -> Step:
    index = random.choice((0, 1, 5, 99, -1, -1, -2, -99, far_index()))

    def edit(array: list[Any]) -> tuple[Any, Any]:
        at = min(resolve(index, array), len(array) - 1)
        return (array[:at] + array[at + 1:], text_of(array[at])) if array else ([], None)
    return write_each(document, document.path("array"), ("ARRPOP", index), ("array",), edit)


def write_trim(document: Document) -> Step:
    start = random.choice((0, 0, 1, 1, 3, -30, far_index()))
    stop = random.choice((-1, -1, -2, 30, 99, 0, far_index()))

    def edit(array: list[Any]) -> tuple[Any, Any]:
        kept = array[resolve(start, array):resolve(stop, array) + 1]
        return kept, len(kept)
    return write_each(document, document.path("array"), ("ARRTRIM", start, stop), ("array",), edit)


READS = (read_text, read_text, read_many, read_fact, read_fact, read_fact, read_index)
WRITES = (write_set, write_set, write_merge, write_merge, write_many, write_delete, write_clear,
          write_number, write_number, write_string, write_boolean, write_insert, write_insert,
          write_insert, write_pop, write_trim)
