"""The shop's settings models, with labels, units and limits."""

from collections.abc import Mapping
from typing import Any, Final, Literal

from pydantic import BaseModel, Field

EURO: Final[dict[str, Any]] = {"unit": "€"}
PERCENT: Final[dict[str, Any]] = {"unit": "%"}


class Delivery(BaseModel):
    free_from: int = Field(title="Free delivery from", ge=0, le=500, json_schema_extra=EURO)
    express: bool = Field(title="Offer express delivery")


class Payment(BaseModel):
    invoice: bool = Field(title="Allow payment by invoice")
    page: Literal["classic", "one step"] = Field(title="Payment page")


class Sale(BaseModel):
    banner: str = Field(title="Sale banner text", max_length=80)
    discount: int = Field(title="Sale discount", ge=0, le=60, json_schema_extra=PERCENT)


class Database(BaseModel):
    pool_size: int = Field(title="Database pool size", ge=1, le=100)
    password: str = Field(title="Database password")


class Storefront(BaseModel):
    delivery: Delivery
    payment: Payment
    sale: Sale


class Checkout(Storefront):
    db: Database


class SmallDatabase(Database):
    pool_size: int = Field(title="Database pool size", ge=1, le=30)


class SmallCheckout(Storefront):
    """The model of an instance on a small machine, which rejects a large connection pool."""

    db: SmallDatabase


class Search(BaseModel):
    results: int = Field(title="Results per page", ge=1, le=100)
    typos: bool = Field(title="Tolerate typos")


class Images(BaseModel):
    quality: int = Field(title="Image quality", ge=1, le=100, json_schema_extra=PERCENT)


class Catalog(BaseModel):
    search: Search
    images: Images


class Invoice(BaseModel):
    due_days: int = Field(title="Days until an invoice is due", ge=1, le=90)
    footer: str = Field(title="Invoice footer")


class Tax(BaseModel):
    rate: int = Field(title="Tax rate", ge=0, le=40, json_schema_extra=PERCENT)


class Billing(BaseModel):
    invoice: Invoice
    tax: Tax


class Mail(BaseModel):
    sender: str = Field(title="Sender")
    per_minute: int = Field(title="Emails per minute", ge=1, le=1000)


MODELS: Final[Mapping[str, type[BaseModel]]] = {
    "checkout": Checkout,
    "catalog": Catalog,
    "billing": Billing,
    "mail": Mail,
}
"""The model of each application, for the console's ``models`` argument."""
