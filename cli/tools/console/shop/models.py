"""The settings of the shop's programs, with labels, units and limits."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal

from pydantic import BaseModel, Field

EURO: Final[dict[str, Any]] = {"unit": "€"}
PERCENT: Final[dict[str, Any]] = {"unit": "%"}


class Delivery(BaseModel):
    free_from: int = Field(title="Free delivery from", ge=0, le=500, json_schema_extra=EURO)
    express: bool = Field(title="Offer express delivery")


class Payment(BaseModel):
    invoice: bool = Field(title="Allow paying by invoice")
    page: Literal["classic", "one step"] = Field(title="Payment page")


class Sale(BaseModel):
    banner: str = Field(title="Text on the sale banner", max_length=80)
    discount: int = Field(title="Discount in the sale", ge=0, le=60, json_schema_extra=PERCENT)


class Database(BaseModel):
    pool_size: int = Field(title="Connections to the database", ge=1, le=100)
    password: str = Field(title="Password of the database")


class Storefront(BaseModel):
    delivery: Delivery
    payment: Payment
    sale: Sale


class Checkout(Storefront):
    db: Database


class SmallDatabase(Database):
    pool_size: int = Field(title="Connections to the database", ge=1, le=30)


class SmallCheckout(Storefront):
    """What an instance on a small machine takes: not every release is for it."""

    db: SmallDatabase


class Search(BaseModel):
    results: int = Field(title="Results on a page", ge=1, le=100)
    typos: bool = Field(title="Forgive typing errors")


class Images(BaseModel):
    quality: int = Field(title="Quality of pictures", ge=1, le=100, json_schema_extra=PERCENT)


class Catalogue(BaseModel):
    search: Search
    images: Images


class Invoice(BaseModel):
    due_days: int = Field(title="Days until an invoice is due", ge=1, le=90)
    footer: str = Field(title="Text under each invoice")


class Tax(BaseModel):
    rate: int = Field(title="Tax", ge=0, le=40, json_schema_extra=PERCENT)


class Billing(BaseModel):
    invoice: Invoice
    tax: Tax


class Mail(BaseModel):
    sender: str = Field(title="Sender")
    per_minute: int = Field(title="Mails a minute", ge=1, le=1000)


MODELS: Final[Mapping[str, type[BaseModel]]] = {
    "checkout": Checkout,
    "catalogue": Catalogue,
    "billing": Billing,
    "mail": Mail,
}
"""By application, as the console takes them."""
