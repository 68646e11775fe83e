"""LangChain's langchain-redis: the vector store, both caches, and the history of a chat."""

from typing import Any

from common import DISHES, URL, embed, run, same
from langchain_core.embeddings import Embeddings
from langchain_core.language_models import FakeListLLM
from langchain_redis import RedisCache, RedisChatMessageHistory, RedisConfig, RedisSemanticCache, RedisVectorStore
from redisvl.query.filter import Num, Tag


class WordCounts(Embeddings):
    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return [embed(text) for text in texts]

    def embed_query(self, text: str) -> list[float]:
        return embed(text)


def names(documents: list[Any]) -> list[str]:
    return [document.metadata["name"] for document in documents]


def vector_store() -> None:
    fields = [{"name": "name", "type": "tag"}, {"name": "course", "type": "tag"}, {"name": "price", "type": "numeric"}]
    for storage, algorithm in [("hash", "FLAT"), ("json", "HNSW")]:
        config = RedisConfig(
            index_name=f"menu-{storage}",
            redis_url=URL,
            storage_type=storage,
            indexing_algorithm=algorithm,
            metadata_schema=fields,
        )
        store = RedisVectorStore(WordCounts(), config=config)
        metadata = [{"name": dish.name, "course": dish.course, "price": dish.price} for dish in DISHES]
        store.add_texts([dish.text for dish in DISHES], metadata, keys=[dish.name for dish in DISHES])
        same(names(store.similarity_search("tomato soup", k=2)), ["soup", "salad"])
        dear = (Tag("course") == "main") & (Num("price") > 15)
        same(names(store.similarity_search("hot stew", k=2, filter=dear)), ["trout"])
        [(document, distance)] = store.similarity_search_with_score("lemon tart with cream", k=1)
        same((document.page_content, round(distance, 5)), ("lemon tart with cream", 0))
        same(names(store.max_marginal_relevance_search("tomato soup", k=2, fetch_k=5))[0], "soup")
        same(names(store.as_retriever(search_kwargs={"k": 1}).invoke("bean stew")), ["stew"])
        same([it.page_content for it in store.get_by_ids(["trout"])], ["grilled trout with lemon"])
        store.delete(["soup"])
        same(names(store.similarity_search("tomato soup", k=1)), ["salad"])
    again = RedisVectorStore.from_existing_index("menu-hash", WordCounts(), redis_url=URL)
    same(again.similarity_search("cream", k=1)[0].page_content, "lemon tart with cream")


def caches() -> None:
    exact, semantic = RedisCache(URL, ttl=100), RedisSemanticCache(WordCounts(), URL, distance_threshold=0.2)
    for cache, expected in [(exact, "1 1 2 3 4"), (semantic, "1 1 1 2 3")]:
        model = FakeListLLM(responses=list("12345"), cache=cache)
        question = "when does the kitchen close"
        answers = [model.invoke(it) for it in [question, question, question + " today", "is there parking"]]
        cache.clear()
        same([*answers, model.invoke(question)], expected.split())


def chat_history() -> None:
    # The second finds the index, and reads its FT.INFO.
    history = RedisChatMessageHistory("table-4", URL, ttl=100)
    other = RedisChatMessageHistory("table-5", URL)
    history.add_user_message("Is the soup hot?")
    other.add_user_message("More soup!")
    history.add_ai_message("It is boiling.")
    same([message.content for message in history.messages], ["Is the soup hot?", "It is boiling."])
    same([found["content"] for found in history.search_messages("soup")], ["Is the soup hot?"])
    history.clear()
    same((len(history), len(other)), (0, 1))


run(vector_store, caches, chat_history)
