"""What the programs in this folder share. Each uses one library, unchanged, with the server on the given port."""

import math
import os
import re
import sys
import zlib
from collections.abc import Callable
from typing import NamedTuple

URL = f"redis://127.0.0.1:{int(sys.argv[1])}"
DIMS = 256

# The libraries read these when they are imported. No default may lead them to another server.
os.environ.update(REDIS_URL=URL, REDIS_OM_URL=URL, LANGSMITH_TRACING="false")


class Dish(NamedTuple):
    name: str
    text: str
    course: str
    price: int
    place: str


DISHES = [
    Dish("soup", "hot tomato soup with basil", "first-course", 6, "11.34,44.49"),
    Dish("salad", "cold tomato salad with onions", "first-course", 7, "11.25,43.77"),
    Dish("trout", "grilled trout with lemon", "main", 18, "8.54,47.37"),
    Dish("stew", "hot bean stew with smoked onions", "main", 12, "-3.70,40.42"),
    Dish("tart", "lemon tart with cream", "dessert", 8, "2.35,48.86"),
]


def embed(text: str) -> list[float]:
    """Stands in for a model: texts are as near as they have words in common."""
    vector = [0.0] * DIMS
    for word in re.findall(r"\w+", text.lower()) or [""]:
        vector[zlib.crc32(word.encode()) % DIMS] += 1
    length = math.hypot(*vector)
    return [x / length for x in vector]


def same(actual: object, expected: object) -> None:
    assert actual == expected, f"{actual!r} instead of {expected!r}"


def run(*checks: Callable[[], None]) -> None:
    """Runs the checks; with further arguments, only those that are named."""
    for check in checks:
        if check.__name__ in sys.argv[2:] or not sys.argv[2:]:
            check()
    print("all is well")
