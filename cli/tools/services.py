"""``services``: what is registered, now and as it changes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import click

from ...client.recipes.discovery.catalog import Catalog, Change, Registration
from ...client.recipes.discovery.formats import FORMATS, format_of
from ...client.recipes.discovery.instance import check_service
from ...client.streams.watch import EventType
from ..exits import BadArguments
from ..flags import Verb
from ..output import stderr
from ..output.quoting import one_line
from ..session import Session, with_session
from .screen import clock, table, wants_json


@click.command(cls=Verb, short_help="Show the services that are registered.")
@click.argument("service", required=False)
@click.option("--watch", is_flag=True, help="Go on, and show every change.")
@click.option(
    "--layout",
    type=click.Choice(FORMATS),
    default="own",
    show_default=True,
    help="Whose format the registrations have.",
)
@click.option("--root", help="What their keys begin with, if not as usual.")
@with_session
def services(
    session: Session, service: str | None, watch: bool, layout: str, root: str | None
) -> None:
    """List the services, or the instances of SERVICE."""
    if layout == "go-zero" and root is not None:
        raise BadArguments("--root: go-zero's keys begin with the service's name")
    form = format_of(layout, root)
    if service is not None:
        check_service(service)
    elif not form.prefix:
        raise BadArguments(f"{layout} has no common prefix: name the service")
    as_json = wants_json(session.out)
    catalog = Catalog(form, service)
    found = session.etcd.range(catalog.prefix, prefix=True)
    catalog.load(found.kvs)
    _show(session, catalog, service)
    for key, why in catalog.unreadable.items():
        stderr.notice(f"{one_line(key)} is no registration: {one_line(why)}")
    if not watch:
        return
    start = found.revision + 1
    with session.etcd.watch(catalog.prefix, prefix=True, start_revision=start) as events:
        for event in events:
            is_put = event.type is EventType.PUT
            change = catalog.put(event.kv) if is_put else catalog.delete(event.key)
            if change is not None and as_json:
                session.out.json({"event": change.event, **_plain(change.registration)})
            elif change is not None:
                session.out.line(_told(change))


def _show(session: Session, catalog: Catalog, service: str | None) -> None:
    found = catalog.registrations()
    if wants_json(session.out):
        session.out.json([_plain(each) for each in found])
    elif service is None:
        rows = list(catalog.services().items())
        table(session.out, ("service", "instances"), rows, empty="No service is registered.")
    else:
        empty = f"No instance of {service!r} is registered."
        table(session.out, *_table(found), empty=empty)


def _table(found: Sequence[Registration]) -> tuple[Sequence[str], Sequence[Sequence[object]]]:
    """Return header and rows, with the ids if they are not just the addresses."""
    has_ids = any(each.instance.id != each.instance.address for each in found)
    header = ("id", "address", "weight", "version", "revision", "labels")
    rows = [
        (
            each.instance.id,
            each.instance.address,
            each.instance.weight,
            each.version,
            each.revision,
            each.shown_labels,
        )
        for each in found
    ]
    return (header, rows) if has_ids else (header[1:], [row[1:] for row in rows])


def _plain(registration: Registration) -> dict[str, Any]:
    instance = registration.instance
    return {
        "service": registration.service,
        **{name: getattr(instance, name) for name in ("id", "address", "weight")},
        "version": registration.version,
        "labels": registration.json_labels,
        "since_revision": registration.revision,
    }


def _told(change: Change) -> str:
    each = change.registration
    instance = each.instance
    name = "" if instance.id == instance.address else instance.id
    facts = (name, instance.address, f"weight {instance.weight}", each.version, each.shown_labels)
    told = "  ".join(fact for fact in facts if fact)
    return one_line(f"{clock()}  {change.event:<10}  {each.service}  {told}")
