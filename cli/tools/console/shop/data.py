"""The shop's initial data and scripted history."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

ENV: Final = "production"
Values = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Publish:
    """A step that publishes a release."""

    app: str
    author: str
    comment: str
    values: Values
    percent: float = 100
    """The share of instances that get the release. Below 100, it is a canary."""


@dataclass(frozen=True, slots=True)
class Write:
    """A step that puts a key. None deletes the key, or the prefix if it ends in ``/``."""

    key: str
    value: str | None


def _json(**fields: object) -> str:
    return json.dumps(fields, indent=2, ensure_ascii=False)


def _checkout(banner: str, discount: int, free_from: int, pool_size: int, page: str) -> Values:
    return {
        "delivery": {"free_from": free_from, "express": True},
        "payment": {"invoice": True, "page": page},
        "sale": {"banner": banner, "discount": discount},
        "db": {"pool_size": pool_size, "password": "secret://vault/checkout"},
    }


def _catalog(*, typos: bool) -> Values:
    return {"search": {"results": 24, "typos": typos}, "images": {"quality": 70}}


WINTER: Final = "Winter sale: boots and coats"
PROMOTION: Final = "shop/promotions/winter/"

INITIAL_RELEASES: Final = (
    Publish("checkout", "Ann", "Initial release", _checkout("", 0, 60, 20, "classic")),
    Publish("catalog", "Mei", "Reduce image size", _catalog(typos=False)),
    Publish(
        "billing",
        "Tomas",
        "New address",
        {
            "invoice": {"due_days": 14, "footer": "Pinwheel Shop, 4 Harbor Lane"},
            "tax": {"rate": 19},
        },
    ),
    Publish(
        "mail",
        "Ann",
        "Throttle sending to avoid spam filters",
        {"sender": "hello@pinwheel.example", "per_minute": 120},
    ),
)
"""The releases that must exist before the instances start."""

INITIAL_KEYS: Final = {
    "shop/banner.json": _json(text="Free returns", color="blue", until="2026-12-01"),
    "shop/currency": "EUR",
    "shop/features/gift-wrap": "true",
    "shop/features/reviews": "false",
    "shop/greeting": "Hello!",
    "shop/opening-hours": "Mon to Fri 9:00 to 18:00",
    "shop/prices/boots": "129.00",
    "shop/prices/coat": "219.00",
    "shop/prices/scarf": "29.00",
    "shop/promotions/spring/1-tulips": "Tulips 10% off",
    "shop/promotions/spring/2-boots": "Rubber boots 20% off",
}
PROMOTION_KEYS: Final = {
    f"{PROMOTION}1-boots": "Boots 20% off",
    f"{PROMOTION}2-coats": "Coats 15% off",
    f"{PROMOTION}3-scarves": "Three scarves for two",
    f"{PROMOTION}4-gloves": "Gloves 10% off",
    f"{PROMOTION}5-hats": "A hat with each coat",
    f"{PROMOTION}6-skates": "Skates 25% off",
    f"{PROMOTION}rules.json": _json(stackable=False, **{"from": "2026-12-21", "to": "2027-01-06"}),
}

HISTORY: Final[tuple[Publish | Write, ...]] = (
    Write("shop/banner.json", _json(text="Winter sale", color="blue", until="2027-01-06")),
    Write("shop/prices/boots", "109.00"),
    Publish("checkout", "Tomas", "Start the winter sale", _checkout(WINTER, 15, 60, 20, "classic")),
    Write("shop/opening-hours", "Mon to Sat 9:00 to 20:00"),
    Write("shop/prices/coat", "189.00"),
    Write("shop/greeting", "Welcome back!"),
    Publish(
        "checkout",
        "Ann",
        "Free delivery from 40 €, larger pool",
        _checkout(WINTER, 15, 40, 40, "classic"),
    ),
    Write("shop/banner.json", _json(text=WINTER, color="red", until="2027-01-06")),
    Write("shop/features/reviews", "true"),
    Publish("catalog", "Mei", "Tolerate typos in search", _catalog(typos=True)),
    Write(PROMOTION, None),
    Write("shop/prices/boots", "99.00"),
    Publish(
        "checkout",
        "Mei",
        "Test the one-step payment page",
        _checkout(WINTER, 15, 40, 40, "one step"),
        percent=25,
    ),
    Write("shop/banner.json", _json(text=WINTER, color="red", until="2026-01-06", link="/sale")),
)
"""The changes that follow the initial data, in order."""
