"""What the shop has written so far: its releases of settings, and its keys."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

ENV: Final = "production"
Values = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Published:
    """A release of settings."""

    app: str
    author: str
    comment: str
    values: Values
    percent: float = 100
    """Less: it is tried on so many instances only."""


@dataclass(frozen=True, slots=True)
class Written:
    """A new value of a key; None: the key is deleted, or all keys of a folder."""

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


def _catalogue(*, typos: bool) -> Values:
    return {"search": {"results": 24, "typos": typos}, "images": {"quality": 70}}


WINTER: Final = "Winter sale: boots and coats"
PROMOTION: Final = "shop/promotions/winter/"

OPENING: Final = (
    Published("checkout", "Ann", "The shop opens", _checkout("", 0, 60, 20, "classic")),
    Published("catalogue", "Mei", "Smaller pictures", _catalogue(typos=False)),
    Published(
        "billing",
        "Tomas",
        "New address",
        {
            "invoice": {"due_days": 14, "footer": "Pinwheel Shop, 4 Harbour Lane"},
            "tax": {"rate": 19},
        },
    ),
    Published(
        "mail",
        "Ann",
        "Slower, so that nobody takes us for spam",
        {"sender": "hello@pinwheel.example", "per_minute": 120},
    ),
)
"""What has to be there before any program starts."""

FIRST_KEYS: Final = {
    "shop/banner.json": _json(text="Free returns", colour="blue", until="2026-12-01"),
    "shop/currency": "EUR",
    "shop/features/gift-wrap": "true",
    "shop/features/reviews": "false",
    "shop/greeting": "Hello!",
    "shop/opening-hours": "Mon to Fri 9:00 to 18:00",
    "shop/prices/boots": "129.00",
    "shop/prices/coat": "219.00",
    "shop/prices/scarf": "29.00",
    "shop/promotions/spring/1-tulips": "Tulips 10 % off",
    "shop/promotions/spring/2-boots": "Rubber boots 20 % off",
}
PROMOTION_KEYS: Final = {
    f"{PROMOTION}1-boots": "Boots 20 % off",
    f"{PROMOTION}2-coats": "Coats 15 % off",
    f"{PROMOTION}3-scarves": "Three scarves for two",
    f"{PROMOTION}4-gloves": "Gloves 10 % off",
    f"{PROMOTION}5-hats": "A hat with each coat",
    f"{PROMOTION}6-skates": "Skates 25 % off",
    f"{PROMOTION}rules.json": _json(stackable=False, **{"from": "2026-12-21", "to": "2027-01-06"}),
}

HISTORY: Final[tuple[Published | Written, ...]] = (
    Written("shop/banner.json", _json(text="Winter sale", colour="blue", until="2027-01-06")),
    Written("shop/prices/boots", "109.00"),
    Published("checkout", "Tomas", "Winter sale begins", _checkout(WINTER, 15, 60, 20, "classic")),
    Written("shop/opening-hours", "Mon to Sat 9:00 to 20:00"),
    Written("shop/prices/coat", "189.00"),
    Written("shop/greeting", "Welcome back!"),
    Published(
        "checkout",
        "Ann",
        "Free delivery from 40 €, more connections",
        _checkout(WINTER, 15, 40, 40, "classic"),
    ),
    Written("shop/banner.json", _json(text=WINTER, colour="red", until="2027-01-06")),
    Written("shop/features/reviews", "true"),
    Published("catalogue", "Mei", "Find “bots” when people mean boots", _catalogue(typos=True)),
    Written(PROMOTION, None),
    Written("shop/prices/boots", "99.00"),
    Published(
        "checkout",
        "Mei",
        "Try the payment page with one step",
        _checkout(WINTER, 15, 40, 40, "one step"),
        percent=25,
    ),
    Written("shop/banner.json", _json(text=WINTER, colour="red", until="2026-01-06", link="/sale")),
)
"""What has happened since, step by step."""
