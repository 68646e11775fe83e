"""LlamaIndex's Redis vector store: retrieval with filters, and deletion."""

import asyncio
from typing import Any

from common import DIMS, DISHES, URL, embed, run, same
from llama_index.core import Document, StorageContext, VectorStoreIndex
from llama_index.core.embeddings import BaseEmbedding
from llama_index.core.node_parser import SentenceSplitter
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters
from llama_index.vector_stores.redis import RedisVectorStore
from redisvl.schema import IndexSchema


class WordCounts(BaseEmbedding):
    dims: int = DIMS

    def _get_text_embedding(self, text: str) -> list[float]:
        return embed(text) + [0.0] * (self.dims - DIMS)

    def _get_query_embedding(self, query: str) -> list[float]:
        return self._get_text_embedding(query)

    async def _aget_query_embedding(self, query: str) -> list[float]:
        return self._get_text_embedding(query)


def filled(store: Any, model: WordCounts) -> Any:
    documents = [
        Document(
            id_=f"dish-{dish.name}",
            text=dish.text,
            metadata={"name": dish.name, "course": dish.course, "price": dish.price},
            excluded_embed_metadata_keys=["name", "course", "price"],
        )
        for dish in DISHES
    ]
    # The default ones would load data from elsewhere.
    splitter = SentenceSplitter(tokenizer=str.split, chunking_tokenizer_fn=str.splitlines)
    context = StorageContext.from_defaults(vector_store=store)
    return VectorStoreIndex.from_documents(documents, context, transformations=[splitter], embed_model=model)


def names(nodes: list[Any]) -> list[str]:
    return [node.metadata["name"] for node in nodes]


def default_schema() -> None:
    store = RedisVectorStore(redis_url=URL)
    index = filled(store, WordCounts(dims=1536))
    found = index.as_retriever().retrieve("hot tomato soup with basil")
    same(names(found), ["soup", "salad"])
    same([round(node.score, 5) for node in found], [1, 0.4])
    store.delete("dish-soup")
    same(names(asyncio.run(index.as_retriever(similarity_top_k=1).aretrieve("tomato soup"))), ["salad"])
    store.delete_index()
    assert not store.index_exists()


def own_schema_and_filters() -> None:
    fields = [
        *({"name": name, "type": "tag"} for name in ["id", "doc_id", "course"]),
        {"name": "text", "type": "text"},
        {"name": "price", "type": "numeric"},
        {"name": "vector", "type": "vector", "attrs": {"dims": DIMS, "algorithm": "hnsw"}},
    ]
    schema = IndexSchema.from_dict({"index": {"name": "menu", "prefix": "dish"}, "fields": fields})
    index = filled(RedisVectorStore(schema=schema, redis_url=URL), WordCounts())
    cases: list[tuple[list[tuple[str, str, object]], list[str]]] = [
        ([("course", "==", "first-course")], ["soup", "salad"]),
        ([("course", "in", ["main", "dessert"]), ("price", "<", 15)], ["stew", "tart"]),
        ([("course", "!=", "main"), ("text", "text_match", "lemons")], ["tart"]),
    ]
    for conditions, expected in cases:
        filters = MetadataFilters(filters=[MetadataFilter(key=k, operator=op, value=v) for k, op, v in conditions])
        same(names(index.as_retriever(filters=filters).retrieve("hot soup")), expected)


run(default_schema, own_schema_and_filters)
