"""``pinwheel services``: a listing and a watch of service registrations."""

from collections.abc import Sequence
from typing import Any

import click

from ...client.recipes.configuration.masking import mask
from ...client.recipes.discovery.catalog import Catalog, Change, Registration
from ...client.recipes.discovery.formats import FORMATS, format_of
from ...client.recipes.discovery.instance import check_service
from ...client.watch.watch import EventType
from ..exits import BadArguments
from ..flags import Verb
from ..output import stderr
from ..output.quoting import one_line
from ..session import Session, with_session
from .screen import clock, table, wants_json


@click.command(cls=Verb, short_help="List registered services and their instances.")
@click.argument("service", required=False)
@click.option("--watch", is_flag=True, help="Keep running, and print each change.")
@click.option(
    "--layout",
    type=click.Choice(FORMATS),
    default="own",
    show_default=True,
    help="Key and value format of the registrations.",
)
@click.option(
    "--root", metavar="PREFIX", help="Key prefix of the registrations.  [default: set by --layout]"
)
@with_session
def services(
    session: Session, service: str | None, watch: bool, layout: str, root: str | None
) -> None:
    """List the registered services, or the instances of SERVICE.

    With --watch, each change is reported as registered, changed, left (deregistered gracefully) or
    vanished (the key was deleted, usually because its lease expired).
    """
    if layout == "go-zero" and root is not None:
        raise BadArguments(
            "--root does not apply to go-zero, whose keys start with the service name"
        )
    form = format_of(layout, root)
    if service is not None:
        check_service(service)
    elif not form.prefix:
        raise BadArguments(
            f"SERVICE is required with --layout={layout}, which has no common prefix"
        )
    as_json = wants_json(session.out)
    catalog = Catalog(form, service)
    found = session.etcd.range(catalog.prefix, prefix=True)
    catalog.load(found.kvs)
    _print_catalog(session, catalog, service)
    for key, reason in catalog.unreadable.items():
        stderr.notice(f"Skipped the invalid registration {key}: {reason}")
    if not watch:
        return
    start = found.revision + 1
    with session.etcd.watch(catalog.prefix, prefix=True, start_revision=start) as events:
        for event in events:
            is_put = event.type is EventType.PUT
            change = catalog.put(event.kv) if is_put else catalog.delete(event.key)
            if change is not None and as_json:
                session.out.json({"event": change.event, **_to_json(change.registration)})
            elif change is not None:
                session.out.line(_format_change(change))


def _print_catalog(session: Session, catalog: Catalog, service: str | None) -> None:
    found = catalog.registrations()
    if wants_json(session.out):
        session.out.json([_to_json(each) for each in found])
    elif service is None:
        rows = list(catalog.services().items())
        table(session.out, ("service", "instances"), rows, empty="No services are registered.")
    else:
        empty = f"No instances of {service!r} are registered."
        table(session.out, *_instance_table(found), empty=empty)


def _instance_table(
    found: Sequence[Registration],
) -> tuple[Sequence[str], Sequence[Sequence[object]]]:
    """Return the header and the rows. Omit the ID column if every ID equals its address."""
    has_ids = any(each.instance.id != each.instance.address for each in found)
    header = ("id", "address", "weight", "version", "revision", "labels")
    rows = [
        (
            mask("", each.instance.id),
            mask("", each.instance.address),
            each.instance.weight,
            each.version,
            each.revision,
            each.shown_labels,
        )
        for each in found
    ]
    return (header, rows) if has_ids else (header[1:], [row[1:] for row in rows])


def _to_json(registration: Registration) -> dict[str, Any]:
    instance = registration.instance
    return {
        "service": registration.service,
        **{name: getattr(instance, name) for name in ("id", "address", "weight")},
        "version": registration.version,
        "labels": registration.json_labels,
        "since_revision": registration.revision,
    }


def _format_change(change: Change) -> str:
    each = change.registration
    instance = each.instance
    name = "" if instance.id == instance.address else instance.id
    name, address = mask("", name), mask("", instance.address)
    fields = (name, address, f"weight {instance.weight}", each.version, each.shown_labels)
    details = "  ".join(filter(None, fields))
    return one_line(f"{clock()}  {change.event:<10}  {each.service}  {details}")
