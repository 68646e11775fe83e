"""LangGraph's langgraph-checkpoint-redis: checkpoints of a graph that waits for a person, and the store of memories."""

import asyncio
import operator
from typing import Annotated, Any, TypedDict

from common import DIMS, DISHES, URL, embed, run, same
from langgraph.checkpoint.redis import RedisSaver
from langgraph.checkpoint.redis.aio import AsyncRedisSaver
from langgraph.checkpoint.redis.shallow import ShallowRedisSaver
from langgraph.graph import START, StateGraph
from langgraph.store.redis import RedisStore
from langgraph.types import Command, interrupt


class Order(TypedDict):
    items: Annotated[list[str], operator.add]


def waiter(saver: Any) -> Any:
    graph = StateGraph(Order)
    graph.add_node("bread", lambda _: {"items": ["bread"]})
    graph.add_node("ask", lambda _: {"items": [interrupt("And to drink?")]})
    graph.add_edge(START, "bread").add_edge("bread", "ask")
    return graph.compile(checkpointer=saver)


def thread(name: str) -> Any:
    return {"configurable": {"thread_id": name}}


def checkpoints() -> None:
    with RedisSaver.from_conn_string(URL, ttl={"default_ttl": 10, "refresh_on_read": True}) as saver:
        saver.setup()
        for name in ["table-4", "table-5"]:
            asked = waiter(saver).invoke({"items": ["soup"]}, thread(name))
            same(asked["__interrupt__"][0].value, "And to drink?")
    # As another process would go on.
    with RedisSaver.from_conn_string(URL) as saver:
        saver.setup()
        graph, table = waiter(saver), thread("table-4")
        same(graph.get_state(table).next, ("ask",))
        same(graph.invoke(Command(resume="water"), table), {"items": ["soup", "bread", "water"]})
        history = list(graph.get_state_history(table))
        same([state.metadata["step"] for state in history], [2, 1, 0, -1])
        same(graph.get_state(history[2].config).values, {"items": ["soup"]})
        same(len(list(saver.list(table, filter={"source": "loop"}))), 3)
        saver.prune(["table-4"], keep_last=1)
        same(len(list(saver.list(table))), 1)
        saver.delete_thread("table-4")
        same(saver.get_tuple(table), None)
        same(graph.get_state(thread("table-5")).values, {"items": ["soup", "bread"]})


def latest_checkpoint_only() -> None:
    with ShallowRedisSaver.from_conn_string(URL) as saver:
        saver.setup()
        graph, table = waiter(saver), thread("table-6")
        graph.invoke({"items": []}, table)
        same(graph.invoke(Command(resume="tea"), table), {"items": ["bread", "tea"]})
        same(len(list(saver.list(table))), 1)


def asynchronous_checkpoints() -> None:
    async def order() -> None:
        async with AsyncRedisSaver.from_conn_string(URL) as saver:
            await saver.asetup()
            graph, table = waiter(saver), thread("table-7")
            await graph.ainvoke({"items": []}, table)
            same(await graph.ainvoke(Command(resume="wine"), table), {"items": ["bread", "wine"]})
            same(len([state async for state in graph.aget_state_history(table)]), 4)

    asyncio.run(order())


def store_of_memories() -> None:
    index: Any = {"dims": DIMS, "embed": lambda texts: [embed(text) for text in texts], "fields": ["text"]}
    with RedisStore.from_conn_string(URL, index=index) as store:
        store.setup()
        ada, bob = ("guests", "ada-1"), ("guests", "bob")
        for dish in DISHES:
            store.put(ada, dish.name, {"text": dish.text, "course": dish.course})
        store.put(bob, "soup", {"text": "no soup ever"}, ttl=10)
        same(store.get(bob, "soup").value, {"text": "no soup ever"})
        same(store.get(bob, "tart"), None)
        same([item.key for item in store.search(ada, query="tomato soup", limit=2)], ["soup", "salad"])
        same(sorted(item.key for item in store.search(ada, filter={"course": "main"})), ["stew", "trout"])
        same(len(store.search(("guests",))), 6)
        same(sorted(store.list_namespaces(prefix=("guests",))), [ada, bob])
        store.put(ada, "soup", {"text": "never more"})
        store.delete(ada, "salad")
        same(store.get(ada, "soup").value, {"text": "never more"})
        same([item.key for item in store.search(ada, query="tomato soup onions", limit=1)], ["stew"])


run(checkpoints, latest_checkpoint_only, asynchronous_checkpoints, store_of_memories)
