"""RedisVL: indexes and their queries, a semantic cache, a router, and histories of messages."""

import array
import asyncio
from typing import Any

import redis
from common import DIMS, DISHES, URL, embed, run, same
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory, SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import AsyncSearchIndex, SearchIndex
from redisvl.query import (
    AggregateHybridQuery,
    CountQuery,
    FilterQuery,
    HybridQuery,
    MultiVectorQuery,
    TextQuery,
    Vector,
    VectorQuery,
    VectorRangeQuery,
)
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.utils.vectorize import CustomVectorizer

VECTORIZER = CustomVectorizer(embed=lambda text, **_: embed(text))


def menu(name: str, storage: str = "hash", algorithm: str = "flat", protocol: int = 3) -> Any:
    vector = {"dims": DIMS, "algorithm": algorithm, "distance_metric": "cosine", "datatype": "float32"}
    fields = [
        {"name": "name", "type": "tag"},
        {"name": "course", "type": "tag"},
        {"name": "note", "type": "tag", "attrs": {"index_missing": True}},
        {"name": "text", "type": "text"},
        {"name": "price", "type": "numeric", "attrs": {"sortable": True}},
        {"name": "place", "type": "geo"},
        {"name": "embedding", "type": "vector", "attrs": vector},
    ]
    schema = {"index": {"name": name, "prefix": name, "storage_type": storage}, "fields": fields}
    # A client of redis-py speaks RESP3 by default, one of RedisVL's making RESP2.
    index = SearchIndex.from_dict(schema, **({"redis_client": redis.from_url(URL)} if protocol == 3 else {"redis_url": URL}))
    assert not index.exists()
    index.create()
    records = [dish._asdict() for dish in DISHES]
    for record in records:
        numbers = embed(record["text"])
        record["embedding"] = array.array("f", numbers).tobytes() if storage == "hash" else numbers
    records[0]["note"] = "vegan"
    index.load(records, id_field="name")
    return index


def names(results: list[dict[str, Any]]) -> list[str]:
    return [result["name"] for result in results]


def near(text: str, **options: Any) -> Any:
    return VectorQuery(embed(text), "embedding", return_fields=["name"], **options)


def vector_queries() -> None:
    for storage, algorithm, protocol in [("hash", "flat", 2), ("hash", "hnsw", 3), ("json", "hnsw", 2), ("json", "flat", 3)]:
        index = menu("dishes", storage, algorithm, protocol)
        found = index.query(near("hot tomato soup with basil", num_results=2))
        same(names(found), ["soup", "salad"])
        same([round(float(it["vector_distance"]), 5) for it in found], [0, 0.6])
        same(names(index.query(near("hot soup", num_results=1, filter_expression=Tag("course") == "main"))), ["stew"])
        same(names(index.query(near("lemon", num_results=2, sort_by="price"))), ["tart", "trout"])
        within = VectorRangeQuery(embed("lemon tart"), "embedding", ["name"], distance_threshold=0.7)
        same(names(index.query(within)), ["tart", "trout"])
        within.set_filter(Num("price") > 10)
        same(names(index.query(within)), ["trout"])
        same([names(it) for it in index.batch_query([near(it, num_results=1) for it in ["bean", "cream"]])], [["stew"], ["tart"]])
        same(index.fetch("tart")["course"], "dessert")
        same(int(index.info()["num_docs"]), 5)
        again = SearchIndex.from_existing("dishes", redis_url=URL)
        same(again.schema.to_dict(), index.schema.to_dict())
        same(index.listall(), ["dishes"])
        index.delete(drop=True)
        same(index.client.keys("dishes*"), [])


def filters() -> None:
    index = menu("filtered")
    for condition, expected in [
        (Tag("course") == "first-course", "soup salad"),
        (Tag("course") == ["main", "dessert"], "tart stew trout"),
        (Tag("course") != "main", "soup salad tart"),
        (Tag("name") % "s*", "soup salad stew"),
        (Tag("note").is_missing(), "salad tart stew trout"),
        (Num("price").between(7, 12, inclusive="left"), "salad tart"),
        (Num("price") != 7, "soup tart stew trout"),
        (Text("text") == "tomato soup", "soup"),
        (Text("text") != "tomato", "tart stew trout"),
        (Text("text") % "onion", "salad stew"),
        (Text("text") % "gril*", "trout"),
        (Text("text") % "%lemmon%", "tart trout"),
        (Geo("place") == GeoRadius(11.3, 44.1, 100, "km"), "soup salad"),
        (((Num("price") < 7) | (Num("price") > 10)) & (Text("text") % "hot"), "soup stew"),
    ]:
        same(names(index.query(FilterQuery(condition, ["name"], sort_by="price"))), expected.split())
        same(index.query(CountQuery(condition)), len(expected.split()))
    pages = index.paginate(FilterQuery(Num("price") > 0, ["name"], sort_by=("price", "DESC")), page_size=2)
    same([names(page) for page in pages], [["trout", "stew"], ["tart", "salad"], ["soup"]])
    index.update_by_filter(Tag("course") == "main", {"price": 20}, batch_size=1)
    same(index.query(CountQuery(Num("price") == 20)), 2)
    index.drop_by_filter(Num("price") == 20)
    same(index.clear(), 3)
    index.delete()


def text_and_hybrid_queries() -> None:
    for algorithm, protocol in [("flat", 2), ("hnsw", 3)]:
        index = menu("hybrid", "hash", algorithm, protocol)
        shown: dict[str, Any] = {"return_fields": ["name"], "stopwords": None, "num_results": 2}
        found = index.query(TextQuery("smoked onion", "text", **shown))
        same(names(found), ["stew", "salad"])
        assert found[0]["score"] > found[1]["score"] > 0
        both = ("trout", "text", embed("lemon tart"), "embedding")
        same(names(index.query(AggregateHybridQuery(*both, alpha=0.5, **shown))), ["trout", "tart"])
        same(names(index.query(HybridQuery(*both, **shown))), ["trout", "tart"])
        cheap = HybridQuery(
            *both,
            vector_search_method="KNN",
            combination_method="LINEAR",
            filter_expression=Num("price") < 10,
            yield_combined_score_as="combined",
            **shown,
        )
        same(names(index.query(cheap))[0], "tart")
        vectors = [Vector(vector=embed(text), field_name="embedding", weight=1) for text in ["tomato", "onions"]]
        same(names(index.query(MultiVectorQuery(vectors, ["name"], num_results=1))), ["salad"])
        index.delete()


def asynchronous_index() -> None:
    async def query() -> None:
        async with await AsyncSearchIndex.from_existing("awaited", redis_url=URL) as index:
            same(names(await index.query(near("grilled trout", num_results=1))), ["trout"])
            await index.delete()

    menu("awaited", "json")
    asyncio.run(query())


def semantic_cache() -> None:
    users = [{"name": "user", "type": "tag"}]
    cache = SemanticCache("answers", 0.3, ttl=100, vectorizer=VECTORIZER, filterable_fields=users, redis_url=URL)
    same(cache.check("when does the kitchen close"), [])
    key = cache.store("when does the kitchen close", "at ten", metadata={"n": 1}, filters={"user": "ada@example.com"})
    [hit] = cache.check("when does the kitchen close today", filter_expression=Tag("user") == "ada@example.com")
    same((hit["response"], hit["metadata"]), ("at ten", {"n": 1}))
    same(cache.check("when does the kitchen close", filter_expression=Tag("user") == "bob"), [])
    same(cache.check("is there parking"), [])
    cache.update(key, response="at nine")
    again = SemanticCache("answers", 0.3, vectorizer=VECTORIZER, filterable_fields=users, redis_url=URL)
    same(again.check("when does the kitchen close")[0]["response"], "at nine")
    cache.clear()
    same(cache.check("when does the kitchen close"), [])
    cache.delete()


def semantic_router() -> None:
    routes = [
        Route(name="booking", references=["book a table", "cancel my table"], distance_threshold=0.7),
        Route(name="menu", references=["what is on the menu", "a vegan dish"], distance_threshold=0.7),
    ]
    router = SemanticRouter(name="desk", routes=routes, vectorizer=VECTORIZER, redis_url=URL)
    same(router("book a table for two").name, "booking")
    same(router("quantum gravity").name, None)
    same([match.name for match in router.route_many("book table vegan dish a vegan", max_k=2)], ["menu", "booking"])
    router.add_route_references("menu", ["wine list"])
    same(router("your wine list").name, "menu")
    same(len(router.get_route_references("menu")), 3)
    router.remove_route("booking")
    same(router("book table").name, None)
    router.delete()


def message_histories() -> None:
    plain = MessageHistory("plain", session_tag="table-4", redis_url=URL)
    semantic = SemanticMessageHistory("semantic", "table-4", vectorizer=VECTORIZER, distance_threshold=0.5, redis_url=URL)
    said = ["is the soup hot", "very", "one lemon tart please"]
    for history in [plain, semantic]:
        for n, content in enumerate(said):
            history.add_message({"role": ["user", "llm"][n % 2], "content": content})
        history.add_message({"role": "user", "content": "the bill"}, session_tag="table-5")
        same(history.get_recent(top_k=2, as_text=True), said[1:])
        same(history.get_recent(as_text=True, role="user"), said[::2])
        same(history.count(), 3)
    same(semantic.get_relevant("hot soup", as_text=True), said[:1])
    for history in [plain, semantic]:
        history.drop()
        same([message["content"] for message in history.messages], said[:2])
        history.delete()


run(vector_queries, filters, text_and_hybrid_queries, asynchronous_index, semantic_cache, semantic_router, message_histories)
