"""Redis OM: models in hashes and in JSON, their migration, and queries by expressions."""

import array
import datetime
from typing import Any

from common import DIMS, DISHES, embed, run, same
from redis_om import (
    Coordinates,
    EmbeddedJsonModel,
    Field,
    GeoFilter,
    HashModel,
    JsonModel,
    KNNExpression,
    Migrator,
    VectorFieldOptions,
)

VECTORS = VectorFieldOptions.hnsw(VectorFieldOptions.TYPE.FLOAT32, DIMS, VectorFieldOptions.DISTANCE_METRIC.COSINE)


class Guest(HashModel, index=True):
    name: str = Field(index=True)
    email: str = Field(index=True)
    visits: int = Field(index=True, sortable=True)
    since: datetime.date = Field(index=True)
    remark: str = Field(index=True, full_text_search=True, default="")


class Kitchen(EmbeddedJsonModel, index=True):
    course: str = Field(index=True)


class Dish(JsonModel, index=True):
    name: str = Field(index=True)
    price: int = Field(index=True, sortable=True)
    is_hot: bool = Field(index=True)
    words: list[str] = Field(index=True)
    place: Coordinates = Field(index=True)
    kitchen: Kitchen
    embedding: list[float] = Field(index=True, vector_options=VECTORS)
    distance: float | None = None


def names(models: list[Any]) -> list[str]:
    return [model.name for model in models]


def hashes() -> None:
    # One is there before the index.
    ada = Guest(name="Ada", email="ada@example.com", visits=9, since=datetime.date(2020, 1, 2), remark="likes windows")
    ada.save()
    Migrator().run()
    for name, visits in [("Bob Bell", 1), ("Cy", 4)]:
        Guest(name=name, email=f"{visits}@example.org", visits=visits, since=datetime.date(2024, 5, visits)).save()
    same(Guest.get(ada.pk), ada)
    for condition, expected in [
        (Guest.email == "ada@example.com", ["Ada"]),
        (Guest.name != "Bob Bell", ["Cy", "Ada"]),
        (Guest.name << ["Bob Bell", "Cy"], ["Bob Bell", "Cy"]),
        (Guest.name.startswith("Bo"), ["Bob Bell"]),
        (Guest.email.endswith("org"), ["Bob Bell", "Cy"]),
        (Guest.remark % "window", ["Ada"]),
        (Guest.since > datetime.date(2024, 5, 2), ["Cy"]),
        (~(Guest.name == "Cy") & ((Guest.visits < 2) | (Guest.visits >= 4)), ["Bob Bell", "Ada"]),
    ]:
        same(names(Guest.find(condition).sort_by("visits").all()), expected)
    same(names(Guest.find().sort_by("-visits").page(1, 1)), ["Cy"])
    same(Guest.find(Guest.visits > 5).values("name").all(), [{"name": "Ada"}])
    Guest.find(Guest.visits < 5).update(visits=0)
    same(Guest.find(Guest.visits == 0).count(), 2)
    Guest.find(Guest.visits == 0).delete()
    same(list(Guest.all_pks()), [ada.pk])


def documents() -> None:
    Migrator().run()
    for dish in DISHES:
        longitude, latitude = map(float, dish.place.split(","))
        Dish(
            name=dish.name,
            price=dish.price,
            is_hot="hot" in dish.text,
            words=dish.text.split(),
            place=(latitude, longitude),
            kitchen=Kitchen(course=dish.course),
            embedding=embed(dish.text),
        ).save()
    for condition, expected in [
        (Dish.kitchen.course == "first-course", ["soup", "salad"]),
        (Dish.words << ["lemon"], ["tart", "trout"]),
        (Dish.is_hot == True, ["soup", "stew"]),  # noqa: E712
        (Dish.place == GeoFilter(2.3, 48.8, 20, "km"), ["tart"]),
    ]:
        same(names(Dish.find(condition).sort_by("price").all()), expected)
    nearest = KNNExpression(2, Dish.embedding, Dish.distance, array.array("f", embed("lemon tart with cream")).tobytes())
    found = Dish.find(knn=nearest).all()
    same([(dish.name, round(dish.distance, 5)) for dish in found], [("tart", 0), ("trout", 0.5)])
    same(names(Dish.find(Dish.price > 10, knn=nearest).all()), ["trout", "stew"])
    found[0].update(kitchen__course="main")
    same(Dish.find(Dish.kitchen.course == "main").count(), 3)


run(hashes, documents)
