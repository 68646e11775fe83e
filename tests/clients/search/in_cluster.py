"""RedisVL and LangGraph with redis-py's client for clusters. The given port is that of one node."""

import sys
from typing import Any

from common import DIMS, DISHES, embed, run, same
from langgraph.checkpoint.redis import RedisSaver
from langgraph.graph import START, StateGraph
from redis import RedisCluster
from redisvl.index import SearchIndex
from redisvl.query import AggregateHybridQuery, CountQuery, VectorQuery
from redisvl.query.filter import Num

CLUSTER: Any = RedisCluster("127.0.0.1", int(sys.argv[1]), protocol=2)


def an_index_covers_all_shards() -> None:
    fields = [
        {"name": "name", "type": "tag"},
        {"name": "text", "type": "text"},
        {"name": "price", "type": "numeric"},
        {"name": "embedding", "type": "vector", "attrs": {"dims": DIMS, "algorithm": "hnsw"}},
    ]
    schema = {"index": {"name": "menu", "prefix": "dish", "storage_type": "json"}, "fields": fields}
    index = SearchIndex.from_dict(schema, redis_client=CLUSTER)
    index.create()
    keys = index.load([{**dish._asdict(), "embedding": embed(dish.text)} for dish in DISHES], id_field="name")
    assert len({CLUSTER.get_node_from_key(key) for key in keys}) > 1
    same(int(index.info()["num_docs"]), 5)
    same(index.query(CountQuery(Num("price") > 6)), 4)
    for query, expected in [
        (VectorQuery(embed("hot tomato soup"), "embedding", ["name"], num_results=3), ["soup", "salad", "stew"]),
        (
            AggregateHybridQuery(
                "cream", "text", embed("lemon"), "embedding", num_results=2, return_fields=["name"], stopwords=None
            ),
            ["tart", "trout"],
        ),
    ]:
        same([found["name"] for found in index.query(query)], expected)
    index.delete(drop=True)
    same((index.exists(), CLUSTER.exists(*keys)), (False, 0))


def checkpoints() -> None:
    saver = RedisSaver(redis_client=CLUSTER)
    saver.setup()
    graph = StateGraph(int).add_node("double", lambda n: 2 * n).add_edge(START, "double").compile(checkpointer=saver)
    for n in range(4):
        thread: Any = {"configurable": {"thread_id": f"table-{n}"}}
        graph.invoke(n + 1, thread)
        same([state.metadata["step"] for state in graph.get_state_history(thread)], [1, 0, -1])
        same(graph.get_state(thread).values, 2 * n + 2)


run(an_index_covers_all_shards, checkpoints)
